import { defineStateMachine } from "nornic-replication";

const isId = (id) => typeof id === "string" && id !== "";

/** A FIFO job queue. A worker leases a job, and must complete it before the lease is expired. */
export const queue = defineStateMachine({
  version: 1,
  initial: () => ({ waiting: new Map(), leased: new Map(), done: new Set() }),
  validate(command) {
    if (command.op === "take") return Number.isInteger(command.leaseMs) || "give leaseMs";
    return ["expire", "renew"].includes(command.op) || isId(command.id) || "id must be a string";
  },
  commands: {
    add({ waiting, leased, done }, { id, payload = null }, context) {
      if (waiting.has(id) || leased.has(id) || done.has(id)) {
        context.reject("CONFLICT", "a job with this id exists");
      }
      waiting.set(id, { id, payload });
    },
    take({ waiting, leased }, { leaseMs }, context) {
      const [job] = waiting.values();
      if (job === undefined) return null;
      waiting.delete(job.id);
      // The log index identifies this lease, so a worker with an earlier one cannot complete the job.
      const untilMs = context.timestampMs + leaseMs;
      leased.set(job.id, { job, lease: context.index, leaseMs, untilMs });
      return { ...job, lease: context.index };
    },
    complete({ leased, done }, { id, lease }, context) {
      if (!leased.has(id) || leased.get(id).lease !== lease) {
        context.reject("CONFLICT", "the lease has expired");
      }
      leased.delete(id);
      done.add(id);
    },
    renew({ leased }, _command, context) {
      for (const one of leased.values()) one.untilMs = context.timestampMs + one.leaseMs;
    },
    expire({ waiting, leased }, _command, context) {
      const expired = [...leased.values()].filter(({ untilMs }) => untilMs <= context.timestampMs);
      for (const { job } of expired) {
        leased.delete(job.id);
        waiting.set(job.id, job);
      }
      return expired.map(({ job }) => job.id);
    },
  },
});

import { defineStateMachine } from "nornic-replication";
import { queue as first } from "./version-1.mjs";

/**
 * The second release counts attempts, and gives each further attempt a longer lease. It keeps the
 * rules of version 1 for old entries, and for as long as a member runs the first release.
 */
export const queue = defineStateMachine({
  ...first,
  version: 2,
  migrate(state) {
    state.attempts = new Map([...state.leased.keys()].map((id) => [id, 1]));
  },
  commands: {
    ...first.commands,
    take(state, command, context) {
      const job = first.commands.take(state, command, context);
      if (context.version < 2 || job === null) return job;
      const attempt = (state.attempts.get(job.id) ?? 0) + 1;
      state.attempts.set(job.id, attempt);
      const leaseMs = attempt * command.leaseMs;
      Object.assign(state.leased.get(job.id), { leaseMs, untilMs: context.timestampMs + leaseMs });
      return { ...job, attempt };
    },
    complete(state, command, context) {
      first.commands.complete(state, command, context);
      if (context.version >= 2) state.attempts.delete(command.id);
    },
  },
});

import { type Execution, type Session, TransactionError } from "../../../pkg/database/txn/index.ts";
import { ReplicationError } from "../../../pkg/replication/index.ts";
import { type ClusterMode, LockCluster, type Running, running } from "./cluster.ts";

/**
 * Each counter is incremented by writing back the value read, without a version check, so that only
 * the named mechanism prevents a lost update.
 */
const COUNTERS = {
  /** The lock of the written entity. Increments without a transaction compete for it. */
  entity: { locks: { exclusive: ["n:entity"] }, reads: undefined },
  /** A lock whose key appears in no log entry, like that of a MERGE pattern. */
  pattern: { locks: { exclusive: ["m:pattern"] }, reads: undefined },
  /** No lock, only the validation of the read set. */
  serial: { locks: {}, reads: ["n:serial"] },
} as const;
type Counter = keyof typeof COUNTERS;
const NAMES = Object.keys(COUNTERS) as Counter[];

const ADVISORY = { key: "a:1", mode: "exclusive" } as const;
const CLIENTS = 8;
const FAULTS = 3;

/** Runs clients under faults, and returns the violations and the number of acknowledged increments. */
export async function runSeed(mode: ClusterMode, seed: number) {
  const cluster = new LockCluster(mode, seed);
  const workload = new Workload(cluster);
  await cluster.run(() => workload.run());
  return { problems: cluster.problems, acknowledged: workload.acknowledged };
}

export function openSession({ transactions }: Running, onTerminate = () => {}): Session {
  const session: Session = transactions.openSession({
    protocol: "library",
    user: "",
    onTerminate: () => {
      onTerminate();
      void session.close();
    },
  });
  return session;
}

class Workload {
  readonly acknowledged = { entity: 0, pattern: 0, serial: 0 };
  readonly #unknown = { entity: 0, pattern: 0, serial: 0 };
  readonly #cluster: LockCluster;
  #advisoryHolder: { readonly process: Running } | undefined;
  #isOver = false;

  constructor(cluster: LockCluster) {
    this.#cluster = cluster;
  }

  async run(): Promise<void> {
    const cluster = this.#cluster;
    const first = running(await cluster.leader()) as Running;
    const operations = NAMES.map((id) => ({ op: "put_node", id, properties: { value: 0 } }));
    await first.service.write(operations);
    const clients = Array.from({ length: CLIENTS }, (_, at) => this.#client(at < 2));
    for (let fault = 0; fault < FAULTS; fault += 1) {
      await cluster.wait(200, 1_500);
      await cluster.injectFault();
    }
    await cluster.wait(2_000);
    this.#isOver = true;
    await Promise.all(clients);
    await this.#check();
  }

  async #client(takesAdvisoryLocks: boolean): Promise<void> {
    const cluster = this.#cluster;
    while (!this.#isOver) {
      await cluster.wait(1, 400);
      const process = running(cluster.random.pick(cluster.machines));
      if (process === undefined) continue;
      await (takesAdvisoryLocks ? this.#holdAdvisoryLock(process) : this.#increment(process));
    }
  }

  async #increment(process: Running): Promise<void> {
    const { random } = this.#cluster;
    const name = random.pick(NAMES);
    const blind = [{ op: "increment_node", id: name, property: "value", by: 1 }];
    const work =
      name !== "pattern" && random.chance(1, 3)
        ? process.service.write(blind)
        : this.#transaction(process, name, random.chance(1, 2));
    const outcome = await Promise.race([
      work.then(() => "applied", outcomeOf),
      process.ended.promise.then(() => "unknown"),
    ]);
    if (outcome === "applied") this.acknowledged[name] += 1;
    if (outcome === "unknown") this.#unknown[name] += 1;
  }

  async #transaction(process: Running, name: Counter, isAutocommit: boolean): Promise<void> {
    const cluster = this.#cluster;
    const session = openSession(process);
    const transaction = session.begin();
    const read = async () => {
      const at = await process.storage.getWALPosition();
      const node = await process.storage.getNode(name, at);
      await cluster.wait(0, 30);
      return {
        snapshot: at.index,
        locks: COUNTERS[name].locks,
        value: Number(node?.properties.value),
      };
    };
    const committing = (execution: Execution & { readonly value: number }): Execution => {
      const patch = [{ op: "patch_node", id: name, properties: { value: execution.value + 1 } }];
      const keys = COUNTERS[name].reads;
      const propose = async (claim: never) =>
        (await process.service.write(patch, { isQuery: true, claim })).receipt;
      const reads = keys && { keys, snapshot: execution.snapshot };
      return { ...execution, commit: { propose: propose as never, reads } };
    };
    const options = { lockTimeoutMs: 20_000 };
    try {
      await session.snapshot("LEADER");
      if (isAutocommit) {
        const run = async () => committing(await read());
        await transaction.execute({ ...options, retry: "transaction", run });
        return;
      }
      const { execution } = await transaction.execute({
        ...options,
        retry: "statement",
        run: read,
      });
      await cluster.wait(0, cluster.random.pick([20, 20, 200, 4_000]));
      const run = async () => committing(execution);
      await transaction.execute({ ...options, retry: "none", run });
    } finally {
      await session.close();
    }
  }

  async #holdAdvisoryLock(process: Running): Promise<void> {
    const cluster = this.#cluster;
    const holder = { process };
    const giveUp = () => {
      if (this.#advisoryHolder === holder) this.#advisoryHolder = undefined;
    };
    const session = openSession(process, giveUp);
    const hold = async () => {
      await session.lock(ADVISORY, { timeoutMs: 20_000 });
      const other = this.#advisoryHolder?.process;
      if (cluster.machines.some((machine) => other !== undefined && machine.process === other))
        cluster.problems.push("two sessions hold one advisory lock");
      this.#advisoryHolder = holder;
      for (let left = cluster.random.pick([1, 20]); left > 0 && !this.#isOver; left -= 1)
        if (this.#advisoryHolder === holder) await cluster.wait(1_000);
    };
    await Promise.race([hold().catch(outcomeOf), process.ended.promise]);
    giveUp();
    await Promise.race([session.close(), process.ended.promise]);
  }

  async #check(): Promise<void> {
    const cluster = this.#cluster;
    for (const name of NAMES) {
      let value: number | undefined;
      while (value === undefined) {
        await cluster.wait(100);
        const read = running(await cluster.leader())?.service.getNode(name, { level: "LEADER" });
        value = (await read?.catch(() => {}))?.value?.properties.value as number | undefined;
      }
      const [least, most] = [
        this.acknowledged[name],
        this.acknowledged[name] + this.#unknown[name],
      ];
      if (value < least || value > most)
        cluster.problems.push(`${name} is ${value}, not between ${least} and ${most}`);
    }
  }
}

function outcomeOf(error: unknown): string {
  if (error instanceof TransactionError) return "not_applied";
  if (error instanceof ReplicationError) return error.outcome;
  throw error;
}

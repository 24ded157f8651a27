import { beforeAll, expect, it, onTestFinished } from "vitest";
import { NO_SNAPSHOT } from "../../../pkg/database/txn/protocol.ts";
import type { Operation } from "../../../pkg/storage/index.ts";
import { repeated } from "../../support/lane-sampling.ts";
import type { NodeProcess } from "./machine.ts";
import { QueriesSimulation } from "./simulation.ts";

// Virtual time does not wait for an import.
beforeAll(() => import("../../../pkg/database/session/cypher/local-host.ts").then(() => {}));

type Outcome = number | string;

const put = (id: string, value: unknown = 0) =>
  ({ op: "put_node", id, properties: { value } }) as Operation;

/** The embedded graph's writes on one node. */
class Application {
  readonly process: NodeProcess;

  constructor(process: NodeProcess) {
    this.process = process;
  }

  /** Resolves to the log index, or the error code. */
  write(operations: readonly Operation[]): Promise<Outcome> {
    return this.process.service!.write(operations, { isOrdered: true }).then(
      ({ receipt }) => receipt.index,
      ({ code }) => code,
    );
  }

  /** Locks the node `a` in a transaction, and returns a function that ends it. */
  async lock(): Promise<() => Promise<void>> {
    const client = { protocol: "library", user: "", onTerminate: () => {} } as const;
    const session = this.process.transactions!.openSession(client);
    const run = async () => ({ snapshot: NO_SNAPSHOT, locks: { exclusive: ["n:a"] } });
    await session.begin().execute({ retry: "transaction", lockTimeoutMs: 0, run });
    return () => session.close();
  }
}

function expectInOrder(outcomes: readonly Outcome[]): void {
  expect(outcomes).toEqual(outcomes.map(Number).sort((a, b) => a - b));
}

async function checkPreparation(application: Application): Promise<void> {
  const vector = Array.from({ length: 64 }, (_, at) => at + 0.5);
  for (const slow of [[put("a"), put("b")], [put("a", vector)], [put("a", "x".repeat(2 ** 20))]])
    expectInOrder(await Promise.all([slow, [put("a")]].map((one) => application.write(one))));
}

/** The transaction may be awaiting the later write. */
async function checkLockWait(application: Application): Promise<void> {
  const unlock = await application.lock();
  const waiting = application.write([put("a", "x".repeat(2 ** 20))]);
  expect(await application.write([put("unrelated")])).toBeTypeOf("number");
  await unlock();
  expect(await waiting).toBeTypeOf("number");
}

it.each(
  repeated(
    ["standalone", "raft"] as const,
    ["standalone", "raft", "ha_standby", "multi_region"] as const,
  ),
)("DR-40 %s: graph writes keep their order unless they wait for a lock", async (mode) => {
  const simulation = new QueriesSimulation(mode, 1, undefined);
  onTestFinished(() => simulation.close());
  const play = async () => {
    await simulation.start();
    await simulation.awaitLeaders();
    await simulation.wait(1_000, 1_000);
    const processes = simulation.clusters[0]!.machines.map(({ process }) => process!);
    const follower = processes.find(({ replicator }) => !replicator!.isLeader());
    const application = new Application(follower ?? processes[0]!);
    for (const check of [checkPreparation, checkLockWait]) await check(application);
  };
  await simulation.time.run(play(), { ticksMax: 200_000 });
});

import { readdirSync, rmSync } from "node:fs";
import { pathToFileURL } from "node:url";
import { expect, it, onTestFinished } from "vitest";
import type { RequestId } from "../../../pkg/base/index.ts";
import type { Entry } from "../../../pkg/replication/ports/index.ts";
import { decodeEntry } from "../../../pkg/state-machine/decode-entry.ts";
import { testDirectory } from "../../harness/access.ts";
import {
  clusterEnvironments,
  type Environment,
  type LogLine,
  recordingLogger,
} from "../../harness/embedded-cluster.ts";
import { createReplicator, loadConfig, openStateMachine } from "../../harness/library.ts";
import { NORNICCTL } from "../../harness/nornicd.ts";
import { untilServing } from "../../harness/readiness.ts";
import { runNode } from "../../harness/run-program.ts";
import { until } from "../../harness/until.ts";
import { CounterMachine, increment } from "../../support/counter-machine.ts";
import { store as aborting, set } from "../../support/release-cluster.ts";

const store: typeof aborting = { ...aborting, onException: "stop" };
const WAIT = { timeout: 60_000, interval: 50 };

/** Runs the command that the log suggests. */
async function followHint(lines: readonly LogLine[], env: Environment): Promise<string> {
  const index = () => /nornicctl skip-entry (\d+)/.exec(JSON.stringify(lines))?.[1];
  await expect.poll(index, WAIT).toBeDefined();
  const { code, out, err } = await runNode([NORNICCTL, "skip-entry", index() as string], env);
  expect(code, err).toBe(0);
  return out;
}

it("SM-12 nornicctl takes a cluster past a command that throws", async () => {
  const environments = await clusterEnvironments("raft", {
    NORNICDB_CLUSTER_SECRET: "0123456789abcdef".repeat(2),
  });
  const lines: LogLine[] = [];
  const logger = recordingLogger(lines);
  const start = () =>
    Promise.all(environments.map((env) => openStateMachine(store, { env }, { logger })));
  let nodes = await start();
  const close = async () => void (await Promise.allSettled(nodes.map((node) => node.close())));
  onTestFinished(close);
  await untilServing(nodes);
  await nodes[0]?.apply(set("before"));
  const leader = await until("a node leads", async () =>
    nodes.find(({ replicator }) => replicator.isLeader()),
  );
  await expect(leader.apply(set(5 as never))).rejects.toThrow("toLowerCase");
  const env = environments[nodes.indexOf(leader)] as Environment;
  expect(await followHint(lines, env)).toContain('"key":5');
  await close();
  nodes = await start();
  await untilServing(nodes);
  await nodes[0]?.apply(set("after"));
  for (const node of nodes)
    await expect
      .poll(() => node.read(({ values }) => [...values.keys()]), WAIT)
      .toEqual(["before", "after"]);
});

it("SM-31 one run of doctor resolves the commands of a lost leader with another release", async () => {
  const [first, ...others] = await clusterEnvironments("raft");
  const logger = recordingLogger([]);
  const nodes = await Promise.all([
    openStateMachine(store, { env: { ...first, NORNICDB_CLUSTER_RELEASE_ID: "old" } }, { logger }),
    ...others.map((env) => openStateMachine(aborting, { env }, { logger })),
  ]);
  onTestFinished(async () => void (await Promise.allSettled(nodes.map((node) => node.close()))));
  const [leader, survivor] = nodes;
  await untilServing(nodes);
  await survivor.apply(set("before"));
  if (!leader.replicator.isLeader())
    await leader.replicator.order("transfer leadership", { target: "a" });
  await untilServing(nodes);
  await Promise.allSettled([1, 2, 3].map((key) => leader.apply(set(key as never))));
  await leader.close().catch(() => {});
  await expect
    .poll(async () => (await survivor.health()).problems[0]?.code, WAIT)
    .toBe("command_undecided");
  const { code, out, err } = await runNode([NORNICCTL, "doctor", "--yes"], others[0]);
  expect(code, out + err).toBe(0);
  await untilServing(nodes.slice(1));
  await survivor.apply(set("after"));
  expect(await survivor.read(({ values }) => [...values.keys()])).toEqual(["before", "after"]);
});

it("SM-12 a backup restores across a skipped entry and a migration", async () => {
  const backup = testDirectory();
  const NORNICDB_BACKUP_URL = pathToFileURL(backup).href;
  const single = { NORNICDB_CLUSTER_THREADS: "single" };
  const env = { ...single, NORNICDB_DATA_DIR: testDirectory(), NORNICDB_BACKUP_URL };
  const lines: LogLine[] = [];
  let node = await openStateMachine(store, { env }, { logger: recordingLogger(lines) });
  onTestFinished(() => node.close());
  await node.apply(set("before"));
  await expect(node.apply(set(5 as never))).rejects.toThrow("toLowerCase");
  await node.close();
  await followHint(lines, env);
  const second: typeof store = {
    ...store,
    version: 2,
    migrate: ({ values }) => void values.set("migrated", ""),
  };
  node = await openStateMachine(second, { env });
  await node.apply(set("after"));
  await node.close();
  // With the snapshot from the restart, the restore would not replay these entries.
  for (const name of readdirSync(backup, { recursive: true, encoding: "utf8" }))
    if (/-of-.*snapshot-/.test(name)) rmSync(`${backup}/${name}`);
  const restored = { ...single, NORNICDB_DATA_DIR: testDirectory() };
  const { code, err } = await runNode(
    [NORNICCTL, "restore", "--from", NORNICDB_BACKUP_URL],
    restored,
  );
  expect(code, err).toBe(0);
  node = await openStateMachine(second, { env: restored });
  expect(await node.read(({ values }) => [...values.keys()])).toEqual([
    "before",
    "migrated",
    "after",
  ]);
});

class HangingMachine extends CounterMachine {
  abort = () => {};

  override applyBatch(entries: readonly Entry[]) {
    if (!entries.some((entry) => decodeEntry(entry)?.requestId === "hang"))
      return super.applyBatch(entries);
    return new Promise<never>((_resolve, reject) => {
      this.abort = () => reject(new Error("aborted"));
    });
  }
}

it("SM-12 a restart identifies the stalled entry of any state machine's batch, which is then skipped", async () => {
  const [env = {}] = await clusterEnvironments("standalone", {
    NORNICDB_CLUSTER_APPLY_TIMEOUT: "1s",
  });
  const open = () => {
    const lines: LogLine[] = [];
    const machine = new HangingMachine();
    const replicator = createReplicator(loadConfig({ env }).config, machine, {
      logger: recordingLogger(lines),
    });
    const started = replicator.start().catch(() => {});
    const send = (key: string) =>
      replicator.apply({ ...increment(key), requestId: key as RequestId });
    const stop = async () => {
      machine.abort();
      await started;
      await replicator.shutdown().catch(() => {});
    };
    onTestFinished(stop);
    return { lines, machine, started, send, stop };
  };
  const first = open();
  await first.started;
  void Promise.allSettled(["a", "hang", "b"].map(first.send));
  await expect.poll(() => JSON.stringify(first.lines), WAIT).toContain("a restart identifies");
  await first.stop();
  const second = open();
  await expect.poll(() => JSON.stringify(second.lines), WAIT).toContain("skip-entry 2");
  await followHint(
    second.lines.filter(({ index }) => index === 2),
    env,
  );
  await second.stop();
  const third = open();
  await third.started;
  await expect(third.send("hang")).rejects.toThrow("an operator skipped");
  expect(third.machine.state.counters).toEqual({ a: 1, b: 1 });
});

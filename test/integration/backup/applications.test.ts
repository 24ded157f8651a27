import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { describe, expect, it, onTestFinished } from "vitest";
import { loopbackAddresses } from "../../../cmd/testing/launcher/index.ts";
import { type ApplyContext, openGraph } from "../../../pkg/api/index.ts";
import { encodeOperations } from "../../../pkg/storage/index.ts";
import { STORAGE_LIMITS } from "../../../pkg/storage/limits.ts";
import { testDirectory } from "../../harness/access.ts";
import type { Environment } from "../../harness/embedded-cluster.ts";
import {
  createReplicator,
  loadConfig,
  openReplicator,
  openStateMachine,
} from "../../harness/library.ts";
import { override } from "../../simulation/accidents/override.ts";
import { CounterMachine, increment } from "../../support/counter-machine.ts";
import { run } from "../../support/nornicctl.ts";

const WAIT = { timeout: 30_000, interval: 20 };
const PATIENT = { timeoutMs: 30_000 };
const SINGLE = { NORNICDB_CLUSTER_THREADS: "single" };

/** Records the context too, so that equal states prove a replay with the original entries. */
const journal = {
  initial: () => [] as { key: string; index: number; timestampMs: number }[],
  apply: (
    state: { key: string; index: number; timestampMs: number }[],
    key: string,
    { index, timestampMs }: ApplyContext,
  ) => state.push({ key, index, timestampMs }),
};

const newNode = (settings: Environment = {}) => ({
  NORNICDB_DATA_DIR: testDirectory(),
  ...SINGLE,
  ...settings,
});
const newBackup = () => ({
  NORNICDB_BACKUP_URL: pathToFileURL(testDirectory()).href,
  NORNICDB_BACKUP_INTERVAL: "100ms",
});

async function ctl(env: Environment, ...args: (string | number)[]): Promise<string> {
  const { exit, out, err } = await run(args.map(String), env);
  if (exit !== 0) throw new Error(err + out);
  return out;
}

async function openDefined(env: Environment, definition = journal) {
  const node = await openStateMachine(definition, { env });
  onTestFinished(() => node.close());
  return {
    replicator: node.replicator,
    write: (key: string) => node.apply(key, { requestId: key }),
    read: (): Promise<unknown> => node.read((state) => structuredClone(state)),
    close: () => node.close(),
  };
}

async function openCustom(env: Environment, machine = new CounterMachine()) {
  const replicator = createReplicator(loadConfig({ env }).config, machine);
  onTestFinished(() => replicator.shutdown());
  await replicator.start();
  return {
    replicator,
    write: (key: string) => replicator.apply({ ...increment(key), requestId: key as never }),
    read: async (): Promise<unknown> => ({ ...machine.state.counters }),
    close: () => replicator.shutdown(),
  };
}

type Open = (env: Environment) => ReturnType<typeof openCustom>;

async function stateAfter(opening: ReturnType<Open>, ...keys: string[]): Promise<unknown> {
  const node = await opening;
  for (const key of keys) await node.write(key);
  return node.read().finally(node.close);
}

describe.each<[string, Open]>([
  ["defineStateMachine", openDefined],
  ["a custom StateMachine", openCustom],
])("%s", (_, open) => {
  it.each(["the empty state", "a snapshot"])(
    "restores every position and time of a backup that begins with %s",
    async (start) => {
      const backup = { ...newBackup(), NORNICDB_BACKUP_ENCRYPTION_KEY: "k".repeat(32) };
      const env = newNode();
      if (start === "a snapshot") await stateAfter(open(env), "earlier");
      const node = await open({
        ...env,
        ...backup,
        ...(start === "a snapshot" && { NORNICDB_CLUSTER_THREADS: "worker" }),
      });
      if (start === "a snapshot")
        await expect
          .poll(async () => (await node.replicator.health()).backup?.state, WAIT)
          .toBe("archiving");
      const points = [];
      for (const key of ["first", "second", "third"]) {
        const { index } = await node.write(key);
        points.push({ index, state: await node.read(), time: new Date().toISOString() });
        await sleep(3);
      }
      await node.close();
      expect(await ctl(backup, "backup", "verify")).toMatch(/valid +yes/);
      expect(await ctl(backup, "backup", "log", "--limit", 2)).toMatch(
        new RegExp(`command\n${points[1]!.index} .*second.*\n.*third.*\nearlier`),
      );
      for (const { index, state, time } of points) {
        for (const target of [
          ["--position", index],
          ["--at", time],
        ]) {
          const restored = newNode();
          await ctl({ ...restored, ...backup }, "restore", ...target);
          expect(await stateAfter(open(restored))).toEqual(state);
        }
      }
    },
  );
});

it("repeats the restore of a state that lives only in memory at every start", async () => {
  const backup = { ...newBackup(), NORNICDB_BACKUP_RESTORE_IF_EMPTY: "true" };
  const file = path.join(testDirectory(), "saved");
  const node = await openCustom(newNode(backup));
  await node.write("a");
  await node.replicator.saveSnapshot(file).finally(node.close);
  const fromFile = newNode();
  await ctl(fromFile, "snapshot", "restore", file);
  await expect(openReplicator({ env: fromFile })).rejects.toThrow("not a graph");
  for (const env of [fromFile, newNode(backup)]) {
    expect(await stateAfter(openCustom(env), "a", "b")).toEqual({ a: 1, b: 1 });
    expect(await stateAfter(openCustom(env))).toEqual({ a: 1, b: 1 });
  }
  expect(await stateAfter(openCustom(newNode(backup)))).toEqual({ a: 1, b: 1 });
});

it("restores the chunks of replicator.snapshot(), and the snapshot of a stopped node", async () => {
  const env = newNode();
  const node = await openDefined(env);
  await node.write("a");
  const files = ["chunks", "offline"].map((name) => path.join(testDirectory(), name));
  await writeFile(files[0]!, (await node.replicator.snapshot()).chunks());
  const state = await node.read().finally(node.close);
  await ctl(env, "snapshot", "save", files[1]!, "--offline");
  for (const file of files) {
    const restored = newNode();
    await ctl(restored, "snapshot", "restore", file);
    expect(await stateAfter(openDefined(restored))).toEqual(state);
    expect(readdirSync(path.join(restored.NORNICDB_DATA_DIR, "replication")).join()).not.toContain(
      "pending",
    );
  }
});

it.each(["its log", "its snapshot"])(
  "SM-35 a backup restores the archived request ids of %s",
  async (source) => {
    // The limit applies to the sources, which `openGraph` and `ctl` run here.
    const window = 3;
    onTestFinished(
      override<{ rememberedRequestsMax: number }>(STORAGE_LIMITS, {
        rememberedRequestsMax: window,
      }),
    );
    const payment = encodeOperations([{ op: "increment_node", id: "a", property: "n", by: 1 }]);
    const [env, backup] = [newNode(), newBackup()];
    const first = await openGraph({ env: { ...env, ...(source === "its log" && backup) } });
    onTestFinished(() => first.close());
    await first.replicator.apply(encodeOperations([{ op: "put_node", id: "a" }]));
    await first.replicator.apply(payment, { requestId: "payment" });
    for (let count = 0; count <= window; count += 1) await first.replicator.apply(payment);
    await first.close();
    const archiving = await openGraph({ env: { ...env, ...backup } });
    onTestFinished(() => archiving.close());
    await expect
      .poll(async () => (await archiving.replicator.health()).backup?.state, WAIT)
      .toBe("archiving");
    await archiving.close();

    const restored = newNode();
    await ctl({ ...restored, ...backup }, "restore");
    const graph = await openGraph({ env: restored });
    onTestFinished(() => graph.close());
    const pay = (requestId: string) => graph.replicator.apply(payment, { requestId });
    await expect(pay("payment")).rejects.toMatchObject({
      code: "COMMIT_UNKNOWN",
      message: expect.stringContaining("an earlier write under its request id was"),
    });
    expect(await pay("another")).toMatchObject({ replayed: false });
  },
);

it("saves, checks and restores a stopped region that has a custom resolver", async () => {
  const addresses = await loopbackAddresses(["eu", "us"]);
  const region = () =>
    newNode({
      NORNICDB_CLUSTER_MODE: "multi_region",
      NORNICDB_CLUSTER_NODE_ID: "eu1",
      NORNICDB_CLUSTER_REGION_ID: "eu",
      NORNICDB_CLUSTER_BIND_ADDR: addresses.get("eu")!,
      NORNICDB_CLUSTER_REMOTE_REGIONS: `us:${addresses.get("us")}`,
      NORNICDB_CLUSTER_RAFT_BOOTSTRAP: "true",
      NORNICDB_CLUSTER_SECRET: "s".repeat(32),
    });
  const env = region();
  const graph = await openGraph({ env, resolver: ({ versions }) => versions[0]!.value });
  onTestFinished(() => graph.close());
  await graph.replicator.apply(encodeOperations([{ op: "put_node", id: "a" }]), PATIENT);
  await graph.close();
  const file = path.join(testDirectory(), "saved");
  await ctl(env, "snapshot", "save", file, "--offline");
  const restored = region();
  await ctl(restored, "snapshot", "restore", file);
  for (const stopped of [env, restored]) await ctl(stopped, "damage", "list");
  await expect(openGraph({ env: restored })).rejects.toThrow("uses a custom conflict resolver");
});

it("repeats a restore that failed, and refuses a corrupt one or another state", async () => {
  const backup = newBackup();
  const state = await stateAfter(openDefined(newNode(backup)), "a", "b");
  const env = newNode();
  await ctl({ ...env, ...backup }, "restore");
  const withKey = (change: (key: string) => string): typeof journal => ({
    ...journal,
    apply: (all, key, context) => journal.apply(all, change(key), context),
  });
  const changed = withKey((key) => key.toUpperCase());
  await expect(
    openDefined(
      env,
      withKey((key) => (key === "a" ? key : JSON.parse(key))),
    ),
  ).rejects.toThrow("restore cannot be completed");
  const other = newNode();
  await ctl({ ...other, ...backup }, "restore");
  const rejecting: typeof journal = {
    ...journal,
    apply: (_all, _key, context) => context.reject("CONFLICT", "closed"),
  };
  await expect(openDefined(other, rejecting)).rejects.toThrow(
    "was accepted, but this release rejects it",
  );
  for (const _ of [1, 2])
    await expect(openDefined(env, changed)).rejects.toThrow("differs from what the leader had");
  const log = path.join(env.NORNICDB_DATA_DIR, "replication", "pending-restore.log");
  const bytes = readFileSync(log);
  writeFileSync(log, bytes.subarray(0, -60));
  await expect(openDefined(env)).rejects.toThrow("truncated");
  writeFileSync(log, bytes);
  expect(await stateAfter(openDefined(env))).toEqual(state);

  await ctl({ ...env, ...backup }, "restore", "--force", "--ignore-digests");
  expect(await stateAfter(openDefined(env, changed))).toMatchObject([{ key: "A" }, { key: "B" }]);
});

it("BK-18 a changed program restores its backup, however briefly it has run", async () => {
  const backup = newBackup();
  const env = newNode(backup);
  const changed: typeof journal = {
    ...journal,
    apply: (all, key, context) => journal.apply(all, key.toUpperCase(), context),
  };
  await stateAfter(openDefined(env), "a");
  await stateAfter(openDefined(env, changed), "b");
  const restored = newNode();
  await ctl({ ...restored, ...backup }, "restore");
  expect(await stateAfter(openDefined(restored, changed))).toMatchObject([
    { key: "a" },
    { key: "B" },
  ]);
});

it("keeps the old state of a state machine that has its own files", async () => {
  const env = newNode();
  const file = path.join(testDirectory(), "saved");
  const old = new CounterMachine();
  const node = await openCustom(env, old);
  await node.write("a");
  await node.replicator.saveSnapshot(file);
  await node.write("b").finally(node.close);
  await ctl(env, "snapshot", "restore", file, "--force");
  expect(
    await stateAfter(openCustom(env, Object.assign(new CounterMachine(), { state: old.state }))),
  ).toEqual({ a: 1 });
  const directory = path.join(env.NORNICDB_DATA_DIR, "replication");
  const kept = readdirSync(directory).find((name) => /^before-restore.*snapshot$/.test(name))!;
  await ctl(env, "snapshot", "restore", path.join(directory, kept), "--force");
  expect(await stateAfter(openCustom(env))).toEqual({ a: 1, b: 1 });
});

import { beforeAll, expect, it, onTestFinished } from "vitest";
import { ClaimFile } from "../../../pkg/backup/ownership/claim-file.ts";
import { grantOf, requestHandover } from "../../../pkg/backup/ownership/request-handover.ts";
import { GRAPH_KIND } from "../../../pkg/database/wiring/graph-kind.ts";
import { silentLogger } from "../../../pkg/runtime/index.ts";
import { encodeOperations } from "../../../pkg/storage/index.ts";
import { preloadModes } from "../../../pkg/wiring/create-replicator.ts";
import { type LogLine, recordingLogger } from "../../harness/embedded-cluster.ts";
import { type Deployment, LIMIT, SharedBucket } from "./shared-bucket.ts";

const REPLACEABLE = { NORNICDB_BACKUP_RESTORE_IF_EMPTY: "true" };
const DAY_MS = 86_400_000;

beforeAll(async () => {
  await import("../../../pkg/database/session/cypher/local-host.ts");
  await preloadModes(GRAPH_KIND);
});

async function open(settings: Record<string, string> = REPLACEABLE) {
  const shared = new SharedBucket("standalone", 1);
  onTestFinished(async () => {
    for (const one of shared.deployments) await one.close();
  });
  const first = shared.add(settings);
  await first.write("a");
  return { shared, first };
}

/** An instance that has restored at start, and has yet to open its log. */
async function successor(shared: SharedBucket, logger = silentLogger): Promise<Deployment> {
  const node = shared.add(REPLACEABLE);
  const { time, random } = node;
  const repository = shared.repository();
  const deps = { repository, clock: time, timers: time, random, logger };
  const granted = await time.run(requestHandover(deps), LIMIT);
  const { claim } = granted ?? grantOf(await repository.catalog(), undefined);
  await node.restore(await shared.source());
  const file = new ClaimFile(node.machines[0]!.files.disk, "/replication", "file:///backup");
  await time.run(file.write(claim), LIMIT);
  return node;
}

async function acknowledges(node: Deployment, id: string): Promise<boolean> {
  const command = encodeOperations([{ op: "put_node", id, labels: ["Write"], properties: {} }]);
  const write = node.leader()?.process?.replicator?.apply(command, { timeoutMs: 2_000 });
  if (write === undefined) return false;
  return node.time.run(
    write.then(
      () => true,
      () => false,
    ),
    LIMIT,
  );
}

it("BK-17 the owner resumes if its successor fails, and the late successor takes no write", async () => {
  const { shared, first } = await open();
  await shared.time.advance(70_000);
  const late = await successor(shared);
  expect(await acknowledges(first, "refused")).toBe(false);
  await shared.time.advance(65_000);
  expect(await acknowledges(first, "b")).toBe(true);
  expect(await late.write()).toMatchObject({ state: "failing" });
  expect([await acknowledges(late, "x"), await shared.restored()]).toEqual([false, ["a", "b"]]);
});

it("BK-17 a replaced instance takes no write, even after a restart during an outage", async () => {
  const { shared, first } = await open();
  const second = await successor(shared);
  await second.write();
  await shared.time.advance(90_000);
  expect(await acknowledges(first, "x")).toBe(false);
  first.kill();
  first.failureRate = 1_000;
  await first.write();
  expect([await acknowledges(first, "y"), await acknowledges(second, "b")]).toEqual([false, true]);
});

it("BK-17 an owner that was cut off yields, and its last writes stay in its own timeline", async () => {
  const { shared, first } = await open();
  first.failureRate = 1_000;
  const timeline = (await first.write("cut off")).timeline ?? "";
  const lines: LogLine[] = [];
  const second = await successor(shared, recordingLogger(lines));
  expect(lines.at(-1)).toMatchObject({ event: "backup_owner_silent", timeline });
  expect((await second.write("b")).warnings?.join()).not.toContain("--timeline");
  first.failureRate = 0;
  await shared.time.advance(80_000);
  expect(await acknowledges(first, "x")).toBe(false);
  expect((await second.write("c")).warnings?.join()).toContain(`restore --timeline ${timeline}`);
  expect(await shared.restored()).toEqual(["a", "b", "c"]);
  expect(await shared.restored({ timeline })).toEqual(["a", "cut off"]);
});

it("BK-17 a restored node starts although its first upload hangs, and refuses writes until then", async () => {
  const { shared, first } = await open();
  first.kill();
  const second = await successor(shared);
  second.latencyMs = 70_000;
  await second.boot();
  await shared.time.advance(67_000);
  expect((await second.leader()?.process?.replicator?.health())?.reason).toContain("first upload");
  expect(await acknowledges(second, "x")).toBe(false);
  second.latencyMs = 0;
  await second.write("b");
  expect(await shared.restored()).toEqual(["a", "b"]);
});

it("BK-17 an idle owner without the setting keeps its backup until it stops", async () => {
  const { shared, first } = await open({});
  await shared.time.advance(70_000);
  const waiting = await successor(shared);
  expect((await waiting.write()).error).toContain("Stop that node");
  waiting.kill();
  await waiting.write();
  await shared.time.advance(40_000);
  expect(await acknowledges(waiting, "x")).toBe(false);
  first.kill();
  await shared.time.advance(30_000);
  expect(await acknowledges(waiting, "b")).toBe(true);
  await waiting.write();
  expect(await shared.restored()).toEqual(["a", "b"]);
});

it("BK-17 a successor does not take another's probe for the silence of the owner", async () => {
  const { shared, first } = await open({});
  const { time, random } = first;
  await time.advance(70_000);
  const repository = shared.repository();
  const deps = { repository, clock: time, timers: time, random, logger: silentLogger };
  const earlier = requestHandover(deps);
  await time.advance(9_990);
  const later = requestHandover(deps);
  expect(await time.run(Promise.all([earlier, later]), LIMIT)).toEqual([undefined, undefined]);
});

it("BK-17 a node that started without a handover never supersedes later writes", async () => {
  const { shared, first } = await open({});
  const outdated = await successor(shared);
  await outdated.write();
  await first.write("b");
  first.kill();
  await shared.time.advance(30_000);
  expect((await outdated.write()).error).toContain("on a new data directory");
  expect(await acknowledges(outdated, "x")).toBe(false);
  await (await successor(shared)).write("c");
  expect(await shared.restored()).toEqual(["a", "b", "c"]);
});

it("BK-5 histories expire although restores follow each other within the retention", async () => {
  const { shared, first } = await open({});
  let node = first;
  for (let restores = 0; restores < 6; restores += 1) {
    node.kill();
    await shared.time.advance(5 * DAY_MS);
    node = await shared.add().restore(await shared.source());
    await node.write(`r${restores}`);
  }
  // The current history, and those that were replaced 0 and 5 days ago.
  expect((await shared.repository().catalog()).histories).toHaveLength(3);
  const atMs = shared.time.wallMs() - 7 * DAY_MS;
  expect(await shared.restored({ atMs })).toEqual(["a", "r0", "r1", "r2", "r3"]);
});

it("an append-only backup writes each name once, across restarts and snapshots", async () => {
  const settings = { NORNICDB_BACKUP_APPEND_ONLY: "true", NORNICDB_BACKUP_SNAPSHOT_INTERVAL: "1s" };
  const { shared, first } = await open(settings);
  shared.bucket.refusesOverwrites = true;
  first.kill();
  const sinceMs = shared.time.wallMs();
  const health = await first.write("b");
  expect(health).toMatchObject({ state: "archiving", error: null });
  expect(health.snapshotAtMs).toBeGreaterThan(sinceMs);
  const copy = await shared.add(settings).restore(await shared.source());
  await copy.write("x");
  expect((await copy.write()).error).toContain("belongs to another history");
  expect(await shared.restored()).toEqual(["a", "b"]);
});

it("an idle leader sends fewer than 30 requests a minute", async () => {
  const { shared } = await open({});
  await shared.time.advance(70_000);
  shared.bucket.requests = 0;
  await shared.time.advance(60_000);
  expect(shared.bucket.requests).toBeLessThan(30);
});

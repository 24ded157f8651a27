import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { beforeAll, expect, it, onTestFinished, vi } from "vitest";
import { Observer } from "../../../pkg/backup/archive/observer.ts";
import { requestReplacement } from "../../../pkg/backup/index.ts";
import { GRAPH_KIND } from "../../../pkg/database/wiring/graph-kind.ts";
import type { ModeName } from "../../../pkg/simulation/topology.ts";
import { preloadModes } from "../../../pkg/wiring/create-replicator.ts";
import { run } from "../../support/nornicctl.ts";
import { type Deployment, LIMIT, SharedBucket } from "./shared-bucket.ts";

const HOUR_MS = 3_600_000;

beforeAll(async () => {
  await import("../../../pkg/database/session/cypher/local-host.ts");
  await preloadModes(GRAPH_KIND);
});

async function open(settings = {}, mode: ModeName = "standalone") {
  const shared = new SharedBucket(mode, 1);
  onTestFinished(async () => {
    for (const one of shared.deployments) await one.close();
  });
  const node = shared.add(settings);
  await node.write("a");
  return { shared, node, now: () => new Date(shared.time.wallMs()).toISOString() };
}

/** Runs nornicctl on a copy of the simulated bucket. @returns its output */
async function ctl({ bucket, folder }: Deployment, ...args: string[]): Promise<string> {
  for (const [name, bytes] of bucket.objects) {
    mkdirSync(dirname(join(folder, "copy", name)), { recursive: true });
    writeFileSync(join(folder, "copy", name), bytes);
  }
  const { out, err } = await run([
    ...args,
    "--from",
    join(folder, "copy"),
    "--data-dir",
    join(folder, "target"),
  ]);
  return out + err;
}

it("reports the true age after a restart during an outage", async () => {
  const { shared, node } = await open();
  node.failureRate = 1_000;
  for (const hours of [72, 144]) {
    node.kill();
    await shared.time.advance(72 * HOUR_MS);
    const { state, ageMs } = await node.write("b");
    expect([state, Math.floor((ageMs ?? 0) / HOUR_MS)]).toEqual(["failing", hours]);
  }
});

it("reports the true age after a failover during an outage", async () => {
  const { shared, node } = await open({}, "raft");
  await shared.time.advance(30_000);
  await node.write("b");
  const completeAtMs = shared.time.wallMs();
  await shared.time.advance(10_000);
  node.failureRate = 1_000;
  await shared.time.advance(10_000);
  node.leader()?.end("kill");
  await shared.time.advance(8_000);
  const { ageMs } = await node.write("c");
  expect(Math.abs(shared.time.wallMs() - completeAtMs - (ageMs ?? 0))).toBeLessThan(5_000);
});

it("a follower warns while it cannot read the backup", async () => {
  const { shared, node } = await open({}, "raft");
  const follower = node.machines.find((one) => one !== node.leader());
  const warningsAfter = async (durationMs: number) => {
    await shared.time.advance(durationMs);
    return (await shared.time.run(follower.process.replicator.health(), LIMIT)).backup.warnings;
  };
  node.failureRate = 1_000;
  expect(await warningsAfter(45_000)).toEqual([expect.stringContaining("after a failover")]);
  node.failureRate = 0;
  expect(await warningsAfter(32_000)).toEqual([]);
});

it("a follower notices that it has another key or location than the leader", async () => {
  const key = "k".repeat(32);
  const { shared } = await open({ NORNICDB_BACKUP_ENCRYPTION_KEY: key });
  const observer = new Observer();
  const source = { history: () => ({ timelines: [] }) };
  const warningWith = async (own: string | undefined, bucket = shared) => {
    const deps = {
      source,
      clock: shared.time,
      repository: bucket.repository(),
      readKey: () => own,
    };
    for (let round = 0; round < 2; round += 1) await observer.observe(deps);
    return observer.warning;
  };
  expect(await warningWith("n".repeat(32))).toMatch(/key/);
  expect(await warningWith(key)).toBeUndefined();
  expect(await warningWith(undefined)).toMatch(/no key is set/);
  expect(await warningWith(key, new SharedBucket("standalone", 2))).toMatch(/is empty here/);
});

it("BK-30 a follower distinguishes an idle backup from a copy that receives no uploads", async () => {
  const { shared, node } = await open();
  const repository = shared.repository();
  await shared.time.advance(70_000);
  const { history } = (await repository.catalog()).histories[0].identity;
  const deps = {
    source: { history: () => history },
    clock: shared.time,
    schedule: { intervalMs: 500 },
    repository,
  };
  const observer = new Observer();
  const warningAfter = async (minutes: number) => {
    for (let round = 0; round < 2 * minutes; round += 1) {
      await shared.time.advance(30_000);
      await observer.observe(deps);
    }
    return observer.warning;
  };
  expect(await warningAfter(7)).toBeUndefined();
  node.kill();
  expect(await warningAfter(7)).toContain("uploads do not arrive");
});

it("warns of a changed key across restarts", async () => {
  const { shared, node } = await open({ NORNICDB_BACKUP_ENCRYPTION_KEY: "k".repeat(32) });
  expect((await node.write()).warnings).toEqual([]);
  node.kill();
  const restarted = await shared.add({ NORNICDB_BACKUP_ENCRYPTION_KEY: "n".repeat(32) }).copy(node);
  for (const id of ["b", "c"]) {
    expect((await restarted.write(id)).warnings).toEqual([
      expect.stringContaining("key has changed"),
    ]);
    restarted.kill();
  }
});

it("BK-8 a command replaces the history of an append-only backup once", async () => {
  const appendOnly = { NORNICDB_BACKUP_APPEND_ONLY: "true" };
  const { shared, node } = await open(appendOnly);
  shared.bucket.refusesOverwrites = true;
  const deletion = vi.spyOn(shared.bucket.objects, "delete");
  node.kill();
  const other = await shared.addForeign(appendOnly);
  const id = (await other.write()).error?.split(" ").at(-1) ?? "";
  await shared.time.run(requestReplacement(shared.repository(), id, shared.time), LIMIT);
  await other.write("y");
  other.kill();
  await other.write("z");
  expect(await shared.restored()).toEqual(["x", "y", "z"]);
  expect((await shared.repository().catalog()).histories).toHaveLength(2);
  expect(deletion).not.toHaveBeenCalled();
});

it("names the other histories of a period, and the timeline of a position", async () => {
  const { shared, node, now } = await open();
  const source = await shared.source();
  const since = now();
  const { timeline, archivedIndex } = await node.write("b", "c");
  node.kill();
  const stopped = now();
  await shared.time.advance(60_000);
  await (await shared.add().restore(source)).write("x", "y");
  const option = `--timeline ${timeline}`;
  expect(await ctl(node, "backup", "log", "--since", since)).toContain(`repeat with ${option}`);
  expect(await ctl(node, "backup", "log", "--since", stopped)).not.toContain(option);
  expect(await ctl(node, "backup", "log", "--until", stopped)).toContain(`add ${option}`);
  expect(await ctl(node, "restore", "--at", stopped)).toContain(
    `${option} --position ${archivedIndex}`,
  );
});

it("a restore names its last transaction, and those that a wrong clock has cut off", async () => {
  const { node, now } = await open();
  const first = (await node.write()).archivedIndex;
  const clock = node.machines[0]!.process!.clock;
  clock.stepWall(HOUR_MS);
  await node.write("ahead");
  await node.write("still ahead");
  clock.stepWall(-HOUR_MS);
  const { archivedIndex, timeline } = await node.write("b");
  const target = now();
  await node.write();
  await node.write("c");
  const output = await ctl(node, "restore", "--at", target);
  expect(output).toMatch(new RegExp(`^last +transaction ${first} at 2026-01-01T00:00`, "m"));
  expect(output).toMatch(
    new RegExp(`^warning .*--timeline ${timeline} --position ${archivedIndex}$`, "m"),
  );
  expect(output).not.toContain(target);
  const { transactions } = JSON.parse(
    await ctl(node, "backup", "log", "--until", target, "--json"),
  );
  expect(transactions).toMatchObject([{ position: first }, { position: archivedIndex }]);
});

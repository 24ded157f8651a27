import { copyFileSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { afterAll, expect, it, onTestFinished } from "vitest";
import { openGraph, type ReplicationError } from "../../../pkg/api/index.ts";
import { openRegionStorage } from "../../../pkg/storage/index.ts";
import { inspectStore } from "../../../pkg/storage/inspect-store.ts";
import { directoryHashes } from "../../harness/directory-hashes.ts";
import { NORNICCTL, ROOT, startNornicd } from "../../harness/nornicd.ts";
import { unpackReleased } from "../../harness/released-files.ts";
import { runNode, runNornicd } from "../../harness/run-program.ts";
import { until } from "../../harness/until.ts";
import { repetition } from "../../support/lane-sampling.ts";
import { run } from "../../support/nornicctl.ts";

/*
 * Fixtures written by 12f5ee3. `converted` is a standalone directory with a uniqueness constraint and
 * the chain of items 1 to 3, converted by `node --input-type=module`. `converted-then-region` then ran
 * as the only region and got items 4 and 5. In both, the last item is only in the log.
 */
const folder = mkdtempSync(path.join(tmpdir(), "region-revert-"));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

const newFolder = () => mkdtempSync(path.join(folder, "data-"));
const unpack = (name: string) => unpackReleased("12f5ee3", name, newFolder());
const revert = (dataDir: string, ...flags: string[]) =>
  run(["region", "revert", "--data-dir", dataDir, ...flags]);
const open = (dataDir: string) => openGraph({ dataDir, settings: { "cluster.threads": "single" } });

/** The directory opens as standalone with the whole chain and its constraint, and is not corrupt. */
async function expectItems(dataDir: string, count: number): Promise<void> {
  const graph = await open(dataDir);
  try {
    const { records } = await graph.query(
      "MATCH (a:Item) OPTIONAL MATCH (a)-[:NEXT]->(b) RETURN a.n AS n, b.n AS next ORDER BY n",
    );
    const chain = Array.from({ length: count }, (_, i) => ({
      n: i + 1,
      next: i + 1 < count ? i + 2 : null,
    }));
    expect(records).toEqual(chain);
    await expect(graph.query("CREATE (:Item {n: 1})")).rejects.toThrow(/item_n/);
    await graph.query("CREATE (:Later)");
  } finally {
    await graph.close();
  }
  expect(await run(["damage", "list", "--data-dir", dataDir])).toMatchObject({ exit: 0 });
}

async function expectRefusal(dataDir: string, flags: string[], cause: RegExp): Promise<void> {
  const before = directoryHashes(dataDir);
  const { exit, err } = await revert(dataDir, ...flags);
  expect(err).toMatch(cause);
  expect(exit).toBe(1);
  expect(directoryHashes(dataDir)).toEqual(before);
}

it("the start error names the command, which restores every write, also those only in the log", async () => {
  const dataDir = unpack("converted");
  const { code, err } = await runNornicd([], { NORNICDB_DATA_DIR: dataDir });
  expect(err).toContain(`nornicctl region revert --data-dir ${dataDir}`);
  expect(code).toBe(78);
  await expect(open(dataDir)).rejects.toThrow(/nornicctl region revert --data-dir/);
  expect(await revert(dataDir)).toMatchObject({ exit: 0, out: expect.stringMatching(/^reverted/) });
  const reverted = directoryHashes(dataDir);
  expect(await revert(dataDir)).toMatchObject({
    exit: 0,
    out: expect.stringMatching(/nothing was changed/),
  });
  expect(directoryHashes(dataDir)).toEqual(reverted);
  await expectItems(dataDir, 3);
});

it.each([
  ["converted", [], 2],
  ["converted-then-region", ["--force"], 4],
])("reverts a directory restored from an offline snapshot of %s", async (name, flags, stored) => {
  const [file, dataDir] = [path.join(folder, `${name}.snapshot`), newFolder()];
  expect(
    await run(["snapshot", "save", "--offline", file, "--data-dir", unpack(name)]),
  ).toMatchObject({ exit: 0 });
  expect(await run(["snapshot", "restore", file, "--data-dir", dataDir])).toMatchObject({
    exit: 0,
  });
  await expect(open(dataDir)).rejects.toThrow(/region/);
  expect(await revert(dataDir, ...flags)).toMatchObject({ exit: 0 });
  if (name === "converted") return expectItems(dataDir, stored);
  const graph = await open(dataDir);
  onTestFinished(() => graph.close());
  expect((await graph.query("MATCH (a:Item) WHERE a.n < 99 RETURN a")).records).toHaveLength(
    stored,
  );
});

it.each([
  ["raft-n1", { NORNICDB_CLUSTER_MODE: "raft" }],
  [
    "pair-p2",
    {
      NORNICDB_CLUSTER_MODE: "ha_standby",
      NORNICDB_CLUSTER_HA_ROLE: "standby",
      NORNICDB_CLUSTER_HA_PEER_ADDR: "127.0.0.1:1",
    },
  ],
])("reverts %s, and leaves its log and identity as they are", async (name, mode) => {
  const dataDir = unpackReleased("cd62eb7", name, newFolder());
  const store = path.join(dataDir, "graph.db");
  const [before, stored] = [
    directoryHashes(path.join(dataDir, "replication")),
    inspectStore(store),
  ];
  // Reproduces the effect of a failed start of release 12f5ee3.
  await (await openRegionStorage({ path: store })).close();
  const environment = {
    ...mode,
    NORNICDB_DATA_DIR: dataDir,
    NORNICDB_CLUSTER_BIND_ADDR: "127.0.0.1:0",
  };
  expect((await runNornicd([], environment)).err).toContain("nornicctl region revert --data-dir");
  expect(await revert(dataDir)).toMatchObject({ exit: 0 });
  expect(inspectStore(store)).toEqual(stored);
  expect(directoryHashes(path.join(dataDir, "replication"))).toEqual(before);
  expect(await run(["damage", "list", "--data-dir", dataDir])).toMatchObject({ exit: 0 });
});

it("a directory that then ran as the only region needs --force, and keeps the writes made there", async () => {
  const dataDir = unpack("converted-then-region");
  await expect(open(dataDir)).rejects.toThrow(/one of several regions/);
  await expectRefusal(dataDir, [], /has run in mode multi_region.*--force/s);
  const settings = {
    NORNICDB_CLUSTER_MODE: "multi_region",
    NORNICDB_CLUSTER_REGION_ID: "eu",
    NORNICDB_CLUSTER_BIND_ADDR: "127.0.0.1:0",
  };
  expect(await run(["region", "revert", "--force", "--data-dir", dataDir], settings)).toMatchObject(
    { exit: 0 },
  );
  await expectItems(dataDir, 5);
});

it("a region whose bootstrap is only in the log counts as one", async () => {
  const dataDir = unpack("converted-then-region");
  copyFileSync(path.join(unpack("converted"), "graph.db"), path.join(dataDir, "graph.db"));
  await expectRefusal(dataDir, [], /--force/);
  expect(await revert(dataDir, "--force")).toMatchObject({ exit: 0 });
  await expectItems(dataDir, 5);
});

it("survives a kill before any rename or removal", repetition(), async () => {
  const preload = path.join(ROOT, "test/harness/faults/kill-at-step.mjs");
  for (let step = 1; ; step += 1) {
    const dataDir = unpack("converted-then-region");
    const args = [
      "--import",
      preload,
      NORNICCTL,
      "region",
      "revert",
      "--force",
      "--data-dir",
      dataDir,
    ];
    const { code, err } = await runNode(args, { KILL_AT_STEP: String(step) });
    if (code !== null) {
      expect(code, err).toBe(0);
      expect(step).toBeGreaterThan(8);
      return;
    }
    // After a partial revert, a start either fails and names the remedy, or finds all data.
    const started = await open(dataDir).catch((error: ReplicationError) => {
      expect(`${error.message} ${error.details.hint}`).toContain("region revert");
    });
    await started?.close();
    expect(await revert(dataDir, "--force")).toMatchObject({ exit: 0 });
    await expectItems(dataDir, 5);
  }
});

it.each([[[]], [["--force"]]])(
  "refuses a region that replicates with another, with flags %j",
  (flags) => expectRefusal(unpack("regions-eu1"), flags, /region eu, which replicates with us/),
);

it("refuses a member of a region of several nodes, and a directory in use", async () => {
  const dataDir = unpack("converted-then-region");
  const environment = {
    NORNICDB_CLUSTER_MODE: "multi_region",
    NORNICDB_CLUSTER_REGION_ID: "eu",
    NORNICDB_CLUSTER_BIND_ADDR: "127.0.0.1:0",
  };
  const node = await startNornicd({ dataDir, environment });
  onTestFinished(async () => void (await node.kill("SIGKILL")));
  expect(await revert(dataDir, "--force")).toMatchObject({
    exit: 1,
    err: expect.stringMatching(/^ELOCKED/),
  });
  const add = ["member", "add", "second", "127.0.0.1:1", "--learner", "--endpoint", node.url];
  await until("the learner is added", async () => (await run(add)).exit === 0);
  await node.kill("SIGTERM");
  await expectRefusal(dataDir, ["--force"], /together with second/);
});

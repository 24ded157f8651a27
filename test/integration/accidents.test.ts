import { mkdtempSync, renameSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { expect, it, onTestFinished } from "vitest";
import type { LocalCluster } from "../../cmd/testing/launcher/index.ts";
import { HaPair } from "../harness/ha-pair.ts";
import { httpRequest } from "../harness/http-request.ts";
import { takeDiskImage } from "../harness/in-process.ts";
import { RaftCluster } from "../harness/raft-cluster.ts";
import { untilWritable } from "../harness/readiness.ts";
import { until } from "../harness/until.ts";
import { runNornicctl } from "../support/nornicctl.ts";

const newDirectory = (): string => mkdtempSync(path.join(tmpdir(), "accidents-"));
const idsOf = (prefix: string, count: number): string[] =>
  Array.from({ length: count }, (_, at) => `${prefix}${at}`);
const OLD = idsOf("old", 20);
const NEW = idsOf("new", 40);

const get = (cluster: LocalCluster, node: string, route: string) =>
  httpRequest(`${cluster.node(node).url}${route}`);
const put = (cluster: LocalCluster, node: string, id: string) =>
  httpRequest(`${cluster.node(node).url}/nodes/${id}`, "PUT", {});
const nornicctl = (cluster: LocalCluster, node: string, ...args: string[]) =>
  runNornicctl(["--endpoint", cluster.node(node).url, ...args]);

async function write(cluster: LocalCluster, node: string, ids: readonly string[]): Promise<void> {
  await untilWritable(cluster, node);
  for (const id of ids) {
    const { status, text } = await put(cluster, node, id);
    expect(status, text).toBeLessThan(300);
  }
}

/** The writes that a local read returns. */
async function contentOf(cluster: LocalCluster, node: string): Promise<string[]> {
  const found: string[] = [];
  for (const id of [...OLD, ...NEW])
    if (await cluster.isOk(node, `/nodes/${id}?consistency=ONE`)) found.push(id);
  return found;
}

const awaitWrite = (cluster: LocalCluster, node: string, id: string): Promise<true> =>
  until(`${node} has ${id}`, () => cluster.isOk(node, `/nodes/${id}?consistency=ONE`));

async function startPair(syncMode: string): Promise<HaPair> {
  const environment = { NORNICDB_CLUSTER_HA_SYNC_MODE: syncMode };
  const pair = await HaPair.make(newDirectory(), { witness: true, environment });
  onTestFinished(() => pair.destroy());
  await pair.startBoth();
  return pair;
}

it("the last member of a cluster rejects a second cluster with the same names, and keeps its data for recover", async () => {
  const cluster = await RaftCluster.make(newDirectory(), ["n1", "n2", "n3"]);
  onTestFinished(() => cluster.destroy());
  await Promise.all(cluster.ids().map((id) => cluster.launch(id)));
  await write(cluster, "n3", OLD);
  await awaitWrite(cluster, "n3", "old19");
  await cluster.stopAll("SIGTERM");
  await cluster.bootstrapAgainWithout("n3", () => write(cluster, "n1", NEW));

  await cluster.launch("n3");
  await until("n3 names the remedy", async () =>
    (await get(cluster, "n3", "/health")).text.includes("nornicctl rejoin"),
  );
  expect(await cluster.isOk("n3", "/readyz")).toBe(false);
  expect((await get(cluster, "n3", "/nodes/old0?consistency=QUORUM")).status).toBe(503);
  expect((await put(cluster, "n3", "refused")).status).toBe(503);
  expect((await nornicctl(cluster, "n3", "status")).code).toBe(2);
  const leader = await cluster.leader();
  expect((await nornicctl(cluster, leader, "status")).out).toContain("foreign");
  expect((await nornicctl(cluster, leader, "verify")).code).not.toBe(0);
  expect(await contentOf(cluster, "n3")).toEqual(OLD);
  expect(await contentOf(cluster, leader)).toEqual(NEW);

  await cluster.stopAll();
  expect(await runNornicctl(["recover", "--yes"], cluster.environmentOf("n3"))).toMatchObject({
    code: 0,
  });
  await cluster.launch("n3");
  await write(cluster, "n3", ["recovered"]);
  expect(await contentOf(cluster, "n3")).toEqual(OLD);
});

it("a sync primary on an earlier disk image does not rewind its standby", async () => {
  const pair = await startPair("sync");
  await write(pair, "a", ["first"]);
  const image = path.join(pair.directory, "image");
  takeDiskImage(pair.node("a"), pair.folder("a"), image);
  await write(pair, "a", OLD);
  await Promise.all([pair.kill("a"), pair.kill("b")]);
  pair.wipe("a");
  renameSync(image, pair.folder("a"));

  await pair.launch("b");
  await pair.launch("a");
  await write(pair, "b", ["last"]);
  for (const node of ["a", "b"]) {
    await awaitWrite(pair, node, "last");
    expect(await contentOf(pair, node)).toEqual(OLD);
  }
  expect(pair.log("b")).not.toContain("tail_salvaged");
});

it("an out-of-sync standby whose primary returns empty waits for promote --force, and reports the loss", async () => {
  const pair = await startPair("semi_sync");
  await write(pair, "a", ["first"]);
  await awaitWrite(pair, "b", "first");
  await pair.kill("b", "SIGTERM");
  await write(pair, "a", OLD);
  await pair.kill("a");
  pair.wipe("a");

  await Promise.all([pair.launch("a"), pair.launch("b")]);
  const attempts = (): number => pair.log("b").split("claim_started").length;
  const before = attempts();
  await until(
    "b has tried twice to become primary",
    async () => attempts() > before + 1 || pair.isOk("b", "/primary"),
  );
  expect(await pair.findLeader(["a", "b"])).toBeUndefined();
  expect(await nornicctl(pair, "b", "promote")).toMatchObject({
    code: 1,
    err: expect.stringContaining("--force"),
  });
  expect(await nornicctl(pair, "b", "promote", "--force")).toMatchObject({ code: 0 });
  const { out } = await nornicctl(pair, "b", "history");
  expect(out).toContain("may be missing");
  expect(out).not.toContain("no acknowledged write is missing");
  await pair.streams("a");
  await awaitWrite(pair, "a", "first");
});

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { afterAll, afterEach, beforeAll, expect, it, type TestContext } from "vitest";
import { LEVEL_NEWEST } from "../../pkg/storage/index.js";
import { ask } from "../harness/ask.js";
import { runNode } from "../harness/ended.js";
import { HaPair } from "../harness/ha-pair.js";
import { NORNICCTL } from "../harness/nornicd.js";
import { RaftCluster, until } from "../harness/raft-cluster.js";
import { RegionsCluster } from "../harness/regions-cluster.js";
import { buildReleased } from "../harness/released.js";

/** Members of the released version and of this one, under writes, before and after the format level is raised. */
const folder = mkdtempSync(path.join(tmpdir(), "mixed-versions-"));
let released: string | undefined;
let running: { close(): Promise<void> } | undefined;

beforeAll(async () => {
  released = await buildReleased(path.join(folder, "released"));
});
afterEach(() => running?.close());
afterAll(() => rmSync(folder, { recursive: true, force: true }));

function old({ skip }: TestContext): string {
  return released ?? skip("the released version is not in this clone: git fetch --unshallow");
}

const ctl = (url: string, ...args: string[]) => runNode([NORNICCTL, "--endpoint", url, ...args]);

/** One write of every kind that the released version has, and some that the state refuses. */
async function write(url: string, round: number): Promise<void> {
  const [a, b, c] = ["a", "b", "c"].map((name) => `${name}${round}`);
  const deep = { text: "ü\n", list: [1, 2.5, null, { x: [true] }], n: -0.000001 };
  const commands = [
    { op: "put_node", id: a, labels: ["L", "M"], properties: deep },
    { op: "put_node", id: b, labels: ["L"], properties: { n: round, gone: 1 } },
    { op: "put_node", id: c, labels: [], properties: {} },
    { op: "put_edge", id: `e${round}`, from: a, to: b, type: "T", properties: { w: 1 } },
    { op: "patch_node", id: b, properties: { gone: null, more: [round] } },
    { op: "increment_node", id: b, property: "n", by: 3 },
    { op: "delete_node", id: c },
  ];
  const key = { "idempotency-key": `round-${round}` };
  const send = () => ask(`${url}/commands?timeout=20s`, "POST", { commands }, key);
  expect(await send()).toMatchObject({ status: 200 });
  expect((await send()).body.receipt.replayed).toBe(true);
  const edge = { op: "put_edge", id: "no", from: a, to: "nobody", type: "T" };
  expect((await ask(`${url}/commands`, "POST", { commands: [edge] })).status).toBe(409);
  expect((await ask(`${url}/nodes/${a}`, "DELETE")).status).toBe(409);
}

async function content(url: string): Promise<unknown> {
  const { body } = await ask(`${url}/nodes?limit=1000&consistency=ONE`);
  const edges = await ask(`${url}/nodes/a1/edges?consistency=ONE`);
  return [body.items, edges.body.items];
}

/** By what each node shows, and by the digests that they compare. */
async function areEqual(urls: readonly string[], asked: string): Promise<void> {
  await until("all nodes show the same", async () => {
    const shown = await Promise.all(urls.map(content));
    return new Set(shown.map((one) => JSON.stringify(one))).size === 1;
  });
  await until("the replicas have equal digests", async () => {
    return (await ask(`${asked}/admin/verify`, "POST")).body.equal;
  });
}

it("UP-1 UP-3 a cluster of both versions applies alike; once its level is raised the old one is refused", async (context) => {
  const program = old(context);
  const ids = ["n1", "n2", "n3"];
  const cluster = await RaftCluster.make(path.join(folder, "raft"), ids);
  running = cluster;
  for (const id of ["n1", "n2"]) cluster.programs.set(id, program);
  await Promise.all(ids.map((id) => cluster.start(id, ids)));
  const url = (id: string) => cluster.node(id).url;
  let round = 0;
  const writeAtAll = async () => {
    for (const id of ids) {
      round += 1;
      await write(url(id), round);
    }
  };
  await cluster.leader();
  await writeAtAll();
  await areEqual(ids.map(url), url("n3"));
  for (const id of ["n1", "n2"]) {
    const early = await ctl(url("n3"), "upgrade", "finish");
    expect([early.code, early.err]).toEqual([1, expect.stringContaining("n2 runs an older")]);
    await cluster.kill(id, "SIGTERM");
    cluster.programs.delete(id);
    await cluster.start(id, ids);
    await cluster.leader();
    await writeAtAll();
    await areEqual(ids.map(url), url("n3"));
  }
  expect(await ctl(url("n1"), "upgrade", "finish")).toMatchObject({ code: 0 });
  await writeAtAll();
  const dollar = { properties: { schema: { $ref: "#/a" } } };
  expect((await ask(`${url("n2")}/nodes/dollar`, "PUT", dollar)).status).toBe(201);
  await areEqual(ids.map(url), url("n3"));
  await cluster.kill("n2", "SIGTERM");
  cluster.programs.set("n2", program);
  await expect(cluster.start("n2", ids)).rejects.toThrow(/format \d|newer version/);
  cluster.wipe("n2");
  const stranger = await cluster.start("n2", []);
  await until("its program is refused by the others", async () =>
    /applies up to level 1/.test(stranger.log() + cluster.node("n1").log()),
  );
});

it("UP-1 UP-3 a pair of both versions applies alike, whoever is primary", async (context) => {
  const pair = await HaPair.make(path.join(folder, "pair"), { named: true });
  running = pair;
  pair.programs.set("a", old(context));
  await pair.startBoth();
  const urls = () => ["a", "b"].map((id) => pair.node(id).url);
  await write(pair.node("a").url, 1);
  await pair.streams("b");
  await areEqual(urls(), pair.node("b").url);
  expect((await ctl(pair.node("b").url, "upgrade", "finish")).err).toContain("runs an older");
  expect(await ctl(pair.node("a").url, "switchover")).toMatchObject({ code: 0 });
  await pair.leads("b");
  await write(pair.node("b").url, 2);
  await pair.streams("a");
  await areEqual(urls(), pair.node("b").url);
  await pair.kill("a", "SIGTERM");
  pair.programs.clear();
  await pair.start("a", "standby");
  await pair.streams("a");
  expect(await ctl(pair.node("a").url, "upgrade", "finish")).toMatchObject({ code: 0 });
  await write(pair.node("a").url, 3);
  await areEqual(urls(), pair.node("b").url);
});

it("UP-5 MR-54 regions of both versions tell each other all, and raise the level together", async (context) => {
  const regions = await RegionsCluster.make(path.join(folder, "regions"), {
    nodes: { eu: 1, us: 1 },
  });
  running = regions;
  regions.programs.set("us1", old(context));
  await regions.startAll();
  await regions.put("eu1", "of-eu", { n: 1 });
  await regions.put("us1", "of-us", { n: 2 });
  await regions.converged();
  const early = await regions.ctl("eu1", "upgrade", "finish");
  expect([early.code, early.err]).toEqual([1, expect.stringContaining("region us runs an older")]);
  await regions.kill("us1", "SIGTERM");
  expect((await regions.ctl("eu1", "upgrade", "finish")).err).toContain(
    "region us does not answer",
  );
  regions.programs.clear();
  await regions.start("us1");
  await regions.streams("us");
  await until("the level is raised", async () => {
    return (await regions.ctl("eu1", "upgrade", "finish")).code === 0;
  });
  expect((await regions.put("eu1", "dollar", { of: { $ref: 1 } })).status).toBe(201);
  await regions.sees("us1", "dollar", { of: { $ref: 1 } });
  const { out } = await regions.ctl("us1", "--json", "upgrade", "status");
  expect(JSON.parse(out)).toMatchObject({ level: LEVEL_NEWEST });
  await regions.converged();
});

it("UP-4 MR-29 a region of the second release exchanges data at level 2; level 3 merges the schemas", async ({
  skip,
}) => {
  const program = await buildReleased(path.join(folder, "second"), "12f5ee3");
  const regions = await RegionsCluster.make(path.join(folder, "schemas"), {
    nodes: { eu: 1, us: 1 },
  });
  running = regions;
  regions.programs.set("us1", program ?? skip("the released version is not in this clone"));
  await regions.startAll();
  const reach = (level: number) =>
    until(`both regions are at level ${level}`, async () => {
      const all = await Promise.all(
        ["eu1", "us1"].map((id) => regions.ctl(id, "--json", "upgrade", "status")),
      );
      return all.every(({ out }) => JSON.parse(out).level === level);
    });
  await reach(2);
  const statement = "CREATE CONSTRAINT email FOR (n:X) REQUIRE n.email IS UNIQUE";
  expect((await regions.ask("eu1", "/query", "POST", { statement })).status).toBe(200);
  await regions.put("eu1", "a", { email: "x" });
  await regions.sees("us1", "a", { email: "x" });
  await regions.put("us1", "b", { email: "x" });
  await regions.sees("eu1", "b", { email: "x" });
  expect((await regions.ctl("eu1", "upgrade", "finish")).err).toContain("applies up to level 2");
  await regions.kill("us1", "SIGTERM");
  regions.programs.clear();
  await regions.start("us1");
  await regions.streams("us");
  await until("the level is raised", async () => {
    return (await regions.ctl("us1", "upgrade", "finish")).code === 0;
  });
  await reach(LEVEL_NEWEST);
  expect(await regions.conflict("us1", "b")).toMatchObject({ kind: "unique_violation" });
  await regions.converged();
});

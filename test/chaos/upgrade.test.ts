import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { afterAll, afterEach, beforeAll, expect, it } from "vitest";
import { LEVEL_NEWEST } from "../../pkg/storage/index.js";
import { HaPair } from "../harness/ha-pair.js";
import { httpRequest } from "../harness/http-request.js";
import { NORNICCTL } from "../harness/nornicd.js";
import { requires } from "../harness/prerequisites.js";
import { RaftCluster } from "../harness/raft-cluster.js";
import { RegionsCluster } from "../harness/regions-cluster.js";
import { buildReleased } from "../harness/released.js";
import { runNode } from "../harness/run-program.js";
import { until, untilSucceeds } from "../harness/until.js";
import { replicasConverge, writeEveryKind } from "../harness/workloads/upgrade-workload.js";

/** Members of the released version and of this one, under writes, before and after the format level is raised. */
const folder = mkdtempSync(path.join(tmpdir(), "mixed-versions-"));
const HISTORY = requires("history");
let released: string;
let running: { close(): Promise<void> } | undefined;

beforeAll(async () => {
  released = await buildReleased("cd62eb7");
});
afterEach(() => running?.close());
afterAll(() => rmSync(folder, { recursive: true, force: true }));

const ctl = (url: string, ...args: string[]) => runNode([NORNICCTL, "--endpoint", url, ...args]);

it(
  "UP-1 UP-3 a mixed-version cluster applies entries identically, and refuses the old version once the format level is raised",
  HISTORY,
  async () => {
    const ids = ["n1", "n2", "n3"];
    const cluster = await RaftCluster.make(path.join(folder, "raft"), ids);
    running = cluster;
    for (const id of ["n1", "n2"]) cluster.programs.set(id, released);
    await Promise.all(ids.map((id) => cluster.start(id, ids)));
    const url = (id: string) => cluster.node(id).url;
    let round = 0;
    const writeAtAll = async () => {
      for (const id of ids) {
        round += 1;
        await writeEveryKind(url(id), round);
      }
    };
    await cluster.leader();
    await writeAtAll();
    await replicasConverge(ids.map(url), url("n3"));
    for (const id of ["n1", "n2"]) {
      const early = await ctl(url("n3"), "upgrade", "finish");
      expect([early.code, early.err]).toEqual([1, expect.stringContaining("n2 runs an older")]);
      await cluster.kill(id, "SIGTERM");
      cluster.programs.delete(id);
      await cluster.start(id, ids);
      await cluster.leader();
      await writeAtAll();
      await replicasConverge(ids.map(url), url("n3"));
    }
    expect(await ctl(url("n1"), "upgrade", "finish")).toMatchObject({ code: 0 });
    await writeAtAll();
    const dollar = { properties: { schema: { $ref: "#/a" } } };
    expect((await httpRequest(`${url("n2")}/nodes/dollar`, "PUT", dollar)).status).toBe(201);
    await replicasConverge(ids.map(url), url("n3"));
    await cluster.kill("n2", "SIGTERM");
    cluster.programs.set("n2", released);
    await expect(cluster.start("n2", ids)).rejects.toThrow(/format \d|newer version/);
    cluster.wipe("n2");
    const stranger = await cluster.start("n2", []);
    await until("its program is refused by the others", async () =>
      /applies up to level 1/.test(stranger.log() + cluster.node("n1").log()),
    );
  },
);

it(
  "UP-1 UP-3 a mixed-version pair applies entries identically, whichever version is primary",
  HISTORY,
  async () => {
    const pair = await HaPair.make(path.join(folder, "pair"), { named: true });
    running = pair;
    pair.programs.set("a", released);
    await pair.startBoth();
    const urls = () => ["a", "b"].map((id) => pair.node(id).url);
    await writeEveryKind(pair.node("a").url, 1);
    await pair.streams("b");
    await replicasConverge(urls(), pair.node("b").url);
    expect((await ctl(pair.node("b").url, "upgrade", "finish")).err).toContain("runs an older");
    expect(await ctl(pair.node("a").url, "switchover")).toMatchObject({ code: 0 });
    await pair.leads("b");
    await writeEveryKind(pair.node("b").url, 2);
    await pair.streams("a");
    await replicasConverge(urls(), pair.node("b").url);
    await pair.kill("a", "SIGTERM");
    pair.programs.clear();
    await pair.start("a", "standby");
    await pair.streams("a");
    expect(await ctl(pair.node("a").url, "upgrade", "finish")).toMatchObject({ code: 0 });
    await writeEveryKind(pair.node("a").url, 3);
    await replicasConverge(urls(), pair.node("b").url);
  },
);

it(
  "UP-5 MR-54 mixed-version regions replicate all changes, and raise the format level together",
  HISTORY,
  async () => {
    const regions = await RegionsCluster.make(path.join(folder, "regions"), {
      nodes: { eu: 1, us: 1 },
    });
    running = regions;
    regions.programs.set("us1", released);
    await regions.startAll();
    await regions.put("eu1", "of-eu", { n: 1 });
    await regions.put("us1", "of-us", { n: 2 });
    await regions.converged();
    const early = await regions.ctl("eu1", "upgrade", "finish");
    expect([early.code, early.err]).toEqual([
      1,
      expect.stringContaining("region us runs an older"),
    ]);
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
    await regions.waitForProperties("us1", "dollar", { of: { $ref: 1 } });
    const { out } = await regions.ctl("us1", "--json", "upgrade", "status");
    expect(JSON.parse(out)).toMatchObject({ level: LEVEL_NEWEST });
    await regions.converged();
  },
);

it(
  "UP-4 MR-29 a region of the second release exchanges data at level 2; level 3 merges the schemas",
  HISTORY,
  async () => {
    const program = await buildReleased("12f5ee3");
    const regions = await RegionsCluster.make(path.join(folder, "schemas"), {
      nodes: { eu: 1, us: 1 },
    });
    running = regions;
    regions.programs.set("us1", program);
    await regions.startAll();
    const reach = (level: number) =>
      untilSucceeds(`both regions are at level ${level}`, async () => {
        const all = await Promise.all(
          ["eu1", "us1"].map((id) => regions.ctl(id, "--json", "upgrade", "status")),
        );
        return all.every(({ out }) => JSON.parse(out).level === level);
      });
    await reach(2);
    const statement = "CREATE CONSTRAINT email FOR (n:X) REQUIRE n.email IS UNIQUE";
    expect((await regions.request("eu1", "/query", "POST", { statement })).status).toBe(200);
    await regions.put("eu1", "a", { email: "x" });
    await regions.waitForProperties("us1", "a", { email: "x" });
    await regions.put("us1", "b", { email: "x" });
    await regions.waitForProperties("eu1", "b", { email: "x" });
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
  },
);

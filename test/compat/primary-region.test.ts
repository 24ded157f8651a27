import { readFileSync } from "node:fs";
import path from "node:path";
import pg from "pg";
import { expect, it, onTestFinished } from "vitest";
import { LocalCluster, loopbackAddresses } from "../../cmd/testing/launcher/index.ts";
import { testDirectory } from "../harness/access.ts";
import { httpRequest } from "../harness/http-request.ts";
import { NORNICD, spawnNode } from "../harness/nornicd.ts";
import { requires } from "../harness/prerequisites.ts";
import { buildReleased } from "../harness/released.ts";
import { unpackReleased } from "../harness/released-files.ts";
import { until } from "../harness/until.ts";
import { BOLT_AND_SQL, listenersOf } from "../harness/workloads/recorded-queries.ts";
import { repetition } from "../support/lane-sampling.ts";
import { run } from "../support/nornicctl.ts";
import { PLACEMENT } from "./mixed-cluster.ts";

const IDS = ["eu1", "us1"];
const ACTIVE_ACTIVE = { mode: "multi_region", regions: { eu: ["eu1"], us: ["us1"] } } as const;

async function newCluster(): Promise<LocalCluster> {
  const cluster = new LocalCluster({
    topology: { ...ACTIVE_ACTIVE, primaryRegion: "eu" },
    addresses: await loopbackAddresses(IDS),
    directory: testDirectory(),
    environment: () => ({ ...PLACEMENT, ...BOLT_AND_SQL }),
    process: { program: NORNICD },
    spawn: spawnNode,
  });
  onTestFinished(() => cluster.destroy());
  return cluster;
}

it("active-active data is refused with a primary region, and is left unchanged", async () => {
  const cluster = await newCluster();
  const store = path.join(
    unpackReleased("5328f304", "regions-eu1", cluster.folder("eu1")),
    "graph.db",
  );
  const before = readFileSync(store);
  await expect(cluster.launch("eu1")).rejects.toThrow("belongs to an active-active region");
  expect(readFileSync(store).equals(before)).toBe(true);
});

it("a Raft cluster of the previous release gets a primary region, keeps SQL tables, and can be downgraded", {
  ...requires("history"),
  ...repetition(),
}, async () => {
  const cluster = await newCluster();
  const released = {
    program: await buildReleased(),
    topology: { mode: "raft", voters: IDS },
  } as const;
  const ctl = async (...args: string[]): Promise<string> => {
    const { out, err } = await run([...args, "--endpoint", cluster.node("us1").url]);
    return out + err;
  };
  const untilReady = async (): Promise<void> => {
    for (const id of IDS)
      await until(`${id} has caught up`, () => cluster.isOk(id, "/counts?consistency=QUORUM"));
  };
  const sql = async (text: string): Promise<unknown> => {
    const { hostname: host, port } = new URL((await listenersOf(cluster.node("eu1"))).sqlUrl);
    const client = new pg.Client({ host, port: Number(port), user: "test" });
    await client.connect();
    await client.query("SET default_transaction_read_only = off");
    return (await client.query(text).finally(() => client.end())).rows;
  };
  await Promise.all(IDS.map((id) => cluster.launch(id, released)));
  await untilReady();
  for (const id of IDS) {
    expect((await httpRequest(`${cluster.node(id).url}/nodes/${id}`, "PUT", {})).status).toBe(201);
    await cluster.kill(id, "SIGTERM");
    await cluster.launch(id);
    await untilReady();
  }
  await expect.poll(() => ctl("region", "status")).toContain("eu and us have voters");
  expect(await ctl("member", "demote", "us1")).toContain("us1 is a learner");
  await until("eu1 leads", () => cluster.isOk("eu1", "/leader"));
  await untilReady();
  expect(await ctl("member", "promote", "us1")).toContain("only the primary region votes");
  expect(await ctl("region", "promote")).toBe("us is now the primary region\n");
  expect(await ctl("member", "list")).toMatch(/^eu1 .* learner .* eu$/m);
  await sql("CREATE TABLE t (v int PRIMARY KEY)");
  await sql("INSERT INTO t VALUES (7)");
  await cluster.stopAll("SIGTERM");

  await expect(cluster.launch("eu1", { topology: ACTIVE_ACTIVE })).rejects.toThrow(
    "belongs to a cluster with a primary region",
  );
  await Promise.all(IDS.map((id) => cluster.launch(id, released)));
  await untilReady();
  await sql("INSERT INTO t VALUES (8)");
  expect(await sql("SELECT v FROM t ORDER BY v")).toEqual([{ v: 7 }, { v: 8 }]);
  for (const id of IDS) expect(await cluster.isOk("us1", `/nodes/${id}`)).toBe(true);
});

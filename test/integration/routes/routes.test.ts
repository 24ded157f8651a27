/** The features of every front end, through every way of reaching a cluster. */

import { readFileSync } from "node:fs";
import { afterAll, beforeAll, beforeEach, describe, expect, it } from "vitest";
import type { LocalCluster } from "../../../cmd/testing/launcher/index.ts";
import { PROXY_NAMES, type RunningProxy, startProxy } from "../../harness/peers/proxies.ts";
import { requires } from "../../harness/prerequisites.ts";
import { untilWritable } from "../../harness/readiness.ts";
import { until } from "../../harness/until.ts";
import { repeated, repetition } from "../../support/lane-sampling.ts";
import { boltFeatures } from "./bolt-features.ts";
import { cliFeatures } from "./cli-features.ts";
import { httpFeatures } from "./http-features.ts";
import { everywhere, overSql, readsThrough } from "./lone-reads.ts";
import { ownWrites } from "./own-writes.ts";
import { type CurrentRoute, clientsOf, type Route, startCluster, TX } from "./route.ts";
import { sqlFeatures } from "./sql-features.ts";
import { transactionFeatures } from "./transaction-features.ts";

const IDS = ["n1", "n2", "n3"];
const PAIR = IDS.slice(0, 2);

function useCluster(...options: Parameters<typeof startCluster>) {
  const [topology, members] = options;
  let cluster: LocalCluster;
  beforeAll(async () => {
    cluster = await startCluster(...options);
  }, 120_000);
  afterAll(() => cluster?.destroy());
  /** The leader first. */
  const nodes = async () => {
    const leader = await until("a node leads", () => cluster.findLeader(members));
    return [leader, ...members.filter((id) => id !== leader)].map((id) => cluster.node(id));
  };
  const direct = async (role: string): Promise<Route> => {
    const all = await nodes();
    const [node, other] = role === "leader" ? all : all.reverse();
    const hasTables = topology.mode !== "multi_region";
    return { url: node!.url, other: other!, hasTables };
  };
  return { cluster: () => cluster, nodes, direct };
}

function features(find: () => Promise<Route>, suites: readonly ((route: CurrentRoute) => void)[]) {
  let route: Route;
  beforeEach(async () => {
    route = await find();
  });
  for (const suite of suites) suite(() => route);
}

const OVER_HTTP = [httpFeatures, transactionFeatures, cliFeatures];
const ALL = [...OVER_HTTP, boltFeatures, sqlFeatures, ownWrites];

describe("a Raft cluster", { timeout: 120_000 }, () => {
  const { cluster, nodes, direct } = useCluster({ mode: "raft", voters: IDS }, IDS);

  describe.each(repeated(["follower"], ["follower", "leader"]))("through a %s", (role) =>
    features(() => direct(role), ALL),
  );

  for (const name of repeated(PROXY_NAMES.slice(0, 1), PROXY_NAMES)) {
    describe(`through ${name}`, requires(name), () => {
      let proxy: RunningProxy;
      beforeAll(async () => {
        const urls = (await nodes()).map(({ url }) => url);
        proxy = await startProxy(name, cluster().directory, urls);
      });
      afterAll(() => proxy?.close());
      const find = async () => ({ ...(await direct("leader")), url: proxy.url });
      features(find, OVER_HTTP);
    });
  }

  // A transfer can time out on a loaded machine, so CI leaves it to the simulations.
  it("a follower passes a leadership transfer to the leader", repetition(), async () => {
    const route = await direct("follower");
    const id = IDS.find((one) => cluster().node(one).url === route.url) as string;
    await clientsOf(route).ctl(["transfer-leader", id]);
    await until(`${id} leads`, () => cluster().isOk(id, "/leader"));
  });

  it("TX-9 HT-42 a stopped member is reported, and its transactions are not guessed at", async () => {
    const [leader, , holder] = await nodes();
    const { body, headers } = await clientsOf(holder!).http("POST", TX, { statement: "RETURN 1" });
    const node = atob(headers.get("neo4j-cluster-affinity") as string);
    await cluster().kill(node);
    const { http, query, ctl } = clientsOf(leader!);
    expect((await http("GET", "/admin/transactions")).body.unavailable).toMatchObject([{ node }]);
    expect(await ctl(["transactions", "list"])).toContain(`not listed: ${node}`);
    expect((await query("SHOW TRANSACTIONS")).body.summary.notices).toMatchObject([
      { description: expect.stringContaining(`node ${node} are not listed`) },
    ]);
    const id = `${node}-transaction-1`;
    expect((await http("POST", `/admin/transactions/${id}/terminate`)).status).toBe(504);
    expect((await query(`TERMINATE TRANSACTIONS '${id}'`)).text).toContain("not terminated");
    const path = `${TX}/${body.transaction.id}`;
    expect((await http("POST", path, { statement: "RETURN 1" })).body.errors).toMatchObject([
      { code: "Neo.TransientError.General.DatabaseUnavailable" },
    ]);
    expect((await http("POST", `${path}/commit`, {})).body.outcome).toBe("unknown");
  });
});

describe("through a standby", { timeout: 120_000 }, () => {
  const { cluster, direct, nodes } = useCluster({ mode: "ha_standby", members: PAIR }, PAIR);
  describe("features", () => features(() => direct("standby"), repeated([ownWrites], ALL)));

  it("HA-51 a lone primary serves reads, and a lone standby only those at ONE", async () => {
    const [primary, standby] = await nodes();
    const idOf = (node: unknown) => PAIR.find((id) => cluster().node(id) === node) as string;
    const [primaryId, standbyId] = [idOf(primary), idOf(standby)];
    const { http, ctl } = clientsOf(primary!);
    const put = (v: string) => http("PUT", "/nodes/lone", { labels: ["Lone"], properties: { v } });
    await put("old");
    expect(await readsThrough(standby!)).toEqual(everywhere("old", 200));
    await cluster().kill(standbyId);
    await until("writes stop", async () => !(await cluster().isOk(primaryId, "/primary")));
    expect(await readsThrough(primary!)).toEqual(everywhere("old", 200));

    await ctl(["promote", "--others-stopped"]);
    await untilWritable(cluster(), primaryId);
    expect((await put("new")).status).toBe(200);
    await cluster().kill(primaryId);
    await cluster().launch(standbyId);
    const stale = cluster().node(standbyId);
    expect(await readsThrough(stale)).toEqual(everywhere("unavailable", 503));
    const atOne = `SET nornic.read_consistency = one; SELECT v FROM "Lone"`;
    expect(await overSql(stale, atOne)).toMatchObject([{}, { rows: [{ v: "old" }] }]);
    for (const [name, ...flags] of [["all.jsonl"], ["table.csv", "--table", '"Lone"']]) {
      const file = `${cluster().directory}/${name}`;
      await clientsOf(stale).ctl(["export", file, ...flags, "--consistency", "ONE"]);
      expect(readFileSync(file, "utf8")).toMatch(/\bold\b/);
    }
  });
});

describe("further deployments", repetition(), () => {
  describe("a Raft cluster under a large statement", { timeout: 300_000 }, () => {
    const { nodes } = useCluster({ mode: "raft", voters: IDS }, IDS);

    it("DR-19 small writes on every node succeed while a large statement is applied", async () => {
      const all = (await nodes()).map(clientsOf);
      let isDone = false;
      const small = all.map(async ({ http }, at) => {
        const failures = [];
        while (!isDone) {
          const { status, text } = await http("PUT", `/nodes/small-${at}`, {});
          if (status >= 300) failures.push(text);
        }
        return failures;
      });
      try {
        await all[1]!.rows("UNWIND range(1, 60000) AS i CREATE (:Large {i: i})");
        // A statement begins with a read, and the default timeout of a read does not grow.
        const read = { statement: "RETURN 1" };
        const caughtUp = await all[1]!.http("POST", "/query?consistency=LEADER&timeout=60s", read);
        expect(caughtUp.status, caughtUp.text).toBe(200);
        await all[1]!.rows("MATCH (n:Large) SET n.i = n.i + 1");
      } finally {
        isDone = true;
        await Promise.allSettled(small);
      }
      expect(await Promise.all(small)).toEqual([[], [], []]);
    });
  });

  describe("through a standby that knows its primary by address", { timeout: 120_000 }, () => {
    const { direct } = useCluster({ mode: "ha_standby", members: PAIR, isAnonymous: true }, PAIR);
    features(() => direct("standby"), [transactionFeatures, sqlFeatures]);
  });

  describe("from one standby to another", { timeout: 120_000 }, () => {
    const { direct, nodes } = useCluster({ mode: "ha_standby", members: IDS }, IDS);
    const find = async () => ({ ...(await direct("standby")), other: (await nodes())[1]! });
    features(find, [transactionFeatures, sqlFeatures]);
  });

  describe("through a follower of a region", { timeout: 120_000 }, () => {
    const regions = { eu: IDS, us: ["u1"] };
    const { direct } = useCluster({ mode: "multi_region", regions }, IDS, regions.us);
    features(() => direct("follower"), ALL);
  });
});

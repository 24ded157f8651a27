import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { httpRequest } from "../harness/http-request.js";
import { requires } from "../harness/prerequisites.js";
import { RaftCluster } from "../harness/raft-cluster.js";
import { until } from "../harness/until.js";
import { PLACEMENT, startMixed } from "./mixed-cluster.js";

const IDS = ["released", "current1", "current2"];
const TX = "/db/neo4j/query/v2/tx";

describe("a cluster with a member on 20ce6cc", requires("history"), () => {
  let cluster: RaftCluster;
  const post = (id: string, route: string, body: object = {}, headers = {}) =>
    httpRequest(cluster.node(id).url + route, "POST", body, headers);
  const query = (id: string, statement: string, headers = {}) =>
    post(id, "/query?consistency=LEADER", { statement }, headers);

  beforeAll(async () => {
    const folder = mkdtempSync(path.join(tmpdir(), "mixed-routes-"));
    // The long timeout keeps a loaded machine from changing the leader.
    cluster = await RaftCluster.make(folder, IDS, {
      ...PLACEMENT,
      NORNICDB_CLUSTER_RAFT_ELECTION_TIMEOUT: "3s",
    });
    await startMixed(cluster, "20ce6cc");
  });
  afterAll(() => cluster?.destroy());

  it("applies user changes and batches once, wherever they are retried", async () => {
    const statements = [
      "UNWIND range(1, 4) AS i CALL (i) { CREATE (:T) } IN TRANSACTIONS OF 2 ROWS",
      "CREATE USER ann SET PASSWORD 'long-password'",
    ];
    for (const [at, statement] of statements.entries()) {
      const key = { "idempotency-key": `key-${at}` };
      for (const id of IDS.slice(1)) expect((await query(id, statement, key)).status).toBe(200);
      expect((await query("released", statement, key)).status).toBeGreaterThanOrEqual(400);
    }
    expect((await query("released", "MATCH (t:T) RETURN count(t)")).body.rows).toEqual([[4]]);
    expect((await query("released", "SHOW USERS YIELD user")).body.rows).toEqual([["ann"]]);
  });

  it("forwards between upgraded members, and names the member that cannot take part", async () => {
    const begin = async (id: string) => {
      const { body, headers } = await post(id, TX, { statement: "RETURN 1" });
      const affinity = { "neo4j-cluster-affinity": headers.get("neo4j-cluster-affinity") };
      return (at: string) => post(at, `${TX}/${body.transaction.id}`, {}, affinity);
    };
    const [upgraded, released] = [await begin("current2"), await begin("released")];
    await until("current1 forwards", async () => (await upgraded("current1")).status === 202);
    await until("current1 names the holder", async () =>
      (await released("current1")).text.includes(`requests to ${cluster.node("released").url}`),
    );
    expect((await released("released")).status).toBe(202);
    const { body } = await httpRequest(`${cluster.node("current1").url}/admin/transactions`);
    expect(body).toMatchObject({
      transactions: [{ node: "current2" }],
      unavailable: [{ node: "released", reason: expect.stringContaining("older version") }],
    });
  });
});

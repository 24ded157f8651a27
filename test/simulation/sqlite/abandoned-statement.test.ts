import { describe, expect, it } from "vitest";
import { taking } from "./sim-writer.ts";
import { SqliteCluster } from "./sqlite-cluster.ts";

const SCHEMA = "CREATE TABLE t (v)";
const INSERT = "INSERT INTO t VALUES (1)";

async function isReported(cluster: SqliteCluster, node): Promise<boolean> {
  const { problems } = await cluster.run(Promise.resolve(node.replicator.health()));
  return problems.some(({ code }) => code === "statement_abandoned");
}

/** Closes a connection in the middle of a query of its transaction. */
async function abandon(cluster: SqliteCluster, node, ms: number, options = {}): Promise<void> {
  const connection = node.connect(options);
  await cluster.run(connection.begin("immediate"));
  await cluster.run(connection.execute(INSERT));
  connection.execute(taking(ms, "SELECT 1")).catch(() => {});
  await cluster.time.advance(4_000);
  for (const one of [cluster.leader, cluster.follower])
    expect(await isReported(cluster, one)).toBe(false);
  void connection.close();
}

describe.for(["raft", "ha_standby"] as const)("%s", (mode) => {
  it.for([
    ["its own", "leader", {}],
    ["a follower's", "follower", { write: { timeoutMs: 60_000 } }],
  ] as const)(
    "UW-2 a leader that runs an abandoned query of %s hands over",
    async ([, role, options]) => {
      const cluster = await SqliteCluster.start(mode, SCHEMA);
      const { leader, follower } = cluster;
      await abandon(cluster, cluster[role], 1e9, options);
      await cluster.time.advance(4_000);
      expect(await isReported(cluster, leader)).toBe(true);
      expect(cluster.leader).not.toBe(leader);
      await cluster.run(follower.execute(INSERT));
    },
  );

  it("UW-2 a follower reports an abandoned query until it ends, and never a long write that it applies", async () => {
    const cluster = await SqliteCluster.start(mode, SCHEMA);
    const { leader, follower } = cluster;
    await abandon(cluster, follower, 10_000);
    await cluster.time.advance(4_000);
    expect(await isReported(cluster, follower)).toBe(true);
    await cluster.time.advance(4_000);
    const connection = leader.connect();
    connection.execute(taking(8_000, INSERT)).catch(() => {});
    await cluster.time.advance(500);
    void connection.close();
    for (let second = 0; second < 20; second += 1) {
      await cluster.time.advance(1_000);
      for (const one of [leader, follower]) expect(await isReported(cluster, one)).toBe(false);
    }
    expect(cluster.leader).toBe(leader);
    expect(await cluster.rows("SELECT count(*) FROM t")).toEqual([[1n]]);
  });
});

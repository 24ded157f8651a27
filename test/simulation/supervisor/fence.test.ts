import { describe, expect, it } from "vitest";
import type { RaftReplicator } from "../../../pkg/replication/index.ts";
import type { SqlConnection } from "../../../pkg/sqlite/api/connection.ts";
import { taking } from "../sqlite/sim-writer.ts";
import { SqliteCluster } from "../sqlite/sqlite-cluster.ts";

const insert = (value: string) => `INSERT INTO t VALUES ('${value}')`;

async function runAll(connection: SqlConnection, ...statements: string[]): Promise<void> {
  for (const sql of statements) await connection.execute(sql);
}

describe.each(["raft", "ha_standby"] as const)("%s", (mode) => {
  async function start() {
    const cluster = await SqliteCluster.start(mode, "CREATE TABLE t (v)");
    const { leader } = cluster;
    const { term } = await cluster.run(leader.replicator.health());
    return { cluster, leader, fenced: () => leader.connect({ write: { term } }) };
  }

  it("RN-1 a deposed session neither writes, commits nor takes its successor's lock", async () => {
    const { cluster, leader, fenced } = await start();
    const open = fenced();
    await cluster.run(runAll(open, "BEGIN IMMEDIATE", insert("open")));
    await cluster.run((leader.replicator as RaftReplicator).transferLeadership());
    await cluster.time.advance(500);
    for (const [connection, sql] of [
      [open, "COMMIT"],
      [fenced(), insert("autocommit")],
      [fenced(), "BEGIN IMMEDIATE"],
    ] as const)
      await expect(cluster.run(connection.execute(sql)), sql).rejects.toMatchObject({
        code: "NOT_LEADER",
      });
    expect(await cluster.rows("SELECT v FROM t")).toEqual([]);
  });

  it("WG-8 a write that its closed session left in the queue precedes a later transaction", async () => {
    const { cluster, leader, fenced } = await start();
    const long = leader.connect().execute(taking(9_000, insert("long")));
    await cluster.time.advance(100);
    const old = fenced();
    const abandoned = old.execute(insert("old")).catch(({ code }) => code);
    await cluster.time.advance(100);
    await cluster.run(old.close());
    expect(await abandoned).toBe("COMMIT_UNKNOWN");
    await cluster.run(runAll(fenced(), "BEGIN IMMEDIATE", insert("new"), "COMMIT"));
    await cluster.run(long);
    await cluster.time.advance(500);
    expect(await cluster.rows("SELECT v FROM t")).toEqual([["long"], ["old"], ["new"]]);
  });
});

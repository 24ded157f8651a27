import { expect, it } from "vitest";
import { taking } from "./sim-writer.ts";
import { SqliteCluster } from "./sqlite-cluster.ts";

it("executes a group once, although it is larger than an apply batch", async () => {
  const cluster = await SqliteCluster.start("standalone", "CREATE TABLE t (v)");
  const startMs = cluster.time.monotonicMs();
  const insert = () => cluster.leader.execute(taking(5, "INSERT INTO t VALUES (1)"));
  await cluster.run(Promise.all(Array.from({ length: 100 }, insert)));
  expect(cluster.time.monotonicMs() - startMs).toBeLessThan(100 * 5 * 1.5);
  expect(await cluster.rows("SELECT count(*) FROM t")).toEqual([[100n]]);
});

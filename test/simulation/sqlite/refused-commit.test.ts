import { expect, it } from "vitest";
import { DriverSession } from "../../../pkg/sqlite/drivers/server/session.ts";
import { ThreadLock } from "../../../pkg/sqlite/drivers/server/thread-lock.ts";
import { SqliteCluster } from "./sqlite-cluster.ts";

const HANDLE = {
  isReadOnly: false,
  mustExist: false,
  isBlocking: true,
  hasForeignKeys: true,
  busyMs: 5_000,
};

it("a driver reports a refused COMMIT as a lost transaction, and does not repeat it", async () => {
  const cluster = await SqliteCluster.start("raft", "CREATE TABLE t (n)");
  const { follower } = cluster;
  const { connectionDeps } = follower;
  const session = new DriverSession(connectionDeps, new ThreadLock(connectionDeps), HANDLE);
  const execute = (sql: string) => cluster.run(session.execute(sql, []));
  await execute("BEGIN");
  await execute("INSERT INTO t VALUES (1)");
  const others = cluster.members.filter((member) => member !== follower);
  for (const member of others) member.kill();
  await cluster.time.advance(500);
  const { failure, state } = await execute("COMMIT");
  expect(JSON.stringify(failure)).toMatch(/SQLITE_ABORT_ROLLBACK.*no majority/);
  expect(state.transaction).toBe("none");

  await cluster.run(Promise.all(others.map((member) => member.start())));
  await execute("INSERT INTO t VALUES (2)");
  expect(await cluster.rows("SELECT n FROM t")).toEqual([[2n]]);
});

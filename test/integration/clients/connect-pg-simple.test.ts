import { promisify } from "node:util";
import connectPgSimple from "connect-pg-simple";
import session, { type SessionData } from "express-session";
import pg from "pg";
import { expect, it, onTestFinished } from "vitest";
import { replicated, startDatabase } from "../../harness/sql-database.ts";

const Store = connectPgSimple(session);

const expiringIn = (ms: number) =>
  ({
    cookie: { originalMaxAge: ms, expires: new Date(Date.now() + ms) },
    user: "ada",
  }) as SessionData;

it("connect-pg-simple creates its table, and stores, renews and prunes sessions", async () => {
  const database = await startDatabase();
  const pools = [database.url, database.followerUrl].map(
    (connectionString) => new pg.Pool({ connectionString }),
  );
  onTestFinished(async () => {
    await Promise.all(pools.map((pool) => pool.end()));
    await database.close();
  });
  const [pool, followerPool] = pools as [pg.Pool, pg.Pool];
  const store = new Store({ pool, createTableIfMissing: true, pruneSessionInterval: false });
  const follower = new Store({ pool: followerPool, pruneSessionInterval: false });
  const [get, set] = [promisify(store.get.bind(store)), promisify(store.set.bind(store))];

  await set("live", expiringIn(3_600_000));
  await set("live", { ...expiringIn(3_600_000), user: "bob" } as SessionData);
  await set("expired", expiringIn(-3_600_000));
  await set("renewed", expiringIn(-3_600_000));
  await new Promise((resolve) =>
    store.touch("renewed", expiringIn(3_600_000), () => resolve(null)),
  );
  expect(await get("expired")).toBeUndefined();
  expect(await get("live")).toMatchObject({ user: "bob" });
  const onFollower = () => promisify(follower.get.bind(follower))("renewed").catch(() => undefined);
  expect(await replicated(onFollower)).toMatchObject({ user: "ada" });

  await promisify(store.destroy.bind(store))("live");
  expect(await new Promise((resolve) => store.pruneSessions(resolve))).toBeFalsy();
  expect((await pool.query("SELECT sid FROM session")).rows).toEqual([{ sid: "renewed" }]);
});

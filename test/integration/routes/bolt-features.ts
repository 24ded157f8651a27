import neo4j from "neo4j-driver";
import { expect, it, onTestFinished } from "vitest";
import { runCypher } from "../../harness/query-clients.ts";
import { boltDriver } from "../../harness/users.ts";
import { type CurrentRoute, clientsOf, openElsewhere, ROOT_USER, unique } from "./route.ts";

export function boltFeatures(route: CurrentRoute): void {
  const connect = async (node: { readonly url: string } = route()) => {
    const driver = await boltDriver(node, ...ROOT_USER);
    const session = driver.session({ fetchSize: 7 });
    onTestFinished(() => session.close());
    return { driver, session };
  };

  it("Bolt: commit, rollback, paged results and bookmarks", async () => {
    const { session } = await connect();
    const label = unique("B");
    const create = `UNWIND range(1, 20) AS i CREATE (:${label} {i: i}) RETURN i`;
    await session.executeWrite((transaction) => transaction.run(create));
    const discarded = await session.beginTransaction();
    await discarded.run(create);
    await discarded.rollback();
    const reader = (await connect(route().other)).driver.session({
      bookmarks: session.lastBookmarks(),
      fetchSize: 7,
    });
    expect((await reader.run(`MATCH (n:${label}) RETURN n`)).records).toHaveLength(20);
    await reader.close();
  });

  it("Bolt: a load in managed transactions arrives on another node", async () => {
    const { session } = await connect();
    const label = unique("B");
    const rows = Array.from({ length: 300 }, (_, k) => ({ k, v: [null, "é", k, [true]][k % 4] }));
    for (const clauses of [
      `CREATE (:${label} {k: r.k, v: r.v})`,
      `MATCH (a:${label} {k: r.k}) CREATE (a)-[:R {v: r.v}]->(a)`,
    ])
      await session.executeWrite((transaction) =>
        transaction.run(`UNWIND $rows AS r ${clauses}`, { rows }),
      );
    const { driver } = await connect(route().other);
    const reader = driver.session({ bookmarks: session.lastBookmarks() });
    onTestFinished(() => reader.close());
    const { records } = await reader.run(
      `MATCH (a:${label})-[r]->(a) RETURN a.k, a.v, r.v ORDER BY a.k`,
    );
    expect(records.map((record) => [...record.values()])).toEqual(
      rows.map(({ k, v }) => [k, v, v]),
    );
  });

  it("Bolt: a routing driver writes and reads", async () => {
    const { host } = new URL((await clientsOf(route()).http("GET", "/")).body.bolt_direct);
    const driver = neo4j.driver(`neo4j://${host}`, neo4j.auth.basic(...ROOT_USER));
    onTestFinished(() => driver.close());
    const label = unique("B");
    await driver.executeQuery(`CREATE (:${label})`);
    const read = await driver.executeQuery(`MATCH (n:${label}) RETURN n`, {}, { routing: "READ" });
    expect(read.records).toHaveLength(1);
  });

  it("Bolt: writes, batches, schema and user commands run once per request id", async () => {
    const sessions = [(await connect()).session, (await connect(route().other)).session];
    const label = unique("B");
    for (const statement of [
      `CREATE (:${label} {i: 0})`,
      `UNWIND range(1, 30) AS i CALL (i) { CREATE (:${label} {i: i}) } IN TRANSACTIONS OF 10 ROWS`,
      `CREATE INDEX FOR (n:${label}) ON (n.i)`,
      `CREATE USER ${label} SET PASSWORD 'long-password'`,
      `DROP USER ${label}`,
    ]) {
      const metadata = { requestId: unique("key") };
      for (const session of sessions) await session.run(statement, {}, { metadata });
    }
    expect(await clientsOf(route()).rows(`MATCH (n:${label}) RETURN count(n)`)).toEqual([[31]]);
  });

  it("Bolt: APOC writes in a transaction, and in batches once per request id", async () => {
    const { session } = await connect();
    const label = unique("B");
    const create = "CALL apoc.create.node([$label], {i: i}) YIELD node RETURN node";
    const values = { label, create };
    await session.executeWrite((transaction) =>
      transaction.run("CALL apoc.do.when(true, $create, '', {label: $label, i: 0})", values),
    );
    const iterate = `CALL apoc.periodic.iterate('UNWIND range(1, 30) AS i RETURN i', $create,
      {batchSize: 10, params: {label: $label}})`;
    const metadata = { requestId: unique("key") };
    for (const one of [session, (await connect(route().other)).session])
      await one.run(iterate, values, { metadata });
    expect(await clientsOf(route()).rows(`MATCH (n:${label}) RETURN count(n)`)).toEqual([[31]]);
  });

  it("TX-9 Bolt: lists and terminates a transaction of another node", async () => {
    const { driver } = await connect();
    const { id } = await openElsewhere(route(), `CREATE (:${unique("B")})`);
    const show = () => runCypher(driver, "SHOW TRANSACTIONS $id YIELD transactionId", { id });
    expect(await show()).toEqual([[id]]);
    const terminated = await runCypher(driver, "TERMINATE TRANSACTIONS $id", { id });
    expect(terminated).toEqual([[id, "root", "Transaction terminated."]]);
    await expect.poll(show, { timeout: 30_000 }).toEqual([]);
  });
}

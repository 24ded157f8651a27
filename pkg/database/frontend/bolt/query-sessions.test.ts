import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import neo4j, { type Driver } from "neo4j-driver";
import { afterEach, describe, expect, it } from "vitest";
import { openQueryFixture } from "../../../../test/support/query-fixture.ts";
import { toBookmark } from "../../../replication/bookmark.ts";
import { silentLogger } from "../../../runtime/index.ts";
import { systemClock, systemTimers } from "../../../runtime/node/index.ts";
import { Authenticator, parseTokens } from "../../service/index.ts";
import { BoltServer, type QueryRunner, QuerySessions } from "./index.ts";

const opened: (() => Promise<unknown>)[] = [];
afterEach(async () => {
  for (const close of opened.splice(0).reverse()) await close();
});

const TOKENS = "write ada writing-0123456789\nread ben reading-0123456789";

async function serve() {
  const fixture = await openQueryFixture();
  opened.push(() => fixture.close());
  const { queries } = fixture;
  const routes = () => ({ writer: null, readers: [], ttlSeconds: 10 });
  const port = await listen(new QuerySessions({ bookmark: toBookmark, queries, routes }));
  return { fixture, port, connect: (token?: string) => connectTo(port, token) };
}

async function listen(runner: QueryRunner): Promise<number> {
  const server = new BoltServer({
    runner,
    authenticator: new Authenticator(parseTokens(TOKENS), systemClock),
    address: { host: "127.0.0.1", port: 0 },
    clock: systemClock,
    timers: systemTimers,
    logger: silentLogger,
  });
  const { port } = await server.listen();
  opened.push(() => server.close());
  return port;
}

function connectTo(port: number, token = "writing-0123456789"): Driver {
  const driver = neo4j.driver(`neo4j://127.0.0.1:${port}`, neo4j.auth.bearer(token), {
    disableLosslessIntegers: true,
    maxTransactionRetryTime: 10_000,
  });
  opened.push(() => driver.close());
  return driver;
}

/** A proxy that can drop one response with its connection, or close all connections. */
async function droppingProxy(port: number) {
  const sockets = new Set<Socket>();
  const proxy = createServer((client) => {
    const server = connect(port, "127.0.0.1");
    for (const socket of [client, server]) {
      sockets.add(socket);
      socket.on("error", () => {});
      socket.on("close", () => {
        client.destroy();
        server.destroy();
      });
    }
    client.pipe(server);
    server.on("data", (bytes) => {
      if (!cut.next) client.write(bytes);
      else client.destroy();
      cut.next = false;
    });
  });
  await new Promise<void>((resolve) => proxy.listen(0, "127.0.0.1", () => resolve()));
  opened.push(() => new Promise((resolve) => proxy.close(resolve)));
  const cut = {
    port: (proxy.address() as AddressInfo).port,
    next: false,
    all: () => {
      for (const socket of sockets) socket.destroy();
    },
  };
  return cut;
}

describe("Bolt over real transactions", () => {
  it("commits, rolls back, and reads at a bookmark", async () => {
    const { fixture, connect } = await serve();
    const driver = connect();
    const { records, summary } = await driver.executeQuery(
      "CREATE (n:Person {name: $name}) RETURN n, date('1815-12-10') AS born",
      { name: "Ada" },
    );
    expect(String(records[0]?.get("born"))).toBe("1815-12-10");
    expect(summary.counters.updates().nodesCreated).toBe(1);
    const session = driver.session();
    const tx = session.beginTransaction();
    await tx.run("MATCH (n:Person) SET n.name = 'Grace'");
    await tx.rollback();
    const alone = await session.run("MATCH (n:Person) SET n.seen = 1 RETURN n.name AS name");
    expect(alone.records.map((row) => row.get("name"))).toEqual(["Ada"]);
    expect(session.lastBookmarks()[0]).toMatch(/^nb1:/);
    expect(fixture.entries).toHaveLength(2);
    const plan = (await session.run("EXPLAIN MATCH (n:Person) RETURN n")).summary.plan;
    expect(plan).toMatchObject({
      operatorType: expect.stringMatching(/^ProduceResults/),
      identifiers: ["n"],
      children: [{ operatorType: expect.stringMatching(/^NodeByLabelScan/), identifiers: ["n"] }],
    });
  });

  it("metadata selects SERIALIZABLE, and is listed with the user and the connection", async () => {
    const driver = (await serve()).connect();
    const metadata = { serializable: true };
    const tx = driver.session().beginTransaction({ metadata });
    await tx.run("MATCH (n:Doctor) RETURN count(n)");
    await tx.run("CREATE (:Doctor)");
    const { records } = await driver.executeQuery("SHOW TRANSACTIONS YIELD *");
    expect(records[0]?.toObject()).toMatchObject({
      protocol: "bolt",
      username: "ada",
      metaData: metadata,
      clientAddress: expect.stringContaining("127.0.0.1"),
      connectionId: expect.stringMatching(/./),
    });
    await driver.executeQuery("CREATE (:Doctor)");
    await expect(tx.commit()).rejects.toMatchObject({ retryable: true });
    const invalid = driver.session().run("RETURN 1", {}, { metadata: { serializable: "yes" } });
    await expect(invalid).rejects.toThrow("must be true or false");
  });

  it("concurrent increments add up despite write conflicts", async () => {
    const { fixture, connect } = await serve();
    const driver = connect();
    await driver.executeQuery("CREATE (:Counter {n: 0})");
    let refusals = 0;
    fixture.refuseIf(() => {
      refusals += 1;
      return refusals % 3 === 0;
    });
    const work = Array.from({ length: 20 }, async () => {
      await driver.executeQuery("MATCH (c:Counter) SET c.n = c.n + 1");
    });
    await Promise.all(work);
    const { records } = await driver.executeQuery("MATCH (c:Counter) RETURN c.n AS n");
    expect(records[0]?.get("n")).toBe(20);
  });

  it("a conflict that reaches the driver leaves its connection usable (FC-148)", async () => {
    const { fixture, connect } = await serve();
    const session = connect().session();
    await session.run("CREATE (:Job {owner: 'nobody'})");
    const tx = session.beginTransaction();
    await tx.run("MATCH (j:Job) RETURN j.owner");
    await tx.run("MATCH (j:Job) SET j.seen = true");
    const [created] = fixture.entries.flat() as { readonly id: string }[];
    const id = created?.id ?? "";
    await fixture.write([{ op: "patch_node", id, properties: { owner: "ada" } }]);
    await expect(tx.commit()).rejects.toMatchObject({ retryable: true });
    const { records } = await session.run("MATCH (j:Job) RETURN j.owner AS o, j.seen AS s");
    expect(records[0]?.toObject()).toEqual({ o: "ada", s: null });
  });

  it("a write conflict on a former leader redirects the driver to the new leader", async () => {
    const fixture = await openQueryFixture();
    opened.push(() => fixture.close());
    let leader = "a";
    const addresses = new Map<string, string>();
    const reached = new Set<string>();
    for (const id of ["a", "b"]) {
      const sessions = new QuerySessions({
        bookmark: toBookmark,
        queries: fixture.queries,
        routes: () => ({
          writer: addresses.get(leader) ?? null,
          writesHere: id === leader,
          readers: [...addresses.values()],
          ttlSeconds: 300,
        }),
      });
      const port = await listen({
        openSession: (client) => {
          const session = sessions.openSession(client);
          const begin = session.begin.bind(session);
          session.begin = (options) => {
            if (options.mode === "write") reached.add(id);
            return begin(options);
          };
          return session;
        },
        routes: () => sessions.routes(),
      });
      addresses.set(id, `127.0.0.1:${port}`);
    }
    const driver = connectTo(Number(addresses.get("a")?.split(":")[1]));
    // Without a database name, a driver fetches the routing table before each session.
    const named = { database: "neo4j" };
    await driver.executeQuery("CREATE (:Counter {n: 0})", {}, named);
    expect([...reached]).toEqual(["a"]);
    leader = "b";
    fixture.refuseIf(() => !reached.has("b"));
    await driver.executeQuery("MATCH (c:Counter) SET c.n = c.n + 1", {}, named);
    const { records } = await driver.executeQuery("MATCH (c:Counter) RETURN c.n AS n");
    expect(records[0]?.get("n")).toBe(1);
  });

  it("BO-26 a commit whose response is lost is applied once under its request id (FC-147)", async () => {
    const { fixture, port } = await serve();
    const cut = await droppingProxy(port);
    const session = connectTo(cut.port).session();
    let tries = 0;
    await session.executeWrite(
      async (tx) => {
        tries += 1;
        await tx.run("CREATE (:Order)");
        cut.next = tries === 1;
      },
      { metadata: { requestId: "order-1" } },
    );
    const { records } = await session.run("MATCH (o:Order) RETURN count(o) AS n");
    expect([tries, records[0]?.get("n")]).toEqual([2, 1]);
    expect(fixture.entries.length).toBeGreaterThan(0);
  });

  it("BO-26 a commit with an unknown outcome is applied once under its request id", async () => {
    const { fixture, connect } = await serve();
    const session = connect().session();
    const create = { text: "CREATE (o:Order) RETURN 1 AS one" };
    fixture.dropNextResponse();
    await expect(session.executeWrite((tx) => tx.run(create))).rejects.toMatchObject({
      code: "Neo.DatabaseError.Transaction.TransactionCommitFailed",
    });
    fixture.dropNextResponse();
    const metadata = { requestId: "order-2" };
    const { records } = await session.executeWrite((tx) => tx.run(create), { metadata });
    expect(records[0]?.get("one")).toBe(1);
    const all = await session.run("MATCH (o:Order) RETURN count(o) AS n");
    expect(all.records[0]?.get("n")).toBe(2);
  });

  it("BO-27 a client that disconnects in a transaction leaves neither writes nor locks (FC-150)", async () => {
    const { port } = await serve();
    const cut = await droppingProxy(port);
    const other = connectTo(port).session();
    await other.run("CREATE (:Job {n: 0})");
    const tx = connectTo(cut.port).session().beginTransaction();
    await tx.run("MATCH (j:Job) SET j.n = 1");
    cut.all();
    const { records } = await other.run("MATCH (j:Job) SET j.n = j.n + 10 RETURN j.n AS n");
    expect(records[0]?.get("n")).toBe(10);
    await expect(tx.commit()).rejects.toThrow();
  });

  it("BO-24 refuses writes from the read role", async () => {
    const { connect } = await serve();
    const session = connect("reading-0123456789").session();
    await expect(session.run("CREATE (n)")).rejects.toMatchObject({
      code: "Neo.ClientError.Statement.AccessMode",
    });
    expect((await session.run("RETURN 1 AS a")).records[0]?.get("a")).toBe(1);
  });

  it("a transaction fails with a timeout error at its timeout", async () => {
    const { connect } = await serve();
    const session = connect().session();
    const endless =
      "UNWIND range(1, 1000000) AS i UNWIND range(1, 1000000) AS j WITH i WHERE i < 0 RETURN i";
    await expect(session.run(endless, {}, { timeout: 50 })).rejects.toMatchObject({
      code: "Neo.ClientError.Transaction.TransactionTimedOutClientConfiguration",
    });
    expect((await session.run("RETURN 1 AS a")).records[0]?.get("a")).toBe(1);
  });
});

/** Queries sent by `@neo4j/graphql`, its OGM and its introspector. */
describe("queries of object mappers", () => {
  const rowsOf = async (driver: Driver, query: string, parameters = {}) =>
    (await driver.executeQuery(query, parameters)).records.map((record) => record.toObject());

  it("answers the server version query in a read transaction", async () => {
    const { connect } = await serve();
    const session = connect().session({ defaultAccessMode: neo4j.session.READ });
    const { records } = await session.executeRead((tx) =>
      tx.run(
        "CYPHER 5\nCALL dbms.components() YIELD versions, edition UNWIND versions AS version RETURN version, edition",
      ),
    );
    expect(records[0]?.get("version")).toMatch(/^5\./);
  });

  it("lists indexes and constraints, and creates missing ones", async () => {
    const { connect } = await serve();
    const driver = connect();
    const create = "CREATE CONSTRAINT Genre_name FOR (n:Genre) REQUIRE n.name IS UNIQUE";
    const { summary } = await driver.executeQuery(create);
    expect(summary.counters.updates().constraintsAdded).toBe(1);
    await expect(driver.executeQuery(create)).rejects.toMatchObject({
      code: "Neo.ClientError.Schema.EquivalentSchemaRuleAlreadyExists",
    });
    const indexes = `SHOW INDEXES YIELD name AS name, type AS type, entityType AS entityType,
      labelsOrTypes AS labelsOrTypes, properties AS properties, options AS options`;
    expect(await rowsOf(driver, indexes)).toMatchObject([
      { name: "Genre_name", options: { indexProvider: "range-1.0" } },
    ]);
    const text = "SHOW CONSTRAINTS YIELD createStatement AS text";
    const [constraint] = await rowsOf(driver, text);
    await driver.executeQuery("DROP CONSTRAINT Genre_name");
    await driver.executeQuery(constraint?.text);
    expect(await rowsOf(driver, text)).toEqual([constraint]);
  });

  it("converts datetime formats and reports property types", async () => {
    const { connect } = await serve();
    const driver = connect();
    await driver.executeQuery(
      "CREATE (:Event {at: datetime('2026-05-01T10:00+02:00[Europe/Paris]'), wake: localtime('07:00')})",
    );
    const show = `MATCH (this:Event)
      RETURN this { .wake, at: apoc.date.convertFormat(toString(this.at), 'iso_zoned_date_time', 'iso_offset_date_time') } AS this`;
    const [row] = await rowsOf(driver, show);
    expect(row?.this.at).toBe("2026-05-01T10:00:00+02:00");
    const types = `CALL db.schema.nodeTypeProperties() YIELD propertyName, propertyTypes
      RETURN propertyName AS name, propertyTypes AS types ORDER BY name`;
    expect(await rowsOf(driver, types)).toEqual([
      { name: "at", types: ["DateTime"] },
      { name: "wake", types: ["LocalTime"] },
    ]);
  });

  it("supports graph builders that merge with dynamic labels and read the schema", async () => {
    const { connect } = await serve();
    const driver = connect();
    const nodes = `UNWIND $data AS row
      CALL apoc.merge.node([row.type], {id: row.id}, row.properties, {}) YIELD node
      RETURN distinct 'done' AS result`;
    const data = [
      { id: "Ada", type: "Person", properties: { born: neo4j.int(1815) } },
      { id: "Engine", type: "Analytical `Engine`", properties: {} },
      { id: "Ada", type: "Person", properties: { born: neo4j.int(0) } },
    ];
    const { summary } = await driver.executeQuery(nodes, { data });
    expect(summary.counters.updates()).toMatchObject({ nodesCreated: 2, propertiesSet: 3 });
    const edges = `UNWIND $data AS row
      CALL apoc.merge.node([row.source_label], {id: row.source}, {}, {}) YIELD node as source
      CALL apoc.merge.node([row.target_label], {id: row.target}, {}, {}) YIELD node as target
      CALL apoc.merge.relationship(source, row.type, {}, row.properties, target) YIELD rel
      RETURN distinct 'done'`;
    const [ada, engine] = data;
    const edge = { source: ada?.id, source_label: ada?.type, target: engine?.id };
    const properties = { at: new neo4j.types.LocalDateTime(1843, 1, 1, 0, 0, 0, 0) };
    const row = { ...edge, target_label: engine?.type, type: "PROGRAMS", properties };
    await driver.executeQuery(edges, { data: [row, row] });
    const grow = `MATCH (n:Person) CALL apoc.merge.node(['Person'], {id: n.id + '!'}) YIELD node
      CALL apoc.create.addLabels(node, ['Copy']) YIELD node AS copy RETURN copy.id AS id`;
    expect(await rowsOf(driver, grow)).toEqual([{ id: "Ada!" }]);
    const schema = `CALL apoc.meta.data() YIELD label, other, elementType, type, property
      WHERE label <> 'Copy' RETURN elementType, label, property, type, other ORDER BY label, property`;
    expect((await rowsOf(driver, schema)).map((one) => Object.values(one))).toEqual([
      ["node", "Analytical `Engine`", "id", "STRING", []],
      ["relationship", "PROGRAMS", "Person", "RELATIONSHIP", ["Analytical `Engine`"]],
      ["relationship", "PROGRAMS", "at", "LOCAL_DATE_TIME", []],
      ["node", "Person", "PROGRAMS", "RELATIONSHIP", ["Analytical `Engine`"]],
      ["node", "Person", "born", "INTEGER", []],
      ["node", "Person", "id", "STRING", []],
    ]);
  });

  it("a failed APOC validation has the message that mappers match on", async () => {
    const { connect } = await serve();
    const driver = connect();
    await driver.executeQuery("CREATE (:Post {author: 'ada', likes: 1})");
    const read = `MATCH (this:Post) WHERE apoc.util.validatePredicate(
      NOT ($user IS NOT NULL AND this.author = $user), "@neo4j/graphql/FORBIDDEN", [0])
      RETURN this.likes AS likes`;
    expect(await rowsOf(driver, read, { user: "ada" })).toEqual([{ likes: 1 }]);
    await expect(rowsOf(driver, read, { user: "ben" })).rejects.toMatchObject({
      code: "Neo.ClientError.Procedure.ProcedureCallFailed",
      message: expect.stringContaining(
        "Caused by: java.lang.RuntimeException: @neo4j/graphql/FORBIDDEN",
      ),
    });
    const add = `MATCH (this:Post) WITH this CALL (*) {
        CALL apoc.util.validate(this.likes + $n > 10, 'Overflow: %s is larger than %s', ['add', 10])
        SET this.likes = this.likes + $n
      } RETURN this.likes AS likes`;
    expect(await rowsOf(driver, add, { n: 2 })).toEqual([{ likes: 3 }]);
    await expect(rowsOf(driver, add, { n: 9 })).rejects.toThrow("Overflow: add is larger than 10");
    expect(await rowsOf(driver, read, { user: "ada" })).toEqual([{ likes: 3 }]);
  });
});

it("notifications report likely mistakes in a query", async () => {
  const { connect } = await serve();
  const driver = connect();
  await driver.executeQuery("CREATE (:Person)");
  const sequence = async (query: string, config = {}) => {
    const session = driver.session(config);
    const { notifications } = (await session.run(query)).summary;
    return notifications.map(
      ({ code, position }) => `${code.split(".").at(-1)} ${Object(position).offset}`,
    );
  };
  const query = "MATCH (a:Person), (b:Persn) RETURN a, b";
  expect(await sequence(query)).toEqual(["UnknownLabelWarning 21", "CartesianProduct 0"]);
  const only = { notificationFilter: { minimumSeverityLevel: "WARNING" } };
  expect(await sequence(query, only)).toEqual(["UnknownLabelWarning 21"]);
  const others = { notificationFilter: { disabledCategories: ["UNRECOGNIZED"] } };
  expect(await sequence(query, others)).toEqual(["CartesianProduct 0"]);
  expect(await sequence("MATCH (a:Person) MATCH (a)-->(b), (c)<--(b) RETURN a, c")).toEqual([]);
  await driver.executeQuery("CREATE (:Persn)");
  expect(await sequence(query)).toEqual(["CartesianProduct 0"]);
});

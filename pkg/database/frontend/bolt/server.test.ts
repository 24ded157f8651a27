import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { connect as connectSocket, createServer, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import neo4j, { type Driver, type Session } from "neo4j-driver";
import { generate } from "selfsigned";
import { afterEach, describe, expect, it } from "vitest";
import { WebSocket } from "ws";
import { MemoryRunner } from "../../../../test/support/bolt/memory-runner.ts";
import { silentLogger } from "../../../runtime/index.ts";
import { systemClock, systemTimers } from "../../../runtime/node/index.ts";
import { Authenticator, parsePasswordPolicy, ReplicationError } from "../../service/index.ts";
import { BoltServer, type BoltServerDeps } from "./index.ts";

const opened: (() => Promise<unknown>)[] = [];
afterEach(async () => {
  for (const close of opened.splice(0).reverse()) await close();
});

type More = Partial<BoltServerDeps> & { readonly policy?: string };

async function serve({ policy = "none", ...more }: More = {}) {
  const runner = new MemoryRunner();
  const server = new BoltServer({
    runner,
    authenticator: new Authenticator(parsePasswordPolicy(policy), systemClock),
    address: { host: "127.0.0.1", port: 0 },
    clock: systemClock,
    timers: systemTimers,
    logger: silentLogger,
    ...more,
  });
  const { port } = await server.listen();
  opened.push(() => server.close());
  return { runner, server, port };
}

interface DriverOptions {
  readonly scheme?: string;
  readonly password?: string;
  readonly fetchSize?: number;
}

function driverFor(port: number, options: DriverOptions = {}): Driver {
  const { scheme = "bolt", password = "secret", fetchSize = 1000 } = options;
  const driver = neo4j.driver(`${scheme}://127.0.0.1:${port}`, neo4j.auth.basic("ada", password), {
    disableLosslessIntegers: true,
    maxTransactionRetryTime: 5000,
    fetchSize,
  });
  opened.push(() => driver.close());
  return driver;
}

const one = async (session: Session, text: string, parameters = {}) =>
  (await session.run(text, parameters)).records[0]?.get(0);

/** A proxy that rewrites the driver's handshake to propose a single version. */
async function offering(port: number, major: number, minor: number): Promise<number> {
  const proxy = createServer((client: Socket) => {
    const server = connectSocket(port, "127.0.0.1");
    client.once("data", (greeting) => {
      const offer = Buffer.alloc(20);
      (greeting as Buffer).copy(offer, 0, 0, 4);
      offer.set([0, 0, minor, major], 4);
      server.write(offer);
      client.pipe(server);
      server.pipe(client);
    });
    for (const socket of [client, server]) socket.on("error", () => {});
  });
  await new Promise<void>((resolve) => proxy.listen(0, "127.0.0.1", () => resolve()));
  opened.push(() => new Promise((resolve) => proxy.close(resolve)));
  return (proxy.address() as { port: number }).port;
}

describe("the official driver", () => {
  it("runs explicit and autocommit transactions, with counters and bookmarks", async () => {
    const { port, runner } = await serve();
    const session = driverFor(port).session();
    const created = await session.run("CREATE (a:Person {name: $name})-[:KNOWS]->(b) RETURN a", {
      name: "Ada",
    });
    expect(created.records[0]?.get("a").properties).toEqual({ name: "Ada" });
    const counted = { nodesCreated: 2, relationshipsCreated: 1 };
    expect(created.summary.counters.updates()).toMatchObject(counted);
    const { bookmark } = runner;
    expect(session.lastBookmarks()).toEqual([bookmark]);
    const options = { metadata: { requestId: "r1" }, timeout: 1234 };
    const found = await session.executeRead(
      (tx) => tx.run("MATCH p = (b)<-[:KNOWS]-(:Person) RETURN p"),
      options,
    );
    const [segment] = found.records[0]?.get("p").segments ?? [];
    expect([segment.start.labels, segment.end.labels]).toEqual([[], ["Person"]]);
    expect(segment.relationship.startNodeElementId).toBe(segment.end.elementId);
    expect(runner.transactions.at(-1)).toMatchObject({ mode: "read", timeoutMs: 1234 });
    expect(runner.transactions.at(-1)?.bookmarks).toEqual([bookmark]);
    expect(runner.transactions.at(-1)?.metadata.get("requestId")).toBe("r1");
  });

  it.each([
    [5, 8],
    [5, 7],
    [5, 6],
    [5, 4],
    [5, 3],
    [5, 2],
    [5, 1],
    [5, 0],
    [4, 4],
  ])("speaks Bolt %i.%i", async (major, minor) => {
    const { port, runner } = await serve({ policy: "ada:secret" });
    const driver = driverFor(await offering(port, major, minor));
    const info = await driver.getServerInfo();
    expect(String(info.protocolVersion)).toContain(`${major}.${minor}`);
    const session = driver.session();
    const values = [
      new neo4j.types.DateTime(2020, 7, 1, 12, 0, 0, 5, undefined, "Europe/Stockholm"),
      new neo4j.types.DateTime(2020, 7, 1, 12, 0, 0, 5, 3600),
      new neo4j.types.Duration(1, 2, 3, 4),
      new neo4j.types.Point(4326, 1.5, 2.5),
      1.5,
    ];
    const back = await one(session, "RETURN $values", { values });
    expect(back.map(String)).toEqual([
      "2020-07-01T12:00:00.000000005+02:00[Europe/Stockholm]",
      ...values.slice(1).map(String),
    ]);
    const node = await one(session, "CREATE (n:L {a: 1}) RETURN n");
    expect([node.labels, node.properties, node.identity]).toEqual([["L"], { a: 1 }, 0]);
    await expect(session.run("RETRUN 1")).rejects.toMatchObject({
      code: "Neo.ClientError.Statement.SyntaxError",
      gqlStatus: major === 5 && minor >= 7 ? "42001" : "50N42",
    });
    expect(await one(session, "RETURN 2")).toBe(2);
    expect(runner.clients[0]?.principal.name).toBe("ada");
  });

  it("fetches results in batches, with several open in one transaction", async () => {
    const { port } = await serve();
    const session = driverFor(port, { fetchSize: 7 }).session();
    const tx = await session.beginTransaction();
    const [a, b] = [1, 2].map((by) => tx.run("UNWIND range(1, 100) AS i RETURN i * $by", { by }));
    const [second, first] = [await b, await a];
    expect(first?.records.map((row) => row.get(0)).at(-1)).toBe(100);
    expect(second?.records.map((row) => row.get(0)).at(-1)).toBe(200);
    await tx.commit();
    const large = "x".repeat(200_000);
    expect(await one(session, "RETURN $large", { large })).toBe(large);
  });

  it("uses the routing table, in which a standalone node has every role", async () => {
    const { port, runner } = await serve();
    const session = driverFor(port, { scheme: "neo4j" }).session();
    expect(await session.executeWrite((tx) => one(tx as never, "CREATE (n) RETURN 1"))).toBe(1);
    const other = await serve();
    const address = (at: number) => `127.0.0.1:${at}`;
    runner.table = {
      writer: address(other.port),
      readers: [address(port), address(other.port)],
      ttlSeconds: 10,
    };
    const routed = driverFor(port, { scheme: "neo4j" }).session();
    await routed.executeWrite((tx) => tx.run("CREATE (n)"));
    expect(other.runner.graph.source.countNodes()).toBe(1);
  });
});

describe("transports", () => {
  const certificate = async () => {
    const { cert, private: key } = await generate([{ name: "commonName", value: "127.0.0.1" }], {
      keyType: "ec",
    });
    return { cert, key };
  };

  it("one port speaks TCP, TLS and WebSocket", async () => {
    const { port } = await serve({ tls: await certificate(), tlsLevel: "optional" });
    for (const scheme of ["bolt", "bolt+ssc", "neo4j+ssc"])
      expect(await one(driverFor(port, { scheme }).session(), "RETURN 1")).toBe(1);
    const page = await fetch(`http://127.0.0.1:${port}/`);
    expect([page.status, await page.text()]).toEqual([426, expect.stringContaining("Bolt")]);
  });

  it("refuses a plaintext client before authentication if TLS is required", async () => {
    const lines: string[] = [];
    const logger = { ...silentLogger, log: (_level: string, event: string) => lines.push(event) };
    const { port, server } = await serve({ tls: await certificate(), logger });
    await expect(driverFor(port).verifyConnectivity()).rejects.toThrow();
    await expect(fetch(`http://127.0.0.1:${port}/`)).rejects.toThrow();
    expect(lines).toEqual(["bolt_plain_refused", "bolt_plain_refused"]);
    const session = driverFor(port, { scheme: "bolt+ssc" }).session();
    expect(await one(session, "RETURN 1")).toBe(1);
    const renewed = await certificate();
    server.reloadTls(renewed);
    expect(await one(session, "RETURN 2"), "the open connection goes on").toBe(2);
    const raw = connectSocket(port, "127.0.0.1");
    const socket = connectTls({ socket: raw, rejectUnauthorized: false }).on("error", () => {});
    await once(socket, "secureConnect");
    const shown = socket.getPeerX509Certificate()?.fingerprint256;
    expect(shown).toBe(new X509Certificate(renewed.cert).fingerprint256);
    raw.resetAndDestroy();
    expect(await one(session, "RETURN 3"), "a connection that broke harms no other").toBe(3);
  });

  it("the browser driver connects over WebSocket", async () => {
    const { port } = await serve();
    const file = createRequire(import.meta.url).resolve("neo4j-driver/lib/browser/neo4j-web.js");
    const scope = { WebSocket, window: { document: {} }, location: { protocol: "http:" } };
    const module = { exports: {} as Partial<typeof neo4j> };
    new Function("exports", "module", ...Object.keys(scope), readFileSync(file, "utf8"))(
      module.exports,
      module,
      ...Object.values(scope),
    );
    const driver = module.exports.driver?.(`bolt://127.0.0.1:${port}`) as Driver;
    opened.push(() => driver.close());
    expect(Number(await one(driver.session(), "RETURN 1"))).toBe(1);
  });
});

describe("failures", () => {
  it("refuses a wrong password, as HTTP does", async () => {
    const { port, runner } = await serve({ policy: "ada:secret" });
    const wrong = driverFor(port, { password: "guess" }).session();
    await expect(wrong.run("RETURN 1")).rejects.toMatchObject({
      code: "Neo.ClientError.Security.Unauthorized",
    });
    expect(runner.clients).toEqual([]);
    expect(await one(driverFor(port).session(), "RETURN 1")).toBe(1);
    const guess = (password: string) => driverFor(port, { password }).verifyConnectivity();
    for (let at = 0; at < 12; at += 1) await guess(`guess ${at}`).catch(() => {});
    await expect(guess("another")).rejects.toMatchObject({
      code: "Neo.ClientError.Security.AuthenticationRateLimit",
    });
  });

  it("closes connections beyond the limit immediately", async () => {
    const { port } = await serve({ limits: { connectionsMax: 1 } });
    const session = driverFor(port).session();
    expect(await one(session, "RETURN 1")).toBe(1);
    await expect(driverFor(port).verifyConnectivity()).rejects.toThrow();
    expect(await one(session, "RETURN 1")).toBe(1);
  });

  it("BO-8 drivers retry a write that was not applied, but never one with an unknown outcome", async () => {
    const { port, runner } = await serve();
    const session = driverFor(port).session();
    let tries = 0;
    const create = () =>
      session.executeWrite((tx) => {
        tries += 1;
        return tx.run("CREATE (n)");
      });
    runner.refusal = new ReplicationError("VERSION_MISMATCH", "too late");
    await create();
    expect(tries).toBe(2);
    runner.refusal = new ReplicationError("COMMIT_UNKNOWN", "the commit timed out");
    await expect(create()).rejects.toMatchObject({
      code: "Neo.DatabaseError.Transaction.TransactionCommitFailed",
      message: "the commit timed out",
    });
    expect(tries).toBe(3);
  });

  it("accepts only the database name neo4j", async () => {
    const { port } = await serve();
    const driver = driverFor(port);
    expect(await one(driver.session({ database: "neo4j" }), "RETURN 1")).toBe(1);
    await expect(driver.session({ database: "movies" }).run("RETURN 1")).rejects.toMatchObject({
      code: "Neo.ClientError.Database.DatabaseNotFound",
      message:
        'Database "movies" does not exist; the databases are neo4j and system, and several graph databases are not supported',
    });
  });

  it("refuses an invalid bookmark", async () => {
    const { port } = await serve();
    const session = driverFor(port).session({ bookmarks: ["FB:nonsense"] });
    await expect(session.run("RETURN 1")).rejects.toMatchObject({
      code: "Neo.ClientError.Transaction.InvalidBookmark",
    });
  });

  it("shutdown rolls back open transactions and closes idle connections immediately", async () => {
    const { port, runner, server } = await serve({ limits: { drainMs: 50 } });
    const idle = driverFor(port).session();
    await idle.run("RETURN 1");
    const tx = await driverFor(port).session().beginTransaction();
    await tx.run("CREATE (n)");
    expect(runner.open).toBe(2);
    await server.close();
    await expect(tx.commit()).rejects.toThrow();
    expect([runner.open, runner.graph.source.countNodes()]).toEqual([0, 0]);
  });
});

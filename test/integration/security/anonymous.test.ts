import { once } from "node:events";
import { chownSync } from "node:fs";
import neo4j from "neo4j-driver";
import pg from "pg";
import { describe, expect, it, onTestFinished } from "vitest";
import { WebSocket } from "ws";
import { freePorts, spawnServer } from "../../../cmd/testing/launcher/index.ts";
import { loadConfig } from "../../../pkg/config/index.ts";
import { createHttpServer } from "../../../pkg/database/frontend/http/index.ts";
import { silentLogger } from "../../../pkg/runtime/index.ts";
import { systemClock, systemRandom, systemTimers } from "../../../pkg/runtime/node/index.ts";
import { handshake, send, startServingNode, testDirectory } from "../../harness/access.ts";
import { asAnotherUser, NOBODY } from "../../harness/another-user.ts";
import { startContained } from "../../harness/faults/containers.ts";
import { httpRequest } from "../../harness/http-request.ts";
import { openGraph, openReplicator } from "../../harness/library.ts";
import { NORNICD, startNornicd } from "../../harness/nornicd.ts";
import { requires } from "../../harness/prerequisites.ts";
import { RaftCluster } from "../../harness/raft-cluster.ts";
import { ACCEPTED, ALL_PROTOCOLS, signIn, sqlClient } from "../../harness/users.ts";
import { run } from "../../support/nornicctl.ts";
import { createTestService } from "../../support/service.ts";

const PASSWORD = "password-of-ops";
const CREATE = `CREATE USER ops SET PASSWORD '${PASSWORD}' CHANGE NOT REQUIRED`;
const GRANT = "GRANT ROLE admin TO ops";
const UNAUTHORIZED = "Neo.ClientError.Security.Unauthorized";

const query = async (url: string, statement: string) =>
  (await send("POST", `${url}/query`, JSON.stringify({ statement }))).status;

const outcome = (work: Promise<unknown>) =>
  work.then(
    () => "ok",
    ({ code }) => code,
  );

function anonymousDriver(url: string, auth?: ReturnType<typeof neo4j.auth.basic>) {
  const driver = neo4j.driver(url, auth, { maxTransactionRetryTime: 0 });
  onTestFinished(() => driver.close());
  return driver;
}

function connectSql(url: string, options?: string) {
  const port = Number(new URL(url).port);
  const client = new pg.Client({ host: "127.0.0.1", port, user: "x", password: "x", options });
  return outcome(client.connect().then(() => client.end()));
}

/** Tries each protocol without credentials, and with placeholders. */
async function tryAll({ url, bolt, sql }: { url: string; bolt: string; sql: string }) {
  return [
    await query(url, "RETURN 1"),
    (await send("GET", `${url}/metrics`, undefined, { authorization: "Bearer x" })).status,
    (await handshake(`${url}/events`)).status,
    await outcome(anonymousDriver(bolt).session().run("RETURN 1")),
    await outcome(anonymousDriver(bolt, neo4j.auth.basic("x", "x")).session().run("RETURN 1")),
    await connectSql(sql),
    await connectSql(sql, "-c nornic.anonymous=on"),
  ];
}
const ADMITTED = [200, 200, 101, "ok", "ok", "ok", "ok"];
const REFUSED = [401, 401, 401, UNAUTHORIZED, UNAUTHORIZED, "28P01", "28P01"];

describe("SV-11 another system user", { ...requires("linux", "root"), timeout: 60_000 }, () => {
  it("is refused on every listener but for health checks, unless auth is none", async () => {
    const [admin] = await freePorts(1);
    for (const auth of [{}, { NORNICDB_AUTH: "none" }]) {
      const node = await startServingNode({ ...auth, NORNICDB_ADMIN_ADDR: `127.0.0.1:${admin}` });
      const [url, bolt, sql, adminUrl] = await Promise.all(
        [node.url, node.bolt, node.sql, `http://127.0.0.1:${admin}`].map((one) =>
          asAnotherUser(one),
        ),
      );
      const isOpen = "NORNICDB_AUTH" in auth;
      expect(await tryAll(node)).toEqual(ADMITTED);
      expect(await tryAll({ url, bolt, sql })).toEqual(isOpen ? ADMITTED : REFUSED);
      const snapshot = await send("GET", `${adminUrl}/admin/snapshot`);
      expect(snapshot.status).toBe(isOpen ? 200 : 401);
      expect(snapshot.text.includes("only its own system user and root")).toBe(!isOpen);
      for (const route of [`${url}/health`, `${url}/readyz`, `${adminUrl}/livez`])
        expect((await send("GET", route)).status).toBe(200);
      await node.kill("SIGKILL");
    }
  });

  it("is refused by a node that admits its own user and root", requires("namespaces"), async () => {
    // Outside a user namespace, the overflow user is a user like any other.
    const [own, dataDir] = [NOBODY, testDirectory()];
    chownSync(dataDir, own, own);
    const node = await startContained({ dataDir }, `${own}`);
    onTestFinished(async () => void (await node.kill("SIGTERM")));
    const urls = await Promise.all([own, 0, 10_001].map((uid) => asAnotherUser(node.url, uid)));
    expect(await Promise.all(urls.map((url) => query(url, "RETURN 1")))).toEqual([200, 200, 401]);
  });

  it.for([
    ["without /proc", "--mount", "sh", "-c", 'mount -t tmpfs none /proc && exec "$0" "$@"'],
    ["as the overflow user of a user namespace", "--user", `--map-user=${NOBODY}`],
  ])("is refused by a node that runs %s", requires("namespaces"), async ([, ...options]) => {
    const wrapper = ["unshare", ...options];
    const node = await startNornicd({ dataDir: testDirectory(), wrapper });
    onTestFinished(async () => void (await node.kill("SIGKILL")));
    expect(await query(await asAnotherUser(node.url, 10_001), "RETURN 1")).toBe(401);
  });

  it("is refused by the listener for libSQL clients", async () => {
    const environment = { NORNICDB_HRANA_ADDR: "127.0.0.1:0" };
    const args = ["sqlite", "--data-dir", testDirectory()];
    const server = spawnServer({ program: NORNICD, args, environment });
    onTestFinished(async () => void (await server.kill("SIGKILL")));
    const tryBoth = async (url: string) => {
      const socket = new WebSocket(url.replace("http", "ws"), "hrana3");
      await once(socket, "open");
      socket.send('{"type":"hello","jwt":"anything"}');
      const [hello] = await once(socket, "message");
      socket.terminate();
      const { status } = await send("POST", `${url}/v3/pipeline`, '{"requests":[]}');
      return [status, JSON.parse(hello).type, (await send("GET", `${url}/health`)).status];
    };
    const { url } = await server.ready;
    expect(await tryBoth(url)).toEqual([200, "hello_ok", 200]);
    expect(await tryBoth(await asAnotherUser(url))).toEqual([401, "hello_error", 200]);
  });

  it("is refused by the admin listener of a program", async () => {
    const [port] = await freePorts(1);
    const settings = { "admin.addr": `127.0.0.1:${port}` };
    const node = await openReplicator({ dataDir: testDirectory(), settings });
    onTestFinished(() => node.close());
    const url = `http://127.0.0.1:${port}`;
    expect((await send("GET", `${url}/admin/snapshot`)).status).toBe(200);
    expect((await send("GET", `${await asAnotherUser(url)}/admin/snapshot`)).status).toBe(401);
  });

  it("gets no application data from /health", async () => {
    const system = { timers: systemTimers, random: systemRandom, logger: silentLogger };
    const authentication = { kind: "owner" };
    const { service, replicator } = createTestService({
      ...system,
      clock: systemClock,
      authentication,
    });
    const reason = "the state machine's apply threw: no account for ada";
    const health = await replicator.health();
    replicator.health = async () => ({ ...health, reason });
    const address = { host: "127.0.0.1", port: 0 };
    const server = await createHttpServer({ ...system, service, address, metricsText: () => "" });
    onTestFinished(() => server.close());
    const url = `http://127.0.0.1:${(await server.listen()).port}`;
    expect((await send("GET", `${url}/health`)).text).toContain(reason);
    const { text } = await send("GET", `${await asAnotherUser(url)}/health`);
    expect(text).toContain("apply threw (details are in the node's log)");
  });

  it("is refused by an embedded graph, and admitted as a stored user", async () => {
    const settings = { "http.addr": "127.0.0.1:0" };
    const graph = await openGraph({ dataDir: testDirectory(), settings });
    onTestFinished(() => graph.close());
    const url = await asAnotherUser(graph.httpUrl as string);
    await graph.query(CREATE);
    await graph.query("GRANT ROLE read TO ops");
    expect(await query(url, "RETURN 1")).toBe(401);
    const headers = { authorization: `Basic ${btoa(`ops:${PASSWORD}`)}` };
    expect((await send("GET", `${url}/whoami`, undefined, headers)).text).toContain('"read"');
  });
});

describe("SV-12 the first stored administrator", { timeout: 120_000 }, () => {
  type Node = Awaited<ReturnType<typeof startServingNode>>;
  const ctl = async (node: Node, args: string[], input = "") =>
    expect(await run(args, { NORNICDB_ENDPOINT: node.url }, input)).toMatchObject({ exit: 0 });
  const WAYS: Record<string, (node: Node) => Promise<unknown>> = {
    // Placeholder credentials work only until there has been a user.
    "Bolt's auto-commit": async ({ bolt }) => {
      const session = anonymousDriver(bolt, neo4j.auth.basic("neo4j", "anything")).session();
      for (const statement of [CREATE, GRANT]) await session.run(statement);
    },
    HTTP: async ({ url }) =>
      expect([await query(url, CREATE), await query(url, GRANT)]).toEqual([200, 200]),
    "Bolt's transactions": async ({ bolt }) => {
      const driver = anonymousDriver(bolt);
      for (const statement of [CREATE, GRANT]) await driver.executeQuery(statement);
    },
    "the shell": (node) => ctl(node, ["cypher"], `${CREATE};\n${GRANT};\n`),
    "user add": (node) => ctl(node, ["user", "add", "ops", "--role", "admin"], PASSWORD),
  };

  it("can be created in every way, and ends all anonymous access", async () => {
    const node = await startServingNode();
    const asOps = { authorization: `Basic ${btoa(`ops:${PASSWORD}`)}` };
    for (const [way, create] of Object.entries(WAYS)) {
      const events = new WebSocket(`${node.url.replace("http", "ws")}/events`);
      await once(events, "open");
      const closed = once(events, "close");
      const transaction = await anonymousDriver(node.bolt).session().beginTransaction();
      await transaction.run("CREATE (:Anonymous)");
      await create(node);
      expect(await outcome(transaction.commit()), way).not.toBe("ok");
      expect((await closed)[0], way).toBe(1008);
      expect(await query(node.url, "DROP USER ops"), way).toBe(401);
      expect(await signIn(node, "ops", PASSWORD), way).toEqual(ACCEPTED);
      const statement = "REVOKE ROLE admin FROM ops";
      await httpRequest(`${node.url}/query`, "POST", { statement }, asOps);
      expect(await query(node.url, "DROP USER ops"), way).toBe(200);
    }
    // Only once, because wrong passwords are rate limited.
    await WAYS.HTTP(node);
    expect(await tryAll(node)).toEqual(REFUSED);
  });

  it("changes nothing if auth is none", async () => {
    const { url } = await startServingNode({ NORNICDB_AUTH: "none" });
    for (const statement of [CREATE, GRANT, "DROP USER ops"])
      expect(await query(url, statement)).toBe(200);
  });

  it("takes effect on every member with the acknowledgement, and from a restart's first request", async () => {
    const ids = ["n1", "n2", "n3"];
    const cluster = await RaftCluster.make(testDirectory(), ids, ALL_PROTOCOLS);
    onTestFinished(() => cluster.destroy());
    await Promise.all(ids.map((id) => cluster.start(id, ids)));
    const leader = await cluster.leader();
    const [through, other] = ids.filter((id) => id !== leader);
    const whoami = async (id: string) =>
      (await send("GET", `${cluster.node(id).url}/whoami`)).status;
    const { error } = await sqlClient(cluster.node(other), "postgres", "");
    expect(await Promise.all(ids.map(whoami))).toEqual([200, 200, 200]);
    for (const statement of [CREATE, GRANT])
      expect(await query(cluster.node(through).url, statement)).toBe(200);
    expect(await Promise.all(ids.map(whoami))).toEqual([401, 401, 401]);
    expect(await error).toMatchObject({ code: "57P01" });
    await cluster.kill(other);
    await cluster.start(other, ids);
    expect(await whoami(other)).toBe(401);
  });
});

it("CF-32 refuses a listener that a program has moved off loopback", async () => {
  const { config } = loadConfig({ overrides: { data_dir: testDirectory() } });
  const http = { ...config.http, address: { host: "0.0.0.0", port: 0 } };
  await expect(openGraph({ config: { ...config, http } })).rejects.toThrow(
    "would accept remote connections without authentication",
  );
});

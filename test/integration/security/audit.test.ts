import { execFile } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { promisify } from "node:util";
import pg from "pg";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { logged, testDirectory } from "../../harness/access.ts";
import { type LogLine, recordingLogger } from "../../harness/embedded-cluster.ts";
import { httpRequest } from "../../harness/http-request.ts";
import { openStateMachine } from "../../harness/library.ts";
import { type Nornicd, startNornicd } from "../../harness/nornicd.ts";
import { requires } from "../../harness/prerequisites.ts";
import {
  ACCEPTED,
  ALL_PROTOCOLS,
  basic,
  boltDriver,
  REJECTED,
  signIn,
  sqlClient,
} from "../../harness/users.ts";
import { run } from "../../support/nornicctl.ts";

const ROOT = ["root", "s3cr3t😀of❤️root"] as const;
const SECRET = "s3cr3t-Pa55";
const WAIT = { timeout: 30_000 };
const dataDir = mkdtempSync(path.join(tmpdir(), "audit-"));
let node: Nornicd;

beforeAll(async () => {
  const environment = {
    ...ALL_PROTOCOLS,
    NORNICDB_AUTH: ROOT.join(":"),
    NORNICDB_QUERY_SLOW_THRESHOLD: "1ms",
  };
  node = await startNornicd({ dataDir, environment });
}, 60_000);

afterAll(async () => {
  await node.kill("SIGKILL");
  rmSync(dataDir, { recursive: true });
});

const http = (method: string, route: string, body?: unknown, headers = basic(...ROOT)) =>
  httpRequest(node.url + route, method, body, headers);

/** Expects exactly these lines from the actions, as `event actor protocol action target outcome`. */
async function expectAudit(actions: () => Promise<unknown>, expected: readonly unknown[]) {
  const from = node.log().length;
  await actions();
  const lines = () =>
    (
      node
        .log()
        .slice(from)
        .match(/^\{.*"audit":true.*\}$/gm) ?? []
    ).map((line) => {
      const entry = JSON.parse(line);
      expect(entry).toMatchObject({ level: "info", address: "127.0.0.1" });
      const { event, actor, protocol, action, target, outcome } = entry;
      const shown = target === entry.node ? "NODE" : target;
      return [event, actor, protocol, action, shown, outcome].join(" ");
    });
  await expect.poll(lines, WAIT).toEqual(expected);
  expect(node.log()).not.toMatch(/s3cr3t/);
}

describe("SV-10 the audit log", { timeout: 60_000 }, () => {
  it("has the committed and the rejected changes of users", async () => {
    const session = (await boltDriver(node, ...ROOT)).session();
    const query = (statement: string, headers?: Record<string, string>) =>
      http("POST", "/query", { statement }, headers as never);
    await expectAudit(async () => {
      await http("POST", "/admin/users", { name: "ann", password: SECRET, roles: ["read"] });
      await session.run(`CREATE USER bob SET PASSWORD '${SECRET}'`);
      await session.run(`CREATE USER bob IF NOT EXISTS SET PASSWORD '${SECRET}'`);
      const abandoned = await session.beginTransaction();
      await abandoned.run("DROP USER ann");
      await abandoned.rollback();
      await http("PATCH", "/admin/users/bob", { grant: ["admin"] });
      await query("GRANT ROLE admin TO ann", basic("ann", SECRET));
      await http("DELETE", "/admin/users/bob", undefined, basic("ann", SECRET));
      await query("DROP USER bob");
      await query("DROP USER bob");
    }, [
      "user_command root http create ann ok",
      "user_command root bolt create bob ok",
      "user_command root http grant bob ok",
      "user_command ann http grant ann FORBIDDEN",
      "access_denied ann http DELETE /admin/users/:name NODE FORBIDDEN",
      "user_command root http drop bob ok",
      "user_command root http drop bob NOT_FOUND",
    ]);
    expect(node.log()).toContain('"target":"bob","detail":"roles: admin"');
  });

  it("has the writes that a role does not allow, on every protocol", async () => {
    const reader = ["reader", SECRET] as const;
    await http("POST", "/admin/users", { name: "reader", password: SECRET, roles: ["read"] });
    await logged(node, /"target":"reader"/);
    const session = (await boltDriver(node, ...reader)).session();
    await (await sqlClient(node, ...ROOT)).client.query("CREATE TABLE denied (id int)");
    const { client: sql } = await sqlClient(node, ...reader);
    await expectAudit(
      async () => {
        await expect(session.run("CREATE ()")).rejects.toThrow("role");
        await http("POST", "/db/neo4j/query/v2", { statement: "CREATE ()" }, basic(...reader));
        await expect(sql.query("INSERT INTO denied VALUES (1)")).rejects.toThrow("role");
      },
      ["bolt", "http", "sql"].map(
        (protocol) => `access_denied reader ${protocol} write NODE FORBIDDEN`,
      ),
    );
  });

  it("has snapshots, exports and admin commands, but no status requests", async () => {
    const env = { NORNICDB_ENDPOINT: node.url, NORNICDB_TOKEN: ROOT.join(":") };
    await expectAudit(async () => {
      await run(["snapshot", "save", path.join(testDirectory(), "snapshot")], env);
      await run(["export", path.join(testDirectory(), "graph.jsonl")], env);
      await http("GET", "/admin/upgrade");
      await http("POST", "/admin/verify");
      await http("POST", "/admin/raft/snapshot");
      await http("POST", "/admin/cluster/remove", { node_id: "n9" });
    }, [
      "snapshot_download root http save NODE ok",
      "export root http export NODE ok",
      "admin_command root http verify NODE ok",
      "admin_command root http compact NODE ok",
      expect.stringMatching(/^admin_command root http remove member n9 [A-Z_]+$/),
    ]);
  });

  it("has the cancellation and termination of sessions on every protocol", async () => {
    const { client: victim, error } = await sqlClient(node, ...ROOT);
    const { client: reader } = await sqlClient(node, "ann", SECRET);
    const { client: admin } = await sqlClient(node, ...ROOT);
    const session = (await boltDriver(node, ...ROOT)).session();
    const [{ pid }] = (await victim.query("SELECT pg_backend_pid() AS pid")).rows;
    await victim.query("BEGIN; SELECT 'victim'");
    const { id } = (await http("GET", "/admin/transactions")).body.transactions.find(
      ({ statement }: { statement: string }) => statement.includes("victim"),
    );
    await expectAudit(async () => {
      await expect(reader.query(`SELECT pg_terminate_backend(${pid})`)).rejects.toThrow();
      await admin.query(`SELECT pg_cancel_backend(${pid})`);
      await http("POST", `/admin/transactions/${id}/cancel`);
      await session.run("TERMINATE TRANSACTION $id", { id });
      await error;
    }, [
      `admin_command ann sql terminate ${pid} FORBIDDEN`,
      `admin_command root sql cancel ${pid} ok`,
      `admin_command root http cancel ${id} ok`,
      `admin_command root bolt terminate ${id} ok`,
    ]);
  });

  it("has failed sign-ins on every protocol, without a password typed as the name", async () => {
    for (const [user, actor] of [
      ["ann", "ann"],
      ["bob", "bob"],
      [SECRET, "(unknown)"],
    ] as const) {
      const password = "s3cr3t but wrong";
      const driver = await boltDriver(node, user, password);
      await expectAudit(
        async () => {
          await http("GET", "/whoami", undefined, basic(user, password));
          await expect(driver.session().run("RETURN 1")).rejects.toThrow();
          await expect(sqlClient(node, user, password)).rejects.toThrow();
        },
        ["http", "bolt", "sql"].map((protocol) =>
          expect.stringContaining(`sign_in_failed ${actor} ${protocol} sign in NODE `),
        ),
      );
    }
  });

  it("is written by the admin listener of an application", async () => {
    const lines: LogLine[] = [];
    const env = {
      NORNICDB_DATA_DIR: testDirectory(),
      NORNICDB_CLUSTER_THREADS: "single",
      NORNICDB_ADMIN_ADDR: "127.0.0.1:0",
      NORNICDB_AUTH: ROOT.join(":"),
    };
    const counter = { initial: () => ({ n: 0 }), apply: (state: { n: number }) => ++state.n };
    const application = await openStateMachine(
      counter,
      { env },
      { logger: recordingLogger(lines) },
    );
    onTestFinished(() => application.close());
    const url = `${application.replicator.adminUrl()}/admin/verify`;
    for (let n = 0; n < 15; n += 1) await httpRequest(url, "POST", {}, basic("root", SECRET));
    await httpRequest(url, "POST", {}, basic(...ROOT));
    await application.close();
    expect(lines.filter((line) => "audit" in line)).toMatchObject([
      ...Array(10).fill({ event: "sign_in_failed", actor: "root", address: "127.0.0.1" }),
      { event: "admin_command", actor: "root", action: "verify", outcome: "ok" },
      { event: "audit_suppressed", count: 5 },
    ]);
  });
});

it.each([
  `CREATE USER bob SET PASWORD '${SECRET}'`,
  `CREATE USER bob IDENTIFIED BY s3cr3t`,
  `CRAETE USER bob '${SECRET}'`,
  `SET PASSWORD FOR bob = '${SECRET}'`,
  `SET PASSWORD '${SECRET}'`,
  `ALTER ROLE bob PASSWORD 1s3cr3t`,
  `CALL dbms.security.createUser('bob','${SECRET}',false)`,
  `LOAD CSV FROM 'ftp://bob:${SECRET}@localhost/a.csv' AS row RETURN row`,
])("shows no password in the errors, lists or log of %s", async (statement) => {
  const { client } = await sqlClient(node, ...ROOT);
  const inSql = await client.query(statement).catch((error) => [error.message, { ...error }]);
  const inCypher = await http("POST", "/query", { statement });
  expect(inCypher.status).toBe(400);
  const lists = [
    await http("GET", "/admin/transactions"),
    await http("GET", "/admin/slow-queries"),
  ];
  const { rows } = await (await sqlClient(node, ...ROOT)).client.query("TABLE pg_stat_activity");
  expect(JSON.stringify([inSql, inCypher, lists, rows, node.log()])).not.toMatch(/s3cr3t/);
});

it("accepts from psql, as from other clients, passwords that SASLprep changes or prohibits", {
  ...requires("psql"),
  timeout: 60_000,
}, async () => {
  const environment = { ...ALL_PROTOCOLS, NORNICDB_AUTH: ROOT.join(":") };
  const own = await startNornicd({ dataDir: testDirectory(), environment });
  onTestFinished(async () => void (await own.kill("SIGKILL")));
  const { hostname, port } = new URL((await httpRequest(own.url)).body.sql);
  const psql = async (user: string, PGPASSWORD: string) => {
    const args = ["-XAtw", "-h", hostname, "-p", port, "-U", user, "-c", "SELECT current_user"];
    const env = { PATH: process.env.PATH, PGPASSWORD };
    return (await promisify(execFile)("psql", args, { env })).stdout.trim();
  };
  expect(await psql(...ROOT)).toBe("root");
  // Unassigned in Unicode 3.2; mixed directions; private use; allowed, with mapped characters.
  const passwords = [
    "cats😀and❤️dogs",
    "ﬁve אבג 12345",
    "\ue000 x\u00a0y 123",
    "ﬁve\u00a0Zu\u0308rich",
  ];
  for (const [at, password] of passwords.entries()) {
    const user = { name: `u${at}`, password, roles: ["read"] };
    await httpRequest(`${own.url}/admin/users`, "POST", user, basic(...ROOT));
    expect(await psql(user.name, password)).toBe(user.name);
    expect(await signIn(own, user.name, password)).toEqual(ACCEPTED);
    await expect(psql(user.name, `${password}!`)).rejects.toThrow(/wrong user, password/);
  }
});

it("admits no anonymous SQL client while authentication is on", async () => {
  const { hostname: host, port } = new URL((await http("GET", "/")).body.sql);
  const options = "-c nornic.anonymous=on";
  const client = new pg.Client({ host, port: Number(port), user: "x", password: "x", options });
  await expect(client.connect()).rejects.toMatchObject({ code: expect.stringMatching(/^(28|53)/) });
});

it("SV-9 refuses the last user after a drop, a restart and a restore, without authentication", async () => {
  const start = async (directory: string) => {
    const started = await startNornicd({ dataDir: directory, environment: ALL_PROTOCOLS });
    onTestFinished(async () => void (await started.kill("SIGKILL")));
    return started;
  };
  const [original, restored] = [testDirectory(), testDirectory()];
  const file = path.join(testDirectory(), "snapshot");
  const first = await start(original);
  const ctl = async (args: readonly string[], input = "") => {
    const { exit, out, err } = await run(args, { NORNICDB_ENDPOINT: first.url }, input);
    expect(exit, err).toBe(0);
    return out;
  };
  expect(await signIn(first, "ann", "anything")).toEqual(ACCEPTED);
  const early = await sqlClient(first, "ann", "anything");
  await ctl(["user", "add", "ann", "--role", "read"], SECRET);
  expect(await early.error).toMatchObject({ code: "57P01" });
  const open = await sqlClient(first, "ann", SECRET);
  await ctl(["user", "remove", "ann"]);
  expect(await open.error).toMatchObject({ code: "57P01" });
  expect(await signIn(first, "ann", SECRET)).toEqual(REJECTED);
  expect(await ctl(["sql"], "select 6 * 7;")).toContain("42");
  expect((await httpRequest(`${first.url}/admin/users`)).body.users).toEqual([]);
  await ctl(["snapshot", "save", file]);
  await ctl(["snapshot", "restore", file, "--data-dir", restored]);
  await first.kill("SIGKILL");
  for (const directory of [original, restored]) {
    const again = await start(directory);
    expect(await signIn(again, "ann", SECRET)).toEqual(REJECTED);
  }
}, 120_000);

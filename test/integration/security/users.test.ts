import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { startServingNode, testDirectory } from "../../harness/access.ts";
import { httpRequest } from "../../harness/http-request.ts";
import { openGraph } from "../../harness/library.ts";
import { type Nornicd, startNornicd } from "../../harness/nornicd.ts";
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

const ROOT = ["root", "password-of-root"] as const;
const SECRET = "s3cr3t-Pa55";
const dataDir = mkdtempSync(path.join(tmpdir(), "users-"));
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

/** Runs statements on the database `system`, each in an explicit transaction. */
async function cypherAs(user: string, password: string, server = node) {
  const driver = await boltDriver(server, user, password);
  const execute = (text: string, parameters = {}) =>
    driver.executeQuery(text, parameters, { database: "system" });
  const rows = async (text: string, parameters = {}) =>
    (await execute(text, parameters)).records.map((record) => [...record.values()]);
  const create = async (name: string, role: string) => {
    await rows("CREATE USER $name SET PASSWORD $SECRET CHANGE NOT REQUIRED", { name, SECRET });
    await rows("GRANT ROLE $role TO $name", { name, role });
  };
  return { driver, execute, rows, create };
}

const ctl = (args: readonly string[], input: string | Buffer = "", token = ROOT.join(":")) =>
  run(args, { NORNICDB_ENDPOINT: node.url, NORNICDB_TOKEN: token }, input);

const http = (method: string, route: string, body?: unknown, headers = basic(...ROOT)) =>
  httpRequest(node.url + route, method, body, headers);

describe("Cypher", () => {
  it("creates, alters, renames and drops a user", async () => {
    const { execute, rows } = await cypherAs(...ROOT);
    const shown = () => rows("SHOW USERS WHERE user STARTS WITH 'ann'");
    const updates = async (text: string) => (await execute(text)).summary.counters.systemUpdates();
    expect(await updates(`CREATE USER ann SET PLAINTEXT PASSWORD '${SECRET}'`)).toBe(1);
    expect(await shown()).toEqual([["ann", [], true, false, null]]);
    expect(await updates("CREATE USER ann IF NOT EXISTS SET PASSWORD 'not applied'")).toBe(0);
    await rows("ALTER USER ann SET STATUS SUSPENDED SET PASSWORD CHANGE NOT REQUIRED");
    await rows("GRANT ROLES reader, backup, architect TO ann");
    await rows("REVOKE ROLE write FROM ann");
    expect(await shown()).toEqual([["ann", ["read", "backup"], false, true, null]]);
    expect(await signIn(node, "ann", SECRET)).toEqual(REJECTED);
    await rows("ALTER USER ann IF EXISTS SET STATUS ACTIVE");
    await rows("RENAME USER ann TO `ann <b>é</b>`");
    expect(await signIn(node, "ann <b>é</b>", SECRET)).toEqual(ACCEPTED);
    expect(await rows("SHOW POPULATED ROLES WITH USERS WHERE member STARTS WITH 'ann'")).toEqual([
      ["backup", "ann <b>é</b>"],
      ["read", "ann <b>é</b>"],
    ]);
    expect(await rows("SHOW ALL ROLES YIELD role RETURN collect(role)")).toEqual([
      [["admin", "backup", "monitor", "read", "write"]],
    ]);
    await rows(
      "CREATE OR REPLACE USER `ann <b>é</b>` SET PASSWORD 'foobarbaz' CHANGE NOT REQUIRED",
    );
    expect(await shown()).toEqual([["ann <b>é</b>", [], false, false, null]]);
    expect(await updates("DROP USER `ann <b>é</b>`")).toBe(1);
    for (const text of [
      "DROP USER ann IF EXISTS",
      "RENAME USER ann IF EXISTS TO x",
      "DROP USER `` IF EXISTS",
    ])
      expect(await updates(text)).toBe(0);
    expect(await shown()).toEqual([]);
  });

  it("applies the commands of a transaction together at its commit, or not at all", async () => {
    const { driver, rows } = await cypherAs(...ROOT);
    const exists = async () => (await rows("SHOW USERS WHERE user = 'bob'")).length === 1;
    const begin = async () => {
      const transaction = await driver.session().beginTransaction();
      await transaction.run(`CREATE USER bob SET PASSWORD '${SECRET}'`);
      return transaction;
    };
    await (await begin()).rollback();
    await expect((await begin()).run("CREATE ()")).rejects.toThrow("both users and the graph");
    const graphFirst = await driver.session().beginTransaction();
    await graphFirst.run("CREATE ()");
    await expect(graphFirst.run("DROP USER x IF EXISTS")).rejects.toThrow(
      "both users and the graph",
    );
    const [first, second] = [await begin(), await begin()];
    await first.run("GRANT ROLE read TO bob");
    const own = await first.run("SHOW USERS YIELD user, roles WHERE user = 'bob'");
    expect(own.records[0]?.get("roles")).toEqual(["read"]);
    expect(await exists()).toBe(false);
    await first.commit();
    await expect(second.commit()).rejects.toThrow('user "bob" already exists');
    expect(await exists()).toBe(true);
  });

  it("lets a new user do nothing but change the password", async () => {
    const root = await cypherAs(...ROOT);
    await root.rows(`CREATE USER cat SET PASSWORD '${SECRET}'`);
    await root.rows("GRANT ROLE admin TO cat");
    // A repeated read takes a shorter path.
    for (let round = 0; round < 3; round += 1) await root.driver.session().run("RETURN 1");
    const expired = "Neo.ClientError.Security.CredentialsExpired";
    expect(await signIn(node, "cat", SECRET)).toEqual({ http: 403, bolt: expired, sql: "42501" });
    expect((await http("GET", "/counts", undefined, basic("cat", SECRET))).status).toBe(403);
    const cat = await cypherAs("cat", SECRET);
    await expect(cat.rows("DROP USER x IF EXISTS")).rejects.toMatchObject({ code: expired });
    const session = cat.driver.session();
    const change = (old: string, next: string) =>
      session.run("ALTER CURRENT USER SET PASSWORD FROM $old TO $next", { old, next });
    await expect(change("not the old one", "a new password")).rejects.toThrow(
      "old password is wrong",
    );
    await expect(change(SECRET, SECRET)).rejects.toThrow("equals the old one");
    await change(SECRET, "a new password");
    const { records } = await session.run("SHOW CURRENT USER YIELD user, roles");
    expect(records[0]?.toObject()).toEqual({ user: "cat", roles: ["admin"] });
    expect(await signIn(node, "cat", "a new password")).toEqual(ACCEPTED);
    expect((await http("GET", "/counts", undefined, basic("cat", SECRET))).status).toBe(401);
  });

  it.each(["read", "write", "monitor", "backup"])(
    "the role %s cannot manage users",
    async (role) => {
      await (await cypherAs(...ROOT)).create(`only ${role}`, role);
      const { rows, driver } = await cypherAs(`only ${role}`, SECRET);
      const forbidden = { code: "Neo.ClientError.Security.Forbidden" };
      for (const text of [
        "SHOW USERS",
        "CALL { SHOW ROLES YIELD role RETURN role } RETURN role",
        `GRANT ROLE admin TO \`only ${role}\``,
      ])
        await expect(rows(text), text).rejects.toMatchObject(forbidden);
      const headers = basic(`only ${role}`, SECRET);
      expect((await http("GET", "/admin/users", undefined, headers)).status).toBe(403);
      if (role === "monitor" || role === "backup") {
        await expect(driver.session().run("CREATE ()")).rejects.toMatchObject(forbidden);
        expect((await http("POST", "/query", { statement: "RETURN 1" }, headers)).status).toBe(403);
      }
      await rows("ALTER CURRENT USER SET PASSWORD FROM $SECRET TO 'my own choice'", { SECRET });
    },
  );

  it("reports the outcome of a change that ends the session that made it", async () => {
    const root = await cypherAs(...ROOT);
    await root.create("dan", "admin");
    const dan = await cypherAs("dan", SECRET);
    await expect(dan.rows("DROP USER dan")).rejects.toThrow("cannot drop your own user");
    await expect(dan.rows("ALTER USER dan SET STATUS SUSPENDED")).rejects.toThrow("cannot suspend");
    await dan.driver.session().run("RENAME USER dan TO daniel");
    await (await cypherAs("daniel", SECRET)).rows("REVOKE ROLE admin FROM daniel");
    expect(await root.rows("SHOW USERS YIELD user, roles WHERE user STARTS WITH 'dan'")).toEqual([
      ["daniel", []],
    ]);
  });

  it.each([
    [`CREATE USER x SET ENCRYPTED PASSWORD '${SECRET}'`, "SET ENCRYPTED PASSWORD is not supported"],
    [
      `CREATE USER x SET PASSWORD '${SECRET}' SET HOME DATABASE y`,
      "SET HOME DATABASE is not supported",
    ],
    [`ALTER USER x SET AUTH 'native' {SET PASSWORD '${SECRET}'}`, "SET AUTH is not supported"],
    ["SHOW USERS WITH AUTH", "SHOW USERS WITH AUTH is not supported"],
    [
      `EXPLAIN CREATE USER x SET PASSWORD '${SECRET}'`,
      "EXPLAIN of a user command is not supported",
    ],
    [`CREATE OR REPLACE USER x IF NOT EXISTS SET PASSWORD '${SECRET}'`, "exclude each other"],
    [`CREATE USER x SET PASSWORD '${SECRET}' SET PASSWORD '${SECRET}'`, "only once"],
    [`CREATE USER x SET PASSWORD ${SECRET}`, "expected a password in quotes"],
    [`CREATE USER x SET PASSWORD 'it's ${SECRET}'`, "write a password in quotes"],
    [`CREATE USER x PASSWORD '${SECRET}'`, "expected SET PASSWORD"],
    [`CREAT USER x SET PASSWORD '${SECRET}'`, "Invalid input 'CREAT'"],
    [`CREATE USER x\nSET PASWORD "${SECRET}"`, "expected PASSWORD or STATUS"],
    [`ALTER CURRENT USER SET PASSWORD FROM 'x' '${SECRET}'`, "expected TO"],
    [
      `ALTER CURRENT USER SET PASSWORD FROM '${SECRET}' TO 'long enough'`,
      "not signed in as a stored user",
    ],
    [`ALTER USER root SET PASSWORD '${SECRET}'`, "defined by NORNICDB_AUTH"],
    [`CREATE USER root SET PASSWORD '${SECRET}'`, "defined by NORNICDB_AUTH"],
    [`ALTER USER nobody SET PASSWORD '${SECRET}'`, 'user "nobody" does not exist'],
    [`CREATE USER \`a:b\` SET PASSWORD '${SECRET}'`, "must not contain a colon"],
    ["CREATE USER x SET PASSWORD 's3cr3t'", "8 to 1024 characters"],
    ["CREATE USER x SET PASSWORD $missing", "Expected parameter(s): missing"],
    ["CREATE USER x SET PASSWORD $number", "must be a STRING"],
    ["GRANT ROLE publisher TO x", "the nearest role is write"],
  ])("rejects %s without quoting the password", async (statement, reason) => {
    const { status, body, text } = await http("POST", "/query", {
      statement,
      parameters: { number: 1 },
    });
    expect(status).toBeGreaterThanOrEqual(400);
    expect(body.detail + body.hint).toContain(reason);
    expect(text).not.toContain("s3cr3t");
  });

  it("rejects a user command in a read-only request", async () => {
    const statement = `CREATE USER x SET PASSWORD '${SECRET}'`;
    expect((await http("POST", "/query", { statement, mode: "read" })).status).toBe(403);
  });
});

describe("nornicctl user", () => {
  it("adds, changes, lists and removes a user", async () => {
    const file = path.join(testDirectory(), "password");
    writeFileSync(file, `\ufeff ${SECRET} \r\n`);
    const name = "eve/é?";
    const row = async () =>
      (await ctl(["user", "list"])).out.split("\n").find((one) => one.startsWith(name));
    await ctl([
      "user",
      "add",
      name,
      "--role",
      "read,backup",
      "--password-file",
      file,
      "--change-required",
    ]);
    expect(await row()).toMatch(/ read, backup +must change the password$/);
    const own = await ctl(["user", "password"], "my own choice\n", `${name}: ${SECRET} `);
    expect(own).toMatchObject({ exit: 0, out: "changed your password\n", err: "" });
    expect(await signIn(node, name, "my own choice")).toEqual(ACCEPTED);
    expect((await ctl(["user", "role", name, "write"])).out).toBe(
      `changed ${name}; roles: write\n`,
    );
    await ctl(["user", "suspend", name]);
    expect(await row()).toMatch(/ write +suspended$/);
    await ctl(["user", "activate", name]);
    expect(await row()).toMatch(/ write +active$/);
    expect((await ctl(["user", "remove", name])).out).toBe(`removed ${name}\n`);
    expect((await ctl(["user", "remove", name])).err).toMatch(
      /^NOT_FOUND: .*\nnext: nornicctl user list/,
    );
  });

  it.each([
    ["", "holds no password"],
    ["two\nlines of text\n", "on one line"],
    [Buffer.from("pässword in Latin-1", "latin1"), "not UTF-8"],
    ["x".repeat(100_000), "too long"],
  ])("rejects input %# as a password", async (input, reason) => {
    expect((await ctl(["user", "add", "x", "--role", "read"], input)).err).toContain(reason);
  });
});

/** The exports of the graph and of the SQL tables. */
function exports(): Promise<readonly string[]> {
  const read = async (name: string) => {
    const file = path.join(testDirectory(), name);
    expect(await ctl(["export", file])).toMatchObject({ exit: 0 });
    return readFileSync(file, "utf8");
  };
  return Promise.all(["graph.cypher", "tables.sql"].map(read));
}

it("shows neither passwords nor verifiers in lists, logs, streams or exports", async () => {
  const { driver } = await cypherAs(...ROOT);
  const transaction = await driver.session().beginTransaction();
  await transaction.run(`CREATE USER fay SET PASSWORD '${SECRET}'`);
  const { client } = await sqlClient(node, ...ROOT);
  const inSql = await client.query(`CREATE USER fay WITH PASSWORD '${SECRET}'`).catch(String);
  expect(inSql).toMatch(/not supported/);
  const { text: list } = await http("GET", "/admin/transactions");
  expect(list).toContain("CREATE USER fay SET PASSWORD ******");
  await transaction.commit();
  await expect(client.query("SELECT * FROM rows__users")).rejects.toMatchObject({ code: "42P01" });
  const outputs = [
    list,
    (await http("GET", "/admin/users")).text,
    (await http("GET", "/changes?after=0&follow=false")).text,
    (await http("POST", "/admin/users", `{"name": "x", "password": ${SECRET}}`)).text,
    ...(await exports()),
    node.log(),
  ];
  expect(node.log()).toMatch(/slow_query.*SET PASSWORD \*{6}/);
  for (const output of outputs) expect(output).not.toMatch(/s3cr3t|SCRAM-SHA/);
});

it("without authentication, checks every name once there is a user", async () => {
  const open = await startServingNode();
  const { rows } = await cypherAs("neo4j", "anything", open);
  await rows("CREATE OR REPLACE USER gus SET PASSWORD 'foobarbaz' CHANGE NOT REQUIRED");
  await rows("GRANT ROLE read TO gus");
  expect(await signIn(open, "neo4j", "anything")).toEqual(REJECTED);
  expect(await signIn(open, "gus", "anything")).toEqual(REJECTED);
  const put = async (headers: Record<string, string>) =>
    (await httpRequest(`${open.url}/nodes/a`, "PUT", {}, headers)).status;
  expect(await put(basic("gus", "foobarbaz"))).toBe(403);
  expect(await put({ authorization: "Negotiate x" })).toBe(201);
}, 60_000);

it("applies the users that an embedding program creates to the protocols that it serves", async () => {
  const env = {
    ...ALL_PROTOCOLS,
    NORNICDB_HTTP_ENABLED: "true",
    NORNICDB_HTTP_ADDR: "127.0.0.1:0",
    NORNICDB_AUTH: ROOT.join(":"),
  };
  const graph = await openGraph({ dataDir: testDirectory(), env });
  onTestFinished(() => graph.close());
  await graph.query("CREATE USER ida SET PASSWORD $SECRET CHANGE NOT REQUIRED", { SECRET });
  await graph.query("GRANT ROLE read TO ida");
  const served = { url: graph.httpUrl as string };
  expect(await signIn(served, "ida", SECRET)).toEqual(ACCEPTED);
  const { error } = await sqlClient(served, "ida", SECRET);
  await graph.query("DROP USER ida");
  expect(await error).toMatchObject({ code: "57P01" });
}, 60_000);

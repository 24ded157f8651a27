import { execFile } from "node:child_process";
import { createHash } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { promisify } from "node:util";
import pg from "pg";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { freePorts } from "../../../cmd/testing/launcher/free-ports.ts";
import { issueCertificate, makeAuthority } from "../../harness/certificates.ts";
import { type Nornicd, startNornicd } from "../../harness/nornicd.ts";
import { PYTHON, requires } from "../../harness/prerequisites.ts";
import { RaftCluster } from "../../harness/raft-cluster.ts";
import { untilSucceeds } from "../../harness/until.ts";
import { scaled } from "../../support/lane-sampling.ts";

const run = promisify(execFile);
const folder = mkdtempSync(path.join(tmpdir(), "postgres-"));
const HASHED = createHash("sha256").update("hashed-secret-of-hal").digest("hex");
const TOKENS = `read ann 0123456789abcdef
monitor eve 0123456789fedcba
write app fedcba9876543210
read sue soft\u00adhyphen-0123456789
read hal sha256:${HASHED}
`;
let server: Nornicd;
let ca = "";

let port = 0;

beforeAll(async () => {
  const authority = await makeAuthority("clients");
  const { certificate, key } = await issueCertificate(authority, "localhost");
  const files = { tokens: TOKENS, cert: `${certificate}`, key: `${key}` };
  for (const [name, text] of Object.entries(files)) writeFileSync(path.join(folder, name), text);
  ca = authority.cert;
  [port] = (await freePorts(1)) as [number];
  server = await startNornicd({
    dataDir: path.join(folder, "data"),
    environment: {
      NORNICDB_SQL_ENABLED: "true",
      NORNICDB_SQL_ADDR: `127.0.0.1:${port}`,
      NORNICDB_AUTH_TOKENS_FILE: path.join(folder, "tokens"),
      NORNICDB_TLS_ENABLED: "true",
      NORNICDB_TLS_CERT_FILE: path.join(folder, "cert"),
      NORNICDB_TLS_KEY_FILE: path.join(folder, "key"),
    },
  });
});
afterAll(async () => {
  await server.kill("SIGTERM");
  rmSync(folder, { recursive: true });
});

const account = (user = "ann", password = "0123456789abcdef") => ({
  host: "127.0.0.1",
  port,
  user,
  password,
  database: "nornic",
  ssl: { ca, checkServerIdentity: () => undefined },
});

async function connected(options: pg.ClientConfig = account()): Promise<pg.Client> {
  const client = new pg.Client(options);
  await client.connect();
  return client;
}

describe("pg", () => {
  it("reads with parameters, named statements and types", async () => {
    const client = await connected();
    const text = "select n, n * 1.5 as x, $1::text as t from generate_series(1, $2) n";
    const first = await client.query({ name: "rows", text, values: ["a", 2] });
    expect(first.rows).toEqual([
      { n: 1, x: "1.5", t: "a" },
      { n: 2, x: "3.0", t: "a" },
    ]);
    expect((await client.query({ name: "rows", text, values: ["b", 1] })).rowCount).toBe(1);
    expect((await client.query("select true as yes, null as no")).rows).toEqual([
      { yes: true, no: null },
    ]);
    await client.end();
  });

  it("authenticates by SCRAM with a token and its name, as over HTTP", async () => {
    const client = await connected(account("app", "fedcba9876543210"));
    expect((await client.query("select current_user")).rows).toEqual([{ current_user: "app" }]);
    await client.end();
    // The server has only a hash of this token, so it requests cleartext authentication.
    await (await connected(account("hal", "hashed-secret-of-hal"))).end();
    // The client applies SASLprep, which removes a soft hyphen.
    await (await connected(account("sue", "soft\u00adhyphen-0123456789"))).end();
    const refused = { code: "28P01" };
    await expect(connected(account("hal", "hashed-secret-of-hax"))).rejects.toMatchObject(refused);
    await expect(connected(account("ann", "0123456789abcdeX"))).rejects.toMatchObject(refused);
    await expect(connected(account("nobody"))).rejects.toMatchObject(refused);
    await expect(connected(account("eve", "0123456789fedcba"))).rejects.toMatchObject({
      code: "42501",
    });
  });

  it("PW-22 allows writes only to a role with write access", async () => {
    const [reader, writer] = [
      await connected(),
      await connected(account("app", "fedcba9876543210")),
    ];
    const create = "create table notes (id serial primary key, text text)";
    await expect(reader.query(create)).rejects.toMatchObject({ code: "42501" });
    await writer.query(create);
    const insert = { name: "add", text: "insert into notes (text) values ($1) returning id" };
    for (const id of [1, 2])
      expect((await writer.query({ ...insert, values: [`${id}`] })).rows).toEqual([{ id }]);
    expect((await reader.query("select text from notes where id = 2")).rows).toEqual([
      { text: "2" },
    ]);
    await Promise.all([reader.end(), writer.end()]);
  });

  it("PW-6 refuses a client without TLS before authentication", async () => {
    await expect(connected({ ...account(), ssl: false })).rejects.toMatchObject({ code: "28000" });
  });

  it("PW-7 cancels a statement on timeout, and on a cancel request with the session's key", async () => {
    const endless = "select count(*) from generate_series(1, 1000000000000) n";
    const client = await connected({ ...account(), statement_timeout: 200 });
    await expect(client.query(endless)).rejects.toMatchObject({ code: "57014" });
    await client.query("set statement_timeout = 0");
    // A backtracking engine would never finish this match.
    const pattern = "select repeat('a', 40) || '!' ~ '^(a+)+$' as found";
    expect((await client.query(pattern)).rows).toEqual([{ found: false }]);
    const { processID, secretKey } = client as unknown as Record<string, number>;
    const waiting = expect(client.query(endless)).rejects.toMatchObject({ code: "57014" });
    await cancel(processID as number, (secretKey as number) ^ 1);
    const other = await connected();
    expect((await other.query("select 1 as one")).rows).toEqual([{ one: 1 }]);
    await cancel(processID as number, secretKey as number);
    await waiting;
    expect((await client.query("select 2 as two")).rows).toEqual([{ two: 2 }]);
    await Promise.all([client.end(), other.end()]);
  });

  it("streams 500 MB of rows without buffering them in the server", async () => {
    const client = await connected();
    const memory = () => {
      const status = readFileSync(`/proc/${server.process.pid}/status`, "utf8");
      return Number(/^VmRSS:\s+(\d+) kB$/m.exec(status)?.[1]) / 1024;
    };
    const count = scaled(100_000, 1_000_000);
    const text = `select n, repeat('x', ${500e6 / count}) as x from generate_series(1, ${count}) n`;
    const megabytes: number[] = [];
    let rows = 0;
    const query = client.query(new pg.Query(text));
    query.on("row", () => {
      rows += 1;
      if (rows % (count / 4) === 0) megabytes.push(memory());
    });
    await new Promise((resolve, reject) => query.on("end", resolve).on("error", reject));
    expect(rows).toBe(count);
    const [first = 0, ...others] = megabytes;
    expect(Math.max(...others) - first, "the rows have 500 MB").toBeLessThan(150);
    await client.end();
  });
});

async function cancel(processId: number, secret: number): Promise<void> {
  const { connect } = await import("node:net");
  const bytes = Buffer.alloc(16);
  for (const [at, value] of [16, 80_877_102, processId, secret].entries())
    bytes.writeInt32BE(value | 0, at * 4);
  const socket = connect(port, "127.0.0.1");
  socket.end(bytes);
  await new Promise((resolve) => socket.on("close", resolve).resume());
}

const environment = () => ({
  ...process.env,
  PGHOST: "127.0.0.1",
  PGPORT: String(port),
  PGUSER: "ann",
  PGPASSWORD: "0123456789abcdef",
  PGDATABASE: "nornic",
  PGSSLMODE: "require",
  PAGER: "cat",
});

describe("a cluster", () => {
  it("a follower serves reads from its applied state, and reports its role", async () => {
    const cluster = await RaftCluster.make(path.join(folder, "cluster"), ["n1", "n2", "n3"], {
      NORNICDB_SQL_ENABLED: "true",
      NORNICDB_SQL_ADDR: "127.0.0.1:0",
    });
    const ids = ["n1", "n2", "n3"];
    await Promise.all(ids.map((id) => cluster.start(id, ids)));
    const leader = await cluster.leader();
    const body = JSON.stringify({ labels: ["Person"], properties: { name: "Ann" } });
    const headers = { "Content-Type": "application/json" };
    const written = await fetch(`${cluster.node(leader).url}/nodes/a`, {
      method: "PUT",
      body,
      headers,
    });
    expect(written.status).toBe(201);
    for (const id of ["n1", "n2", "n3"]) {
      const own = Number(/postgresql:\/\/127\.0\.0\.1:(\d+)/.exec(cluster.node(id).log())?.[1]);
      const client = await connected({
        host: "127.0.0.1",
        port: own,
        user: "me",
        database: "graph",
      });
      const { rows } = await untilSucceeds("the follower has it", async () => {
        const found = await client.query("select name from person");
        return found.rowCount === 1 && found;
      });
      expect(rows).toEqual([{ name: "Ann" }]);
      const shown = await client.query("show in_hot_standby");
      expect(shown.rows).toEqual([{ in_hot_standby: id === leader ? "off" : "on" }]);
      await client.end();
    }
    await cluster.close();
  });
});

describe("PostgreSQL clients", () => {
  it("psql describes database objects", requires("psql"), async () => {
    const commands = [
      "\\d",
      "\\d nodes",
      "\\d+ edges",
      "\\dt",
      "\\dv+",
      "\\dn",
      "\\l",
      "\\du",
      "\\df",
    ];
    const args = ["-X", "-v", "ON_ERROR_STOP=1", ...commands.flatMap((one) => ["-c", one])];
    const { stdout } = await run("psql", args, { env: environment() });
    expect(stdout).toContain("public | nodes | view | ann");
    expect(stdout).toMatch(/properties \| jsonb/);
  });

  it("psycopg reads, copies and uses pipeline mode", requires("psycopg"), async () => {
    const program = `
import psycopg, psycopg2
old = psycopg2.connect("").cursor()
old.execute("select %s + 1, now() is not null", (4,))
print(old.fetchall())
new = psycopg.connect("")
print(new.cursor(binary=True).execute("select %b::int8, 2.5::numeric, array[1, 2]", (7,)).fetchall())
with new.cursor().copy("copy (select 1, 'a') to stdout") as lines:
    print(list(lines.rows()))
with new.pipeline():
    print(new.execute("select 1").fetchone(), new.execute("select 2").fetchone())
`;
    const { stdout } = await run(PYTHON, ["-c", program], { env: environment() });
    expect(stdout.split("\n").slice(0, 4)).toEqual([
      "[(5, True)]",
      "[(7, Decimal('2.5'), [1, 2])]",
      "[('1', 'a')]",
      "(1,) (2,)",
    ]);
  });
});

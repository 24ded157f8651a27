import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { type Nornicd, startNornicd } from "../../harness/nornicd.ts";
import { run } from "../../support/nornicctl.ts";

const TOKENS = "write ada 0123456789abcdef\nread eve 0123456789fedcba\n";

const folder = mkdtempSync(path.join(tmpdir(), "sql-verb-"));
let server: Nornicd;
let place = "";
beforeAll(async () => {
  const tokens = path.join(folder, "tokens");
  writeFileSync(tokens, TOKENS);
  server = await startNornicd({
    dataDir: path.join(folder, "data"),
    environment: {
      NORNICDB_SQL_ENABLED: "true",
      NORNICDB_SQL_ADDR: "127.0.0.1:0",
      NORNICDB_AUTH_TOKENS_FILE: tokens,
    },
  });
  place = /postgresql:\/\/(127\.0\.0\.1:\d+)/.exec(server.log())?.[1] as string;
});
afterAll(async () => {
  await server.kill("SIGTERM");
  rmSync(folder, { recursive: true });
});

const sql = (args: readonly string[], input?: string | Buffer, token = "ada:0123456789abcdef") =>
  run(["sql", "--endpoint", server.url, "--token", token, ...args], {}, input);

const ROWS = `SELECT n, n = 1 AS first, nullif('a b', 'a b' || repeat('c', n - 1)) AS text, n * 1.5 AS x
  FROM generate_series(1, 2) n`;

it("prints a result as a table, JSON, CSV and plain values", async () => {
  expect((await sql([ROWS])).out).toBe(
    `+---+-------+------+-----+
| n | first | text | x   |
+---+-------+------+-----+
| 1 | t     | NULL | 1.5 |
| 2 | f     | a b  | 3.0 |
+---+-------+------+-----+
2 rows
`,
  );
  expect(JSON.parse((await sql([ROWS, "--json"])).out)).toEqual([
    { n: 1, first: true, text: null, x: 1.5 },
    { n: 2, first: false, text: "a b", x: 3 },
  ]);
  expect((await sql([ROWS, "--format", "csv"])).out).toBe(
    "n,first,text,x\r\n1,t,,1.5\r\n2,f,a b,3.0\r\n",
  );
  expect((await sql([ROWS, "--format", "plain"])).out).toBe("1\tt\t\t1.5\n2\tf\ta b\t3.0\n");
  const exact = `SELECT 9007199254740993 AS big, '{"a":[1]}'::jsonb AS doc, ARRAY['a'] AS list`;
  expect(JSON.parse((await sql([exact, "--json"])).out)).toEqual([
    { big: "9007199254740993", doc: { a: [1] }, list: "{a}" },
  ]);
  expect((await sql(["COPY (SELECT 1, 'a') TO STDOUT"])).out).toBe("1\ta\n");
});

it("stops a script at the first failed statement, and reports its line and column", async () => {
  const script =
    "CREATE TABLE steps (n int);\nINSERT INTO steps\n VALUES (1);\n\nSELECT\n  nosuch;\nDELETE FROM steps;";
  const { exit, out, err } = await sql([], script);
  expect([exit, out]).toEqual([1, "CREATE TABLE\nINSERT 0 1\n"]);
  expect(err).toContain('42703: column "nosuch" does not exist\nat line 2, column 3\n');
  expect(err).toContain("in the statement that begins on line 5\n");
  expect((await sql(["SELECT n FROM steps", "--format", "plain"])).out).toBe("1\n");
  const wrong = JSON.parse((await sql(["SELECT 1 +", "--json"])).err) as { error: object };
  expect(wrong.error).toMatchObject({ code: "42601", exit: 1 });
});

it("rolls back a transaction that is open at the end, and reports it", async () => {
  const begun = "CREATE TABLE IF NOT EXISTS o (n int);\nBEGIN;\nINSERT INTO o VALUES (1);\n";
  const ended = await sql([], begun);
  expect([ended.exit, ended.err]).toEqual([1, expect.stringContaining("ROLLED_BACK: ")]);
  expect((await sql([], `${begun}COMMIT;\nSELECT count(*) FROM o`)).out).toContain("| 1     |");
});

it("uses the first reachable address, and reports the errors of the others", async () => {
  const two = ["--endpoint", `postgresql://127.0.0.1:1,${place}`, "--format", "plain"];
  expect((await sql(["SELECT current_user", ...two])).out).toBe("ada\n");
  const gone = await sql(["SELECT 1", "--endpoint", "postgresql://127.0.0.1:1"]);
  expect([gone.exit, gone.err.startsWith("UNREACHABLE: 127.0.0.1:1: ")]).toEqual([3, true]);
  expect((await sql(["SELECT 1", "--endpoint", "postgresql://me@a"])).exit).toBe(64);
  const stranger = await sql(["SELECT 1", ...two], "", "ada:wrong");
  expect([stranger.exit, stranger.err]).toEqual([1, expect.stringContaining("--token")]);
  const reader = await sql(["CREATE TABLE t (n int)"], "", "eve:0123456789fedcba");
  expect([reader.exit, reader.err.startsWith("42501: ")]).toEqual([1, true]);
});

it("keeps carriage returns in the strings of a script, and ends a comment at one", async () => {
  const script = "SELECT 'a\r\nb' = E'a\\r\\nb';\r\n-- note\rSELECT length('a\rb');\r\n";
  expect((await sql(["--format", "plain"], script)).out).toBe("t\n3\n");
});

it("stops a script at invalid UTF-8, and accepts a genuine U+FFFD", async () => {
  const script = Buffer.concat([
    Buffer.from("CREATE TABLE encoded (v text);\nINSERT INTO encoded VALUES ('\ufffd ü');\n"),
    Buffer.from("INSERT INTO encoded VALUES ('Müller');\nDELETE FROM encoded;", "latin1"),
  ]);
  expect((await sql([], script)).err).toContain("line 3 is not valid UTF-8");
  expect((await sql(["SELECT v FROM encoded", "--format", "plain"])).out).toBe("\ufffd ü\n");
});

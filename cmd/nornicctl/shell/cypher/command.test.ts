import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { generate } from "selfsigned";
import { afterAll, beforeAll, expect, it } from "vitest";
import { loadConfig } from "../../../../pkg/config/index.ts";
import { startServer } from "../../../../pkg/database/server/index.ts";
import { silentLogger } from "../../../../pkg/runtime/index.ts";
import { run } from "../../../../test/support/nornicctl.ts";
import { startTestServer, type TestServer } from "../../../testing/index.ts";

let server: TestServer;
beforeAll(async () => {
  server = await startTestServer({
    cypher: ["CREATE (:Person {name: 'Ada', born: 1815})-[:KNOWS]->(:Person {name: 'Charles'})"],
  });
});
afterAll(() => server.close());

const cypher = (args: readonly string[], input?: string | Buffer) =>
  run(["cypher", "--endpoint", server.http, ...args], {}, input);

const PEOPLE = "MATCH (p:Person) RETURN p.name AS name, p.born AS born ORDER BY name";

it("prints a result as table, JSON, CSV and plain values", async () => {
  expect((await cypher([PEOPLE])).out).toBe(
    `+-----------+------+
| name      | born |
+-----------+------+
| "Ada"     | 1815 |
| "Charles" | null |
+-----------+------+
2 rows
`,
  );
  const people = [
    { name: "Ada", born: 1815 },
    { name: "Charles", born: null },
  ];
  expect(JSON.parse((await cypher([PEOPLE, "--json"])).out)).toEqual(people);
  expect(JSON.parse((await cypher([PEOPLE, "--format", "json"])).out)).toEqual(people);
  expect((await cypher([PEOPLE, "--format", "csv"])).out).toBe(
    "name,born\r\nAda,1815\r\nCharles,\r\n",
  );
  expect((await cypher([PEOPLE, "--format", "plain"])).out).toBe("Ada\t1815\nCharles\t\n");
});

it("CSV keeps its values, and protects formulas under --spreadsheet", async () => {
  const statement = "RETURN '=1+1' AS `@a`, -2 AS b, 'x;=1' AS c";
  expect(await cypher([statement, "--format", "csv"])).toMatchObject({
    out: '@a,b,c\r\n=1+1,-2,"x;=1"\r\n',
    err: expect.stringContaining("--spreadsheet"),
  });
  const safe = { out: `\uFEFF'@a,b,c\r\n'=1+1,-2,"x;=1"\r\n`, err: "" };
  expect(await cypher([statement, "--format", "csv", "--spreadsheet"])).toMatchObject(safe);
  expect(await cypher(["--spreadsheet"], `:format csv\n${statement};`)).toMatchObject(safe);
  expect((await cypher([statement, "--json", "--spreadsheet"])).err).toContain("does not apply");
});

it("JSON shows values as POST /query does", async () => {
  const statement = `MATCH p = (a:Person)-[k:KNOWS]->() RETURN a, k, p, 2.0 AS float, 9007199254740993 AS big,
    date('2026-01-31') AS day, point({x: 1, y: 2}) AS point, {a: [1, null]} AS map`;
  const { columns, rows } = (await (
    await fetch(`${server.http}/query`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ statement }),
    })
  ).json()) as { columns: string[]; rows: unknown[][] };
  const [row] = JSON.parse((await cypher([statement, "--json"])).out) as object[];
  expect(Object.keys(row ?? {})).toEqual(columns);
  expect(Object.values(row ?? {})).toEqual(rows[0]);
});

it("preserves parameter types and evaluates expressions", async () => {
  const given = [
    "n=1",
    "f=1.0",
    "zip=01234",
    'list=[1,"a"]',
    "day => date('2026-01-31') + duration('P1D')",
  ];
  const { out } = await cypher([
    "RETURN $n + 1 AS n, $f AS f, $zip AS zip, $list AS list, $day AS day",
    ...given.flatMap((one) => ["--param", one]),
  ]);
  expect(out.split("\n")[3]).toBe('| 2 | 1.0 | "01234" | [1, "a"] | 2026-02-01 |');
  const wrong = await cypher(["RETURN 1", "--param", "=1"]);
  expect([wrong.exit, wrong.err]).toEqual([64, expect.stringContaining("the name is missing")]);
});

it("reads a quoted :param as a string, and runs nothing that has two readings", async () => {
  const plain = (script: string) => cypher(["--format", "plain"], script);
  expect((await plain(":param name='Ada'\nRETURN $name;")).out).toBe("Ada\n");
  for (const [script, reason] of [
    [":param a=1; RETURN $a", "after the semicolon"],
    [":begin\nMATCH (n) SET n:Checked\n:commit", ":commit on line 3 may be a command or a label"],
    ["MATCH (n) SET n:Checked\n:exit", ":exit on line 2 may be a command or a label"],
    [":begin CREATE (:Checked);\n:commit", ":begin takes no argument"],
  ])
    expect(await plain(script)).toMatchObject({ exit: 64, err: expect.stringContaining(reason) });
  expect((await plain("MATCH (n:Checked) RETURN count(n)")).out).toBe("0\n");
});

it("stops at the first failing statement and reports its position", async () => {
  const script = "CREATE (:Step {n: 1});\n\nMATCH (n RETURN n;\nCREATE (:Step {n: 2});\n";
  const { exit, out, err } = await cypher([], script);
  expect(exit).toBe(1);
  expect(out).toBe("created 1 node, set 1 property, added 1 label\n");
  expect(err).toContain("Neo.ClientError.Statement.SyntaxError: ");
  expect(err).toContain('(line 1, column 10 (offset: 9))\n"MATCH (n RETURN n"\n');
  expect(err).toContain("in the statement that begins on line 3\n");
  const steps = await cypher(["MATCH (s:Step) RETURN s.n", "--format", "plain"]);
  expect(steps.out).toBe("1\n");
});

it("commits at :commit, and rolls back on an error or at the end of the input", async () => {
  const count = async () =>
    (await cypher(["MATCH (o:Order) RETURN count(o)", "--format", "plain"])).out;
  const begun = ":begin\nCREATE (:Order);\nMATCH (o:Order) RETURN count(o);\n";
  const ended = await cypher(["--format", "plain"], begun);
  expect([ended.exit, ended.out]).toEqual([1, "1\n"]);
  expect(ended.err).toContain("ROLLED_BACK: ");
  const failed = await cypher([], `${begun}RETURN $missing;\n`);
  expect(failed.err).toContain("the transaction is rolled back");
  expect(await count()).toBe("0\n");
  expect((await cypher([], `${begun}:commit\n`)).exit).toBe(0);
  expect(await count()).toBe("1\n");
  const alone = await cypher([], ":commit\n");
  expect([alone.exit, alone.err]).toEqual([64, expect.stringContaining("no transaction is open")]);
});

it("discovers Bolt over HTTP or uses the given URL, and reports a node without Bolt", async () => {
  const direct = await run(["cypher", "RETURN 1", "--format", "plain", "--endpoint", server.bolt]);
  expect(direct.out).toBe("1\n");
  const gone = await startTestServer();
  await gone.close();
  for (const endpoint of [gone.http, gone.bolt]) {
    const { exit, err } = await run(["cypher", "RETURN 1", "--endpoint", endpoint]);
    expect([exit, err.startsWith("UNREACHABLE: ")]).toEqual([3, true]);
  }
});

it("verifies Bolt over TLS against the given CA", async () => {
  const folder = mkdtempSync(path.join(tmpdir(), "cypher-tls-"));
  const { cert, private: key } = await generate([{ name: "commonName", value: "127.0.0.1" }], {
    keyType: "ec",
    extensions: [{ name: "subjectAltName", altNames: [{ type: 7, ip: "127.0.0.1" }] }],
  });
  const files = { cert: path.join(folder, "cert.pem"), key: path.join(folder, "key.pem") };
  writeFileSync(files.cert, cert);
  writeFileSync(files.key, key);
  const { config } = loadConfig({
    overrides: {
      data_dir: folder,
      "cluster.threads": "single",
      "http.addr": "127.0.0.1:0",
      "bolt.addr": "127.0.0.1:0",
      "tls.enabled": "true",
      "tls.cert_file": files.cert,
      "tls.key_file": files.key,
    },
  });
  const secure = await startServer(config, silentLogger);
  try {
    const args = ["cypher", "RETURN 1", "--format", "plain"];
    for (const endpoint of [secure.httpUrl ?? "", secure.boltUrl ?? ""]) {
      const trusted = await run([...args, "--endpoint", endpoint, "--ca-file", files.cert]);
      expect([trusted.err, trusted.out]).toEqual(["", "1\n"]);
      expect((await run([...args, "--endpoint", endpoint])).exit).toBe(3);
    }
  } finally {
    await secure.close();
    rmSync(folder, { recursive: true });
  }
});

it("stops a script at invalid UTF-8, and accepts a genuine U+FFFD", async () => {
  const script = Buffer.concat([
    Buffer.from("CREATE (:Encoded {name: '\ufffd ü'});\r\nCREATE (:Encoded\n"),
    Buffer.from("{name: 'Müller'});\nCREATE (:Encoded {name: 'later'});", "latin1"),
  ]);
  expect((await cypher([], script)).err).toContain("line 3 is not valid UTF-8");
  const names = await cypher(["MATCH (n:Encoded) RETURN n.name", "--format", "plain"]);
  expect(names.out).toBe("\ufffd ü\n");
});

it("accepts :use for the databases that exist, and stops at any other", async () => {
  const use = (line: string) => cypher(["--format", "plain"], `${line}\nRETURN 1;\n`);
  for (const line of [":use neo4j", ":USE `Neo4j`;", ":use system\r\n:use neo4j // the graph"])
    expect(await use(line)).toMatchObject({ exit: 0, out: "1\n", err: "" });
  expect(await use(":use movies")).toMatchObject({
    exit: 64,
    out: "",
    err: expect.stringContaining("the database movies does not exist"),
  });
});

import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { promisify } from "node:util";
import { gzipSync } from "node:zlib";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { openGraph } from "../../harness/library.ts";
import { PostgresProcess } from "../../harness/peers/postgres-process.ts";
import { requires } from "../../harness/prerequisites.ts";
import { TransferNode } from "../../harness/transfer.ts";
import { repetition } from "../../support/lane-sampling.ts";

const node = new TransferNode();
const APPLICATION = new URL("../clients/pg-dump/application.sql", import.meta.url).pathname;

const tables = async () =>
  (await node.sql("SELECT relname FROM pg_class WHERE relkind = 'r' ORDER BY 1")).flat();

describe("CSV into a table", () => {
  it("creates the table, and exports it again", async () => {
    const file = node.file(
      "new.csv",
      'Sales\n\nid;Unit Price;paid;note\n1;1.234,50;true;"a\tb\\"\n2;;false;""\n',
    );
    expect((await node.ctl(["import", "--table", "sales", file, "--dry-run"])).out).toMatch(
      /table rows +2/,
    );
    expect(await tables()).toEqual([]);
    expect((await node.ctl(["import", "--table", `sales=${file}`])).out).toContain(
      '"Unit Price" numeric',
    );
    expect((await node.ctl(["import", "--table", "sales", file])).err).toContain("--append");
    expect(await tables()).toEqual(["sales"]);
    await node.graph.export(node.file("out.csv"), { sql: "SELECT * FROM sales ORDER BY id;" });
    expect(readFileSync(node.file("out.csv"), "utf8")).toBe(
      'id,Unit Price,paid,note\r\n1,1234.50,t,"a\tb\\"\r\n2,,f,""\r\n',
    );
  });

  it("infers no numeric in which two values would be equal", async () => {
    const files = { "t.csv": "sku,price\n12.1,9.50\n12.10,7.2\n" };
    expect(await node.import("--table t t.csv", files)).toMatch(/^failed.*"sku" is ambiguous/s);
    expect(await node.import("--table t t.csv --column sku=string")).toContain("price numeric");
    expect(await node.sql("SELECT DISTINCT sku FROM t ORDER BY 1")).toEqual([["12.1"], ["12.10"]]);
  });

  it.each(["TRUNCATE t", "DROP TABLE t"])(
    "keeps empty rows and rows like the header after %s",
    async (statement) => {
      await node.sql(
        "CREATE TABLE t (a text, b text); INSERT INTO t VALUES ('x','y'), (NULL,NULL), ('',''), ('a','b')",
      );
      const before = await node.sql("SELECT * FROM t ORDER BY a");
      await node.graph.export(node.file("t.csv"), { table: "t" });
      await node.sql(statement);
      expect(
        await node.import("--table t t.csv --empty-rows skip --repeated-headers skip --dry-run"),
      ).toContain("2 skipped");
      expect(await node.import("--table t t.csv")).toContain("4 read: 4 created");
      expect(await node.sql("SELECT * FROM t ORDER BY a")).toEqual(before);
    },
  );

  it("updates rows by a key, and leaves their other columns", async () => {
    await node.sql(
      "CREATE TABLE t (id int PRIMARY KEY, v text, own int); INSERT INTO t VALUES (1, 'a', 7)",
    );
    expect(
      await node.import("--table t t.csv", { "t.csv": "ID,v\n1,it's\n2,\n2,x\n,y\n" }),
    ).toMatch(/^failed.*--key id/s);
    expect(await node.import("--table t t.csv --key v")).toContain("ADD UNIQUE");
    const line = "--table t t.csv --key ID --skip-bad-rows";
    for (const flag of ["--dry-run", "--existing keep"])
      expect(await node.import(`${line} ${flag}`)).toContain(
        "1 created, 1 matched, 0 skipped, 2 rejected",
      );
    expect(await node.sql("SELECT v FROM t ORDER BY id")).toEqual([["a"], [null]]);
    await node.import(line);
    expect(await node.sql("SELECT * FROM t ORDER BY id")).toEqual([
      ["1", "it's", "7"],
      ["2", null, null],
    ]);
  });

  it("skips and counts the unused rows of a spreadsheet", async () => {
    expect(
      await node.import("--table t t.csv", { "t.csv": "n,b\r\n1,x\r\nn,b\r\n,\r\n,\r\n" }),
    ).toContain("1 created, 0 matched, 3 skipped");
  });

  it("reports each row that the table refuses, and resumes after a correction", async () => {
    await node.sql("CREATE TABLE t (id int PRIMARY KEY, day date NOT NULL)");
    const source = (third: string) => ({
      table: "t",
      file: node.file("t.csv", `ID,Day\n1,31.01.2026\n2,2026-02-01\n${third}\n4,\n5,2026-02-02\n`),
    });
    const { badRows, rows } = await node.graph.import(source("x,2026-01-01"), { dryRun: true });
    expect([rows, badRows]).toMatchObject([
      3,
      [{ line: 4, reason: expect.stringMatching(/^column id: invalid input/) }, { line: 5 }],
    ]);
    await expect(node.graph.import(source("x,2026-01-01"))).rejects.toThrow(
      /line 4.*\nPart of the input/,
    );
    expect(await node.graph.import(source("3,2026-01-01"), { skipBadRows: true })).toMatchObject({
      rows: 2,
      badRowCount: 1,
    });
    expect(await node.sql("SELECT string_agg(id::text, '' ORDER BY id), min(day) FROM t")).toEqual([
      ["1235", "2026-01-01"],
    ]);
    expect(await tables()).toEqual(["t"]);
  });
});

describe("SQL scripts", () => {
  it("commit the statements between BEGIN and COMMIT together", async () => {
    const script =
      "CREATE TABLE t (n int);\nBEGIN;\nINSERT INTO t VALUES (1);\nINSERT INTO t VALUES ('x');\nCOMMIT;\nINSERT INTO t VALUES (2) -- last";
    const { badRows } = await node.graph.import(node.file("t.sql", script), { skipBadRows: true });
    expect([badRows.length, await node.sql("SELECT n FROM t")]).toEqual([1, [["2"]]]);
  });

  it("may call UTF-8 UNICODE, and lack the closing comment on request", async () => {
    const script =
      "-- PostgreSQL database dump\nSET client_encoding TO 'UNICODE';\nCREATE TABLE t (s text);\nINSERT INTO t VALUES ('é');\n";
    expect(await node.import("t.sql", { "t.sql": script })).toMatch(/^failed.*--allow-incomplete/s);
    await node.import("t.sql --allow-incomplete");
    expect(await node.sql("SELECT s FROM t")).toEqual([["é"]]);
  });

  it("are rejected before the first write if they are truncated", async () => {
    const file = node.file("cut.sql", "CREATE TABLE t (n int);\nCOPY t (n) FROM stdin;\n1\n");
    await expect(node.graph.import(file)).rejects.toThrow(/truncated after line 3\nNothing/);
    expect(await tables()).toEqual([]);
  });
});

it("imports and exports tables in the library without a SQL listener", async () => {
  const graph = await openGraph();
  try {
    await graph.import(APPLICATION);
    expect(await graph.export(node.file("embedded.jsonl"))).toMatchObject({ rows: 7 });
  } finally {
    await graph.close();
  }
  await node.sql('CREATE TABLE "user" (n int)');
  await expect(node.graph.import(node.file("embedded.jsonl"))).rejects.toThrow(
    /relations that exist: public."user"/,
  );
});

describe("beside PostgreSQL", requires("psql", "postgres"), () => {
  let postgres: PostgresProcess;
  const run = async (program: string, ...args: string[]) => {
    const env = { ...process.env, PGTZ: "UTC", PGCLIENTENCODING: "UTF8" };
    return (await promisify(execFile)(program, args, { env, maxBuffer: 2 ** 27 })).stdout;
  };
  const psql = (url: string, ...args: string[]) =>
    run("psql", "-XqAt", "-v", "ON_ERROR_STOP=1", ...args, url);
  const dump = async (url: string) =>
    (await run("pg_dump", "--no-owner", url)).replace(/^(--|\\(un)?restrict ).*\n/gm, "");

  async function database(name: string, file: string): Promise<string> {
    const server = `postgresql://postgres@127.0.0.1:${postgres.port}`;
    await psql(server, "-c", `CREATE DATABASE ${name} TEMPLATE template0 ENCODING UTF8`);
    await psql(`${server}/${name}`, "-f", file);
    return `${server}/${name}`;
  }

  beforeAll(async () => {
    postgres = await PostgresProcess.start();
  });
  afterAll(() => postgres?.stop());

  it("a dump goes in, through .jsonl, and out as the same database", async () => {
    const original = await database("original", APPLICATION);
    await run("pg_dump", "--no-owner", "--encoding=LATIN1", "-f", node.file("in.sql"), original);
    expect(await node.ctl(["import", node.file("in.sql")])).toMatchObject({ exit: 0, err: "" });
    await node.ctl(["export", node.file("all.jsonl")]);
    await node.clear();
    await node.ctl(["import", node.file("all.jsonl")]);
    await node.ctl(["export", node.file("out.sql")]);
    const restored = await database("restored", node.file("in.sql"));
    expect(await dump(await database("copy", node.file("out.sql")))).toBe(await dump(restored));
  });

  it(
    "a dump has tables larger than a transaction, which reference themselves and later tables",
    repetition(),
    async () => {
      // The rows of `a` exceed the 16 MiB of a transaction, and so do the entries of its unique key.
      const script = `
      CREATE TABLE z (id int PRIMARY KEY);
      CREATE TABLE a (id int PRIMARY KEY, code text UNIQUE, z int NOT NULL REFERENCES z, next int REFERENCES a);
      INSERT INTO z SELECT generate_series(0, 9);
      INSERT INTO a SELECT n, lpad(n::text, 900), n % 10, CASE WHEN n % 500 = 1 THEN 21001 - n END
        FROM generate_series(1, 21000) n`;
      const original = await database("large", node.file("large-source.sql", script));
      await node.graph.import(
        node.file("large.sql.gz", gzipSync(await run("pg_dump", "--no-owner", original))),
      );
      const query =
        "SELECT count(*), sum(id::bigint * z), sum(id::bigint * next), max(code) FROM a";
      expect(`${(await node.sql(query))[0]?.join("|")}\n`).toBe(await psql(original, "-c", query));
      expect(await node.sql("SELECT count(*) FROM pg_constraint")).toEqual([["5"]]);
    },
  );
});

import { expect, it } from "vitest";
import { TransferNode } from "../../harness/transfer.ts";

const node = new TransferNode();
const cypher = (args: readonly string[], input?: string | Buffer) =>
  node.ctl(["cypher", "--format", "plain", ...args], input);
const sql = (args: readonly string[], input?: string | Buffer) =>
  node.ctl(["sql", "--format", "plain", ...args], input);
const utf16 = (text: string) => Buffer.from(`\ufeff${text}`, "utf16le");

it("run scripts from files, also nested", async () => {
  node.file("inner.cypher", "RETURN $a + $b, 'é';\r\nRETURN nope;");
  const file = node.file(
    "outer.cypher",
    ":param {a: 1,\n b: size('}')}\n:source inner.cypher\nRETURN 3;",
  );
  expect(await cypher(["-f", file])).toMatchObject({
    out: "2\té\n",
    err: expect.stringMatching(/line 2\nin .*inner.cypher\n.*line 3\nin .*outer.cypher/),
  });
  node.file("inner.sql", "SELECT 'é';");
  expect((await sql(["--file", node.file("outer.sql", "\ufeff\\i inner.sql\nSELECT 2")])).out).toBe(
    "é\n2\n",
  );
  expect((await cypher(["-f", node.file("missing.cypher")])).err).toMatch(/^ENOENT/);
  expect((await cypher(["-f", node.file("loop.cypher", ":source loop.cypher")])).err).toContain(
    "nested too deeply",
  );
});

it("refuse scripts and arguments that are not UTF-8", async () => {
  for (const shell of [cypher, sql]) {
    expect((await shell([], utf16("help"))).err).toMatch(/line 1 is not valid UTF-8.*as UTF-8/s);
    expect((await shell(["SELECT 'M\ufffdller'"])).err).toMatch(/^INVALID_ENCODING/);
  }
});

it("understand the same words", async () => {
  await node.graph.query("CREATE (:Ship)-[:SAILS]->()");
  await node.sql("CREATE TABLE ports (id int PRIMARY KEY)");
  for (const shell of [cypher, sql]) {
    for (const word of ["help", ":help", "\\?"])
      expect((await shell([], word)).out).toContain(":source FILE");
    for (const word of ["exit", "quit;", ":exit", "\\q"])
      expect(await shell([], `${word}\nnonsense;`)).toMatchObject({ exit: 0, out: "" });
    for (const word of [":schema", "\\dt"])
      expect((await shell([], word)).out).toContain(shell === sql ? "ports" : "Ship");
    expect((await shell([], "\\x")).err).toContain("unknown command \\x");
  }
  expect((await sql([], "\\d ports\nSELECT 1 AS\nhelp;")).out).toBe("id\tinteger\tf\n1\n");
});

it("write CSV that LOAD CSV reads back, with null and the empty string", async () => {
  const { out } = await node.ctl([
    "cypher",
    "--format",
    "csv",
    "RETURN '' AS a, null AS b, 1 AS c",
  ]);
  node.file("back.csv", out);
  expect(await node.values("LOAD CSV WITH HEADERS FROM 'file:///back.csv' AS r RETURN r")).toEqual([
    { a: "", b: null, c: "1" },
  ]);
});

it("show the warnings of LOAD CSV about unknown columns and dropped values", async () => {
  node.file("h.csv", "ID,Name\n1,a\n2,x, Ltd.\n3,y, Inc.\n");
  const load = "LOAD CSV WITH HEADERS FROM 'file:///h.csv?extraColumns=ignore' AS r";
  const { out, err } = await cypher([
    `${load} CREATE (h:H {id: r.id, name: r['Name']}) RETURN h.name`,
  ]);
  expect(out).toBe("a\nx\ny\n");
  expect(err.split("\n")).toEqual([
    "warning: The file has no column `id`. Did you mean `ID`?",
    expect.stringMatching(/were dropped.*: h.csv, line 3 and 1 more$/),
    "",
  ]);
  expect((await cypher([`${load} WITH {k: r.ID} AS r RETURN r.k`])).err).not.toContain("no column");
});

import { describe, expect, it } from "vitest";
import { TransferNode } from "../../harness/transfer.ts";

const node = new TransferNode();

const nodes = () => node.values("MATCH (n) RETURN properties(n) ORDER BY n.id, n.name");
const links = () =>
  node.values(
    "MATCH (a)-[r]->(b) RETURN a.id + '>' + b.id + coalesce(' ' + r.w, '') AS link ORDER BY link",
  );
const threeNodes = () => node.import("--nodes P=p.csv", { "p.csv": "id\n1\n2\n3\n" });
const relate = (text: string, flags = "") =>
  node.import(`--relationships R=r.csv${flags}`, { "r.csv": text });

describe("endpoints", () => {
  const FILES = {
    "p.csv": "id,name\n1,Ada\n2,Bo\n",
    "m.csv": "movie_no,title\n1,Up\n2,Heat\n",
    "r.csv": "person_id,movie_no\n1,2\n",
  };
  const NODES = "--nodes Person=p.csv --nodes Movie=m.csv";
  const LIKES = "--relationships LIKES=r.csv --from person_id --to movie_no";
  const liked = () => node.values("MATCH (a)-->(b) RETURN [a.name, b.title]");

  it.each([
    ["the same import", "", `${NODES} ${LIKES}`],
    ["an earlier import", NODES, LIKES],
  ])(
    "are not taken from another label if the nodes of %s have no id",
    async (_name, before, line) => {
      if (before) await node.import(before, FILES);
      expect(await node.import(line, FILES)).toMatch(/^failed.*may refer to Movie.*--key Movie:/s);
      expect(await liked()).toEqual([]);
      expect(await node.import(`${line} --key Movie:movie_no`)).toContain(
        "(:Person {id: person_id})-[:LIKES]->(:Movie {movie_no: movie_no})",
      );
      expect(await liked()).toEqual([["Ada", "Heat"]]);
    },
  );

  it("need a label if only their values point to a file without ids", async () => {
    const files = { ...FILES, "r.csv": "from,to\n1,2\n" };
    expect(await node.import(`${NODES} --relationships LIKES=r.csv`, files)).toMatch(
      /^failed.*may refer to Movie/s,
    );
  });

  it("need a label if stored nodes of another label have such values", async () => {
    await threeNodes();
    await node.graph.query("UNWIND [1, 2] AS id CREATE (:Q {id: id})");
    expect(await relate("from,to\n1,2\n")).toMatch(/^failed.*may refer to Q.*--from Q:from/s);
    expect(await links()).toEqual([]);
    await relate("from,to\n1,2\n", " --from P:from --to Q:to");
    expect(await node.values("MATCH (a:P)-->(b:Q) RETURN [a.id, b.id]")).toEqual([[1, 2]]);
  });

  it("are found among nodes that Cypher has created, unless two have the key", async () => {
    await node.graph.query("UNWIND [1, '2', 3, 3] AS id CREATE (:P {id: id})");
    expect(await relate("from,to\n1,2\n1,3\n", " --skip-bad-rows")).toMatch(/line 3: .*ambiguous/);
    expect(await links()).toEqual(["1>2"]);
  });

  it.each([
    '# comment, "open\n1 3\n3  4 \n',
    "# Nodes: 3\n# FromNodeId\tToNodeId\n1\t3\n# more\n3\t4\n",
    "% konect\r\n1,3\r\n3,4",
    "source target\n1 3\n3 4\n",
  ])("are created for the edge list %j", async (text) => {
    await node.graph.query("CREATE (:N {id: 3, name: 'kept'})");
    expect(await relate(text)).toMatch(/^failed.*--create-endpoints/s);
    expect(await relate(text, " --create-endpoints N")).toMatch(/nodes +2 created/);
    expect(await relate(text, " --create-endpoints")).toContain("0 created, 2 matched");
    expect([await nodes(), await links()]).toEqual([
      [{ id: 1 }, { id: 3, name: "kept" }, { id: 4 }],
      ["1>3", "3>4"],
    ]);
  });
});

describe("nodes", () => {
  const load = (text: string, flags = "") =>
    node.import(`--nodes P=p.csv${flags}`, { "p.csv": text });

  it.each(["RETURN 1", "CREATE CONSTRAINT FOR (p:P) REQUIRE p.id IS UNIQUE"])(
    "match by their id column after %s",
    async (statement) => {
      await node.graph.query(statement);
      await node.graph.query("CREATE (:P:Q {id: 1, own: true})");
      expect(await load("id,n,m\n1,a,x\n")).toContain("0 created, 1 updated");
      expect(await load("id,n,m\n1,b,\n")).toMatch(/^failed.*--existing update/s);
      expect(await load("id,n,m\n1,b,\nx2,c,\n", " --key id")).toContain("1 created, 1 updated");
      expect(await node.values("MATCH (n:P:Q) RETURN properties(n)")).toEqual([
        { id: 1, n: "b", own: true },
      ]);
    },
  );

  it("stay apart from those with an id prefix", async () => {
    for (const flags of [" --id-prefix a", "", " --id-prefix b"]) await load("id\n1\n", flags);
    expect(await nodes()).toHaveLength(3);
  });

  it("never overwrite a node that has their id and another key", async () => {
    await load("id,name\n1,Ada\n");
    for (let round = 0; round < 2; round += 1) await load("id,name\n1,Bo\n2,Ada\n", " --key name");
    expect(await nodes()).toEqual([
      { id: 1, name: "Bo" },
      { id: 2, name: "Ada" },
    ]);
  });

  it.each([
    ["a,b\n1,2\n1,2\n", "a,b", "line 3: an earlier row has the same key P:a,b"],
    ["a,b\n1,\n", "a,b", "line 2: it has no value for the key"],
    ["a,b\n1,2\n", "Q:a", 'has the label or type "Q"'],
  ])("of %j are rejected with --key %s", async (text, key, message) => {
    expect(await load(text, ` --key ${key}`)).toContain(message);
    expect(await nodes()).toEqual([]);
  });

  it("without an id are not doubled by an extended file", async () => {
    await load("name\nAda\n");
    expect(await load("name\nAda\nBo\n")).toMatch(/^failed.*--append/s);
    await load("name\nAda\nBo\n", " --existing update");
    expect(await nodes()).toEqual([{ name: "Ada" }, { name: "Bo" }]);
  });

  it("of an export lend their relationships to a node that was created again", async () => {
    await node.graph.query("CREATE CONSTRAINT FOR (c:Customer) REQUIRE c.id IS UNIQUE");
    await node.graph.query(
      "UNWIND [1, 2] AS id CREATE (:Customer {id: id, name: 'old'})-[:R]->(:Order {id: 10 * id})",
    );
    await node.graph.export(node.file("lost.jsonl"), {
      query: "MATCH (c:Customer)-[r]-() RETURN c, r",
    });
    await node.graph.query("MATCH (c:Customer) DETACH DELETE c");
    await node.graph.query("MERGE (:Customer {id: 1, name: 'new'})");
    expect(await node.import("lost.jsonl")).toMatch(/^failed.*--key Customer:id/s);
    await node.import("lost.jsonl --key Customer:id");
    expect(await links()).toEqual(["1>10", "2>20"]);
    expect((await nodes()).slice(0, 2)).toEqual([
      { id: 1, name: "new" },
      { id: 2, name: "old" },
    ]);
  });
});

describe("relationships", () => {
  it.each([
    ["id", ""],
    ["no", " --id no"],
  ])("match by the column %s", async (name, flags) => {
    await threeNodes();
    const text = (end: number) => `${name},from,to\ne1,1,2\ne2,2,3\ne3,3,${end}\n`;
    await relate(text(9), `${flags} --skip-bad-rows`);
    expect(await relate(text(1), flags)).toContain("3 read: 1 created, 2 matched");
    expect(await relate(text(2), flags)).toMatch(/^failed.*--existing update/s);
    await relate(text(2), `${flags} --existing update`);
    expect(await links()).toEqual(["1>2", "2>3", "3>2"]);
  });

  it("may repeat the values of a column named id", async () => {
    await threeNodes();
    await relate("id,from,to\n7,1,2\n7,1,3\n");
    expect(await links()).toEqual(["1>2", "1>3"]);
  });

  it("without a key are added again only on request", async () => {
    await threeNodes();
    await relate("from,to,w\n1,2,10\n");
    expect(await relate("from,to,w\n1,2,10\n")).toContain("--append adds them again");
    const extended = "from,to,w\n1,2,10\n1,2,10\n2,3,5\n";
    expect(await relate(extended)).toMatch(
      /^failed.*line 2 equals a stored relationship.*--append/s,
    );
    expect(await relate(extended, " --existing update")).toContain("2 created, 1 matched");
    expect(await relate("from,to,w\n2,3,6\n", " --existing update")).toMatch(
      /^failed.*--key R:from,to/s,
    );
    await relate("from,to,w\n2,3,6\n", " --key from,to");
    await relate("from,to,w\n1,2,10\n", " --append");
    expect(await relate("from,to,w\n2,3,7\n")).toContain("--key R:from,to updates");
    expect(await links()).toEqual(["1>2 10", "1>2 10", "1>2 10", "2>3 6", "2>3 7"]);
  });

  it("of two equal files in one import are all created, once", async () => {
    await threeNodes();
    const files = { "mon.csv": "from,to\n1,2\n", "tue.csv": "from,to\n1,2\n" };
    for (let round = 0; round < 2; round += 1)
      await node.import("--relationships R=mon.csv --relationships R=tue.csv", files);
    expect(await links()).toEqual(["1>2", "1>2"]);
  });
});

describe("a script whose first writes have been undone", () => {
  it.each(["TRUNCATE t", "DELETE FROM t WHERE n = 1"])(
    "is not resumed after %s",
    async (statement) => {
      await node.sql("CREATE TABLE t (n int)");
      const files = (last: string) => ({
        "s.sql": ["1", "2", last].map((n) => `INSERT INTO t VALUES (${n});\n`).join(""),
      });
      await node.import("s.sql", files("'x'"));
      await node.sql(statement);
      expect(await node.import("s.sql", files("3"))).toMatch(
        /^failed.*missing from the table t.*--restart/s,
      );
      expect(await node.import("s.sql --resume --dry-run")).toContain("1 executed, 2 skipped");
      await node.sql("TRUNCATE t");
      await node.import("s.sql --restart");
      expect(await node.sql("SELECT sum(n) FROM t")).toEqual([["6"]]);
    },
  );

  it.each([
    ["", 0],
    [":A", 5],
  ])("is not resumed without its nodes (%s) beside %i others", async (label, others) => {
    await node.graph.query(`UNWIND range(1, ${others}) AS n CREATE (:Other)`);
    const files = (last: string) => ({
      "s.cypher": ["1", "2", last].map((n) => `CREATE (${label} {n: ${n}});\n`).join(""),
    });
    await node.import("s.cypher", files("1 / 0"));
    await node.graph.query("MATCH (a) WHERE a.n > 0 DELETE a");
    expect(await node.import("s.cypher", files("3"))).toMatch(
      /^failed.*missing from the graph.*--restart/s,
    );
    await node.import("s.cypher --restart");
    expect(await node.values("MATCH (a) RETURN sum(a.n)")).toEqual([6]);
  });
});

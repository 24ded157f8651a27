import { existsSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { gunzipSync, gzipSync } from "node:zlib";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { NORNICCTL } from "../../harness/nornicd.ts";
import { runNode } from "../../harness/run-program.ts";
import { TransferNode } from "../../harness/transfer.ts";

const node = new TransferNode();

const TEXT = ' <a href="x">,;\t\r\n\\N =1+1 \u0001 é😀 ';
const SAMPLE = `
  CREATE (a:Person:\`odd label\` {name: $text, empty: '', digits: '007', marker: 'NULL', \`$ref\`: 1,
      big: 9223372036854775807, small: -9223372036854775808, whole: 1.0, huge: 1e300, zero: -0.0,
      wide: 1152921504606846976.0, label: 'x', labels: 'y', \`a:b\`: true, none: [], words: ['a;b', ''],
      numbers: [1, 2], floats: [1.0, 2.5], place: point({latitude: 1.5, longitude: 2, height: 3})}),
    (b {name: 5}), (a)-[:KNOWS {since: 1999, label: 'z'}]->(b), (a)-[:KNOWS {since: 1999, label: 'z'}]->(b),
    (b)-[:\`SELF LOOP\`]->(b)`;
const TYPED = `
  CREATE (:Typed {day: date('2026-01-31'), at: datetime('2026-01-31T12:00:00.5[Europe/Berlin]'),
    clock: time('12:00+01:00'), local: localtime('23:59:59'), wall: localdatetime('2026-01-31T00:00'),
    span: duration('P1Y2M-3DT4.5S'), days: [date('2026-01-01')], nan: 0.0/0.0, infinity: -1.0/0.0})`;

describe("export, then import", () => {
  it.each(["jsonl", "jsonl.gz", "csv", "tsv.gz", "graphml", "cypher", "json"])(
    "keeps the graph in a .%s file",
    async (extension) => {
      await node.graph.query(SAMPLE, { text: TEXT });
      if (extension !== "json") await node.graph.query(TYPED);
      const withIds = extension !== "cypher";
      const before = await node.content({ withIds });
      const file = node.file(`graph.${extension}`);
      expect(await node.ctl(["export", file])).toMatchObject({ exit: 0, err: "" });
      await node.clear();
      expect(await node.ctl(["import", file])).toMatchObject({ exit: 0, err: "" });
      expect(await node.content({ withIds })).toEqual(before);
    },
  );

  it("keeps the graph in the two files of neo4j-admin, and in CSV for spreadsheets", async () => {
    await node.graph.query(SAMPLE, { text: "=1+1" });
    const before = await node.content({ withIds: false });
    const files = { nodes: node.file("n.csv"), relationships: node.file("r.csv") };
    await node.graph.export(files, { spreadsheet: true });
    expect(readFileSync(files.relationships, "utf8")).toMatch(
      /^\ufeff:START_ID,:END_ID,:TYPE,label:string,since:long\r\n/,
    );
    expect(readFileSync(files.nodes, "utf8")).toContain(",'=1+1,");
    await node.clear();
    const source = {
      nodes: [{ file: files.nodes }],
      relationships: [{ file: files.relationships }],
    };
    await node.graph.import(source, { spreadsheet: true });
    expect(await node.content({ withIds: false })).toEqual(before);
  });

  it.each(["jsonl", "csv", "graphml"])(
    "keeps generated documents in a .%s file",
    async (extension) => {
      const value = fc.oneof(
        fc.jsonValue({ maxDepth: 2 }),
        fc.string({ unit: "binary" }),
        fc.double(),
        fc.uint8Array(),
      );
      const values = (await fc.sample(value, { seed: 7, numRuns: 400 })).filter(
        (one) => one !== null && !JSON.stringify(one).includes("__proto__"),
      );
      await node.graph.write(
        values.map((one, at) => ({ op: "put_node", id: `n${at}`, properties: { value: one } })),
      );
      const before = await node.content();
      await node.graph.export(node.file(`generated.${extension}`));
      await node.clear();
      await node.graph.import(node.file(`generated.${extension}`));
      expect(await node.content()).toEqual(before);
    },
  );

  it.each(["jsonl", "cypher"])("keeps indexes and constraints in a .%s file", async (extension) => {
    for (const statement of [
      "CREATE CONSTRAINT one FOR (p:P) REQUIRE (p.a, p.`$b`) IS NODE KEY",
      "CREATE CONSTRAINT two FOR ()-[r:R]-() REQUIRE r.w IS :: FLOAT",
      "CREATE INDEX FOR (p:P) ON (p.name)",
      "CREATE INDEX FOR ()-[r:R]-() ON (r.since)",
      "CREATE FULLTEXT INDEX words FOR (p:P|Q) ON EACH [p.name]",
      "CREATE VECTOR INDEX near FOR (p:P) ON (p.v) OPTIONS {indexConfig: {`vector.dimensions`: 2}}",
    ])
      await node.graph.query(statement);
    const schema = async () => [
      ...(await node.values(
        "SHOW INDEXES YIELD name, createStatement RETURN [name, createStatement] ORDER BY name",
      )),
      ...(await node.values(
        "SHOW CONSTRAINTS YIELD name, createStatement RETURN createStatement ORDER BY name",
      )),
    ];
    const before = await schema();
    await node.graph.export(node.file(`schema.${extension}`));
    await node.clear();
    await node.graph.import(node.file(`schema.${extension}`));
    expect(await schema()).toEqual(before);
  });

  it("goes through a pipe", async () => {
    await node.graph.query(SAMPLE, { text: TEXT });
    const before = await node.content();
    const { bytes } = await node.ctl(["export", "-"]);
    await node.clear();
    expect((await node.ctl(["import", "-", "--format", "jsonl"], gzipSync(bytes))).exit).toBe(0);
    expect(await node.content()).toEqual(before);
  });
});

describe("export", () => {
  it("reads the graph and the tables at one position while writes continue", async () => {
    await node.sql("CREATE TABLE ticks (n int PRIMARY KEY)");
    const padding = "x".repeat(500);
    await node.graph.query("UNWIND range(1, 3000) AS i CREATE (:Filler {padding: $padding})", {
      padding,
    });
    const { receipt } = await node.graph.put("0");
    let isExporting = true;
    const writing = (async () => {
      for (let n = 1; isExporting; n += 1) {
        await node.graph.put(String(n), { labels: ["Tick"] });
        await node.sql(`INSERT INTO ticks VALUES (${n})`);
      }
    })();
    const results = [];
    for (let round = 0; round < 4; round += 1)
      results.push(await node.graph.export(node.file("ticks.jsonl")));
    isExporting = false;
    await writing;
    // Each write is one log entry, and they alternate.
    for (const { nodes, rows, position } of results) {
      const entries = (position?.index ?? 0) - receipt.index;
      expect([nodes - 3001, rows]).toEqual([Math.ceil(entries / 2), Math.floor(entries / 2)]);
    }
    expect(results.at(-1)?.rows).toBeGreaterThan(0);
  });

  it("writes a result as rows, and protects formulas only on request", async () => {
    const query = "UNWIND ['=1+1', '', null, -5, 1.0, [1, 'a']] AS v RETURN v, $p AS `a,b`";
    const args = [
      "export",
      node.file("rows.csv.gz"),
      "--query",
      query,
      "--param",
      "p => date('2026-01-31')",
    ];
    const lines = () =>
      gunzipSync(readFileSync(node.file("rows.csv.gz")))
        .toString()
        .replaceAll(",2026-01-31", "");
    expect((await node.ctl(args)).out).toContain("--spreadsheet prevents that");
    expect(lines()).toBe('v,"a,b"\r\n=1+1\r\n""\r\n\r\n-5\r\n1.0\r\n"[1,""a""]"\r\n');
    await node.ctl([...args, "--spreadsheet"]);
    expect(lines()).toBe('\ufeffv,"a,b"\r\n\'=1+1\r\n""\r\n\r\n-5\r\n1.0\r\n"[1,""a""]"\r\n');
    await node.graph.export(node.file("rows.jsonl"), {
      query: "RETURN $n + 0.0 AS n",
      parameters: { n: 1 },
    });
    expect(readFileSync(node.file("rows.jsonl"), "utf8")).toBe('{"n":{"$float":1}}\n');
  });

  it("leaves the file unchanged when it fails", async () => {
    const file = node.file("kept.csv", "old");
    for (const query of ["UNWIND range(50000, 0, -1) AS n RETURN 1 / n", "CREATE (n) RETURN n"])
      expect((await node.ctl(["export", file, "--query", query])).exit).toBe(1);
    expect(readFileSync(file, "utf8")).toBe("old");
    expect(readdirSync(node.file("")).filter((name) => name.includes("partial"))).toEqual([]);
    await node.graph.query("CREATE ()-[:R]->()");
    const { err } = await node.ctl([
      "export",
      node.file("r.graphml"),
      "--query",
      "MATCH ()-[r]->() RETURN r",
    ]);
    expect([err, existsSync(node.file("r.graphml"))]).toEqual([
      expect.stringContaining("without both of its nodes"),
      false,
    ]);
  });
});

describe("import into existing data", () => {
  async function loseTwoNodes(): Promise<string> {
    await node.graph.query("CREATE (a:Lost {k: 1})-[:R]->(b:Lost {k: 2})-[:R]->(:Kept {k: 3})");
    const query = "MATCH (n:Lost) OPTIONAL MATCH p = (n)--() RETURN n, collect(p)";
    expect(await node.graph.export(node.file("lost.jsonl"), { query })).toMatchObject({
      nodes: 3,
      relationships: 2,
    });
    await node.graph.query("MATCH (n:Lost) DETACH DELETE n");
    await node.graph.query("MATCH (n:Kept) SET n.k = 4");
    return node.file("lost.jsonl");
  }
  const path = () =>
    node.values("MATCH p = (:Lost)-->(:Lost)-->(:Kept) RETURN [n IN nodes(p) | n.k]");

  it("keeps later writes, and attaches relationships to existing nodes", async () => {
    const file = await loseTwoNodes();
    const expected = { nodes: { created: 2, kept: 1 }, relationships: { created: 2 } };
    expect(await node.graph.import(file, { dryRun: true })).toMatchObject(expected);
    expect(await path()).toEqual([]);
    expect(await node.graph.import(file)).toMatchObject(expected);
    expect(await path()).toEqual([[1, 2, 4]]);
    expect(await node.graph.import(file)).toMatchObject({ nodes: { created: 0, unchanged: 2 } });
  });

  it("fails or replaces on request", async () => {
    const file = await loseTwoNodes();
    await expect(node.graph.import(file, { existing: "fail" })).rejects.toThrow(
      /exists with other content.*\nNothing was imported/,
    );
    expect(await node.graph.import(file, { existing: "replace" })).toMatchObject({
      nodes: { replaced: 1 },
    });
    expect(await path()).toEqual([[1, 2, 3]]);
  });

  it("finds constraint violations before it writes", async () => {
    const file = await loseTwoNodes();
    await node.graph.query("CREATE CONSTRAINT keys FOR (n:Lost) REQUIRE n.k IS UNIQUE");
    await node.graph.put("new", { labels: ["Lost"], properties: { k: 2 } });
    await expect(node.graph.import(file)).rejects.toThrow(
      /constraint "keys": node "new" has the same value.*\nNothing/,
    );
    expect(await node.graph.import(file, { skipBadRows: true })).toMatchObject({
      nodes: { created: 1 },
      badRowCount: 3,
    });
  });

  it("names the line of a record that only the node refuses", async () => {
    await node.graph.query("CREATE CONSTRAINT FOR (n:A) REQUIRE n.k IS :: INTEGER");
    const lines = [1, 2, "x", 4].map((k, id) =>
      JSON.stringify({ type: "node", id, labels: ["A"], properties: { k } }),
    );
    const result = await node.graph.import(node.file("types.json", lines.join("\n")), {
      skipBadRows: true,
    });
    expect(result).toMatchObject({ nodes: { created: 3 }, badRows: [{ line: 3 }] });
  });
});

describe("files of other programs", () => {
  it("reads APOC's JSON Lines, with relationships before their nodes", async () => {
    const file = node.file(
      "apoc.json",
      `{"id":"0","type":"relationship","label":"R","properties":{"w":1.0},"start":{"id":"0","labels":["A"]},"end":{"id":"1"}}\r
      {"type":"node","id":"0","labels":["A"],"properties":{"n":9007199254740993,"s":"1.0","p":{"crs":"wgs-84","latitude":1.0,"longitude":2.0,"height":null}}}

      {"type":"node","id":1}`,
    );
    await node.graph.import(file, { idPrefix: "x" });
    expect(
      await node.values("MATCH (a:A)-[r:R]->(b) RETURN [properties(a), r.w, elementId(b)]"),
    ).toEqual([
      [
        { n: { $int: "9007199254740993" }, p: { $point: [4326, 2, 1] }, s: "1.0" },
        { $float: 1 },
        "x1",
      ],
    ]);
  });

  it.each(["le", "be"])("reads GraphML in UTF-16%s by its byte-order mark", async (order) => {
    const xml = `\ufeff<?xml version="1.0" encoding="UTF-16"?>
      <graphml><graph><node id="a" labels=":Grün"/></graph></graphml>`;
    const bytes = Buffer.from(xml, "utf16le");
    await node.graph.import(node.file("wide.graphml", order === "le" ? bytes : bytes.swap16()));
    expect(await node.values("MATCH (a) RETURN labels(a)")).toEqual([["Grün"]]);
  });

  it("reads GraphML with defaults, lists, drawing styles and repeated edge ids", async () => {
    const xml = `<?xml version="1.0" encoding="ISO-8859-1"?>
      <graphml xmlns:y="urn:y">
        <key id="v" for="node" attr.name="labelV"/><key id="e" for="edge" attr.name="labelE"/>
        <key id="c" for="node" attr.name="colour" attr.type="string"><default>gr\xfcn</default></key>
        <key id="n" for="node" attr.name="n" attr.type="string" attr.list="long"/>
        <key id="n" for="edge" attr.name="n" attr.type="float"/>
        <graph edgedefault="undirected">
          <edge id="0" source="a" target="b"><data key="n">2</data></edge>
          <edge id="0" source="b" target="a"><data key="e">BACK</data></edge>
          <node id="a"><data key="v">A</data><data key="n">[1,2]</data><data key="g"><y:Shape/></data></node>
          <node id="b" labels=":B:C"><data key="c"><![CDATA[<red>]]> &amp;\r\nblue</data></node>
        </graph>
      </graphml>`;
    const { warnings } = await node.graph.import(
      node.file("tools.graphml", Buffer.from(xml, "latin1")),
    );
    expect(warnings).toEqual([
      expect.stringContaining("undirected"),
      expect.stringContaining("drawing styles"),
    ]);
    expect(
      await node.values(
        "MATCH (a)-[r]->() RETURN [labels(a), properties(a), type(r), r.n] ORDER BY type(r)",
      ),
    ).toEqual([
      [["B", "C"], { colour: "<red> &\nblue" }, "BACK", null],
      [["A"], { colour: "grün", n: [1, 2] }, "RELATED", { $float: 2 }],
    ]);
  });

  it("keeps the groups of a nested GraphML graph", async () => {
    const xml = `<graphml><graph><node id="g"><graph>
      <node id="a"/><node id="b"><data key="parent">own</data></node>
    </graph></node></graph></graphml>`;
    await node.graph.import(node.file("nested.graphml", xml));
    expect(await node.values("MATCH (n) RETURN properties(n) ORDER BY elementId(n)")).toEqual([
      { parent: "g" },
      { parent: "own", parent2: "g" },
      {},
    ]);
  });

  it.each([
    [
      "cut.jsonl",
      '{"type":"header","format":"nornic","version":1}\n{"type":"node","id":"a"}\n',
      "it is truncated",
    ],
    [
      "cut.jsonl.gz",
      gzipSync('{"type":"node","id":"a"}\n').subarray(0, -4),
      "gzip data is truncated",
    ],
    ["cut.graphml", '<graphml><graph>\n<node id="a"/>', "line 2: it is not well-formed XML"],
    [
      "hyper.graphml",
      "<graphml><graph><hyperedge/></graph></graphml>",
      "hyperedge is not supported",
    ],
    ["array.json", '[{"type":"node","id":"a"}]', "one JSON document"],
    ["book.csv", "PK\x03\x04", "Excel workbook"],
    ["open.cypher", ":begin\nCREATE ();", "the :begin on line 1 has no :commit"],
    ["empty.jsonl", "", "it is empty"],
    [
      "few.jsonl",
      '{"type":"header","format":"nornic","version":1,"nodes":2}\n{"type":"node","id":"a"}\n{"type":"end"}',
      "1 of the 2 nodes",
    ],
    [
      "flat.jsonl",
      '{"type":"node","id":"1","label":"Person","name":"Ada"}',
      'unknown fields "label", "name"',
    ],
    ["extra.json", '{"type":"node","id":"1","properties":{},"age":3}', "--ignore-extra-columns"],
    ["two.cypher", ":use a\nCREATE ();\n:use b\nCREATE ();", "the databases a and b"],
    ["graph.bin", "", "pass --format"],
  ])("rejects %s before it writes", async (name, content, message) => {
    expect((await node.ctl(["import", node.file(name, content)])).err).toContain(message);
    expect(await node.content()).toEqual([]);
  });

  it.each([
    [
      "cypher",
      "CREATE\n",
      "(:Person {name: 'Ада Lovelace', n: 1}),\n",
      "statement on line 1 has more",
    ],
    ["sql", "INSERT INTO t VALUES\n", "('Ада Lovelace', 1815, 'Ockham, UK'),\n", "is too long"],
    ["json", '{"id":{\n', '"1234567": "Ада Lovelace, Ockham, UK",\n', "value on line 1 has more"],
  ])(
    "rejects an endless .%s statement within a small heap",
    async (extension, start, line, cause) => {
      const file = node.file(`endless.${extension}`, start + line.repeat(1_000_000));
      const args = [NORNICCTL, "import", file, "--endpoint", node.graph.httpUrl as string];
      const { err } = await runNode(["--max-old-space-size=128", ...args]);
      rmSync(file);
      expect(err).toContain(cause);
    },
  );

  it("notes the statements whose MATCH misses a node, and lists in brackets", async () => {
    const link = (rows: string) =>
      `UNWIND ${rows} AS row MATCH (a {k: row.a}) MATCH (b {k: row.b}) CREATE (a)-[:R]->(b);`;
    const script = [
      "CREATE ({k: 'x'}), ({k: 'y,'});",
      "MATCH (a {k: 'x'}), (b {k: 'y,'}) CREATE (a)-[:R]->(b);",
      "MATCH (a {k: 'x'}), (b {k: 'z'}) CREATE (a)-[:R]->(b);",
      link("[{a: 'x', b: 'y,'}, {a: 'y,', b: 'x'}]"),
      link("[{a: 'x', b: 'y,'}, {a: 'z', b: 'x'}]"),
      ":param rows => [{a: 'x', b: 'z'}]",
      link("$rows"),
      "MATCH (a {k: 'z'}) SET a.text = 'CREATE (a)';",
    ];
    const output = await node.import("s.cypher", { "s.cypher": script.join("\n") });
    expect(output.match(/line \d created [^:]*/g)).toEqual([
      "line 3 created nothing",
      "line 5 created entities for only 1 of its 2 rows",
      "line 7 created nothing",
    ]);
    const files = { "n.csv": 'id:ID,:LABEL,tags:string[]\n1,A,"[a, b, c]"\n' };
    expect(await node.import("n.csv", files)).toContain("look like lists in brackets");
  });

  it("leaves no file of a refused export, also of the first of two", async () => {
    await node.graph.query("CREATE (:`a:b`)-[:` R`]->()");
    const [nodes, relationships] = [node.file("refused-n.csv"), node.file("refused-r.csv")];
    await expect(node.graph.export({ nodes, relationships })).rejects.toThrow("blanks");
    for (let round = 0; round < 20; round += 1)
      await expect(node.graph.export(node.file(`refused-${round}.graphml`))).rejects.toThrow();
    expect(readdirSync(node.file("")).filter((name) => name.startsWith("refused"))).toEqual([]);
  });

  it("rejects an option that would have no effect", async () => {
    const { exit, err } = await node.ctl(["import", node.file("a.cypher", ""), "--id-prefix", "x"]);
    expect([exit, err]).toEqual([64, expect.stringContaining("--id-prefix does not apply")]);
  });
});

describe("Cypher scripts", () => {
  it.each(["library", "nornicctl"])(
    "run through the %s without showing their checkpoint",
    async (client) => {
      node.file("inner.cypher", "CREATE (:B {day: $day});");
      const file = node.file(
        "outer.cypher",
        `MATCH (n) DETACH DELETE n;
       CREATE CONSTRAINT FOR (a:A) REQUIRE a.k IS UNIQUE;
       :param {k: 1,
               day: date('2026-01-31')}
       :begin
       CREATE (:A {k: $k}); // a comment;
       :commit
       :begin
       CREATE (:Never);
       :rollback
       :source inner.cypher
       :auto UNWIND [2, 3] AS k CALL (k) { CREATE (:A {k: k}) } IN TRANSACTIONS OF 1 ROW;
       MATCH (n) WITH count(n) AS seen CREATE (:Seen {seen: seen})`,
      );
      if (client === "library") await node.graph.import(file);
      else expect(await node.ctl(["import", file])).toMatchObject({ exit: 0, err: "" });
      expect(await node.content({ withIds: false })).toEqual([
        '[["A"],{"k":1}]',
        '[["A"],{"k":2}]',
        '[["A"],{"k":3}]',
        '[["B"],{"day":{"$date":"2026-01-31"}}]',
        '[["Seen"],{"seen":4}]',
      ]);
    },
  );

  it("run a statement in autocommit if it fits in a command only without the checkpoint", async () => {
    // A list of operations repeats these names for each node, and has 18 MB.
    const properties = [..."abcdefghij"].map((name) => `${name}${"語".repeat(85)}: i`);
    const script = `UNWIND range(1, 7000) AS i CREATE (:Wide {${properties}});\nCREATE (:After);`;
    await node.graph.import(node.file("wide.cypher", script));
    const { records } = await node.graph.query(
      "RETURN COUNT { (:Wide) } AS wide, COUNT { () } AS nodes",
    );
    expect(records).toEqual([{ wide: 7000, nodes: 7001 }]);
  });

  it("stop at a failing statement, and resume there once it is corrected", async () => {
    const script = (first: string, third: string) =>
      node.file(
        "fix.cypher",
        `CREATE (:A {k: ${first}});\nCREATE (:A {k: 2});\nCREATE (:A {k: ${third}});\nCREATE (:A {k: 4});`,
      );
    expect(await node.ctl(["import", script("1", "nope"), "--dry-run"])).toMatchObject({
      exit: 2,
      out: expect.stringContaining("fix.cypher: line 3: "),
    });
    expect((await node.ctl(["import", script("1", "1 / 0")])).err).toMatch(
      /line 3: .*\nPart of the input/s,
    );
    expect((await node.ctl(["import", script("9", "3")])).err).toContain("--restart");
    expect((await node.ctl(["import", script("1", "3")])).out).toContain(
      "resumed an interrupted import after 2",
    );
    expect(await node.values("MATCH (n) RETURN n.k ORDER BY n.k")).toEqual([1, 2, 3, 4]);
  });
});

describe("the conventions of other programs", () => {
  const graphml = (keys: string, vertex: string, edge: string) =>
    `<graphml xmlns:y="urn:y">${keys}<graph><node id="n0">${vertex}</node><edge source="n0" target="n0"${edge}</edge></graph></graphml>`;

  it.each<[string, string, string, unknown[]]>([
    [
      "APOC's property named label",
      "g.graphml",
      graphml(
        "",
        "",
        ' label="KNOWS"><data key="label">KNOWS</data><data key="label">old friend</data>',
      ),
      [[], {}, "KNOWS", { label: "old friend" }],
    ],
    [
      "a numeric label, and APOC's labelV",
      "g.graphml",
      graphml(
        '<key id="d" for="edge" attr.name="label" attr.type="double"/>',
        '<data key="labelV">A:B</data>',
        '><data key="d">0.75</data>',
      ),
      [["A", "B"], {}, "RELATED", { label: 0.75 }],
    ],
    [
      "yEd's captions",
      "g.graphml",
      graphml(
        "",
        '<data key="g"><y:Realizers active="1"><y:GroupNode><y:NodeLabel>Open</y:NodeLabel></y:GroupNode><y:GroupNode><y:NodeLabel>Start<y:LabelModel/>\n</y:NodeLabel></y:GroupNode></y:Realizers></data>',
        '><data key="g"><y:Arc><y:EdgeLabel>go</y:EdgeLabel></y:Arc></data>',
      ),
      [[], { label: "Start" }, "RELATED", { label: "go" }],
    ],
    [
      "GraphML's ports",
      "g.graphml",
      graphml(
        "",
        '<port name="in"><data key="volts">5</data></port><data key="volts">12</data>',
        ' sourceport="in">',
      ),
      [[], { "in.volts": "5", volts: "12" }, "RELATED", { sourceport: "in" }],
    ],
    [
      "XML in a value, and the user's data of yFiles",
      "g.graphml",
      graphml(
        '<key id="u" attr.name="UserTags" y:attr.uri="u"/><key id="s" attr.name="NodeStyle" y:attr.uri="s"><default><x:Static/></default></key>',
        '<data key="bio">a &lt; <b id="1">b</b>!</data><data key="s"><yjs:Shape/></data>',
        '><data key="u"><y:Json>1</y:Json></data>',
      ),
      [[], { bio: 'a &lt; <b id="1">b</b>!' }, "RELATED", { UserTags: "<y:Json>1</y:Json>" }],
    ],
    [
      "unknown JSON fields, on request",
      "g.json --ignore-extra-columns",
      '{"type":"node","id":"a","rank":1}\n{"type":"relationship","label":"R","start":"a","end":"a"}',
      [[], {}, "R", {}],
    ],
    [
      "APOC's lists",
      "g.csv",
      '_id,_labels,v,_start,_end,_type\n0,:A,"[""a"",""b""]",,,\n,,,0,0,R\n',
      [["A"], { v: ["a", "b"] }, "R", {}],
    ],
    [
      "APOC's useTypes",
      "g.csv",
      "_id:id,_labels:label,zip,_start:id,_end:id,_type:label,n:long\n0,:A,1,,,,\n,,,0,0,R,2\n",
      [["A"], { zip: "1" }, "R", { n: 2 }],
    ],
    [
      "Gephi's direction",
      "--relationships g.csv --create-endpoints",
      "Source,Target,Type\na,a,Undirected\n",
      [[], { id: "a" }, "RELATED", { Type: "Undirected" }],
    ],
    [
      "the type DIRECTED",
      "--relationships g.csv --create-endpoints",
      "source,target,type\na,a,DIRECTED\n",
      [[], { id: "a" }, "DIRECTED", {}],
    ],
    [
      "integer ids",
      "g.csv --id-type integer",
      "id:ID,:START_ID,:END_ID,:TYPE\n007,,,\n,7,07,R\n",
      [[], { id: 7 }, "R", {}],
    ],
    [":use", "g.cypher", ":use movies;\nCREATE (a)-[:R]->(a);", [[], {}, "R", {}]],
  ])("include %s", async (_name, line, text, expected) => {
    expect(await node.import(line, { [/g\.\w+/.exec(line)?.[0] ?? ""]: text })).not.toMatch(
      /^failed/,
    );
    expect(
      await node.values(
        "MATCH (a)-[r]->(a) RETURN [labels(a), properties(a), type(r), properties(r)]",
      ),
    ).toEqual([expected]);
  });
});

it("imports a Memgraph dump with its indexes and constraints", async () => {
  const dump = [
    "CREATE INDEX ON :`P`",
    "CREATE INDEX ON :`Q`",
    "CREATE INDEX ON :`P`(`a`)",
    "CREATE CONSTRAINT ON (u:`P`) ASSERT EXISTS (u.`a`)",
    "CREATE CONSTRAINT ON (u:`P`) ASSERT u.`a` IS UNIQUE",
    "CREATE CONSTRAINT ON (u:`Q`) ASSERT u.`a`, u.`b` IS UNIQUE",
    "CREATE INDEX ON :__mg_vertex__(__mg_id__)",
    'CREATE (:__mg_vertex__:`P` {__mg_id__: 0, `a`: DATE("2026-01-31")})',
    "CREATE (:__mg_vertex__:`Q` {__mg_id__: 1, `a`: 1, `b`: 2})",
    "MATCH (u:__mg_vertex__), (v:__mg_vertex__) WHERE u.__mg_id__ = 0 AND v.__mg_id__ = 1 CREATE (u)-[:`T` {`w`: 3}]->(v)",
    "CREATE EDGE INDEX ON :`T`",
    "CREATE EDGE INDEX ON :`T`(`w`)",
    "DROP INDEX ON :__mg_vertex__(__mg_id__)",
    "MATCH (u) REMOVE u:__mg_vertex__, u.__mg_id__",
  ];
  const file = node.file("dump.cypherl", `${dump.join(";\n")};\n`);
  expect(await node.ctl(["import", file])).toMatchObject({ exit: 0, err: "" });
  expect(
    await node.values("MATCH (p)-[t:T]->(q) RETURN [p.a.day, t.w, labels(q), properties(q)]"),
  ).toEqual([[31, 3, ["Q"], { a: 1, b: 2 }]]);
  expect(
    await node.values(
      "SHOW INDEXES YIELD type, entityType WHERE entityType <> 'NODE' RETURN type ORDER BY type",
    ),
  ).toEqual(["LOOKUP", "RANGE"]);
  await node.graph.query("CREATE (:Q {a: 1, b: 3})");
  await expect(node.graph.query("CREATE (:Q {a: 1, b: 2})")).rejects.toThrow("the same a, b");
  await expect(node.graph.query("DROP INDEX ON :P")).rejects.toThrow("properties");
});

import { gzipSync } from "node:zlib";
import { describe, expect, it } from "vitest";
import type { ImportOptions } from "../../../pkg/api/index.ts";
import { TransferNode } from "../../harness/transfer.ts";

const node = new TransferNode();

const properties = () => node.values("MATCH (n) RETURN properties(n) ORDER BY elementId(n)");
const load = (content: string | Uint8Array, options?: ImportOptions) =>
  node.graph.import({ nodes: [{ labels: ["P"], file: node.file("p.csv", content) }] }, options);

describe("a file as people save it", () => {
  const CLEAN = "id,name,price,zip\n1,Müller €,1234.5,01234\n2,Bo,2,99999\n";
  const SEMICOLONS = "id;name;price;zip\n1;Müller €;1234,5;01234\n2;Bo;2;99999\n";
  const EXPECTED = [
    { id: 1, name: "Müller €", price: 1234.5, zip: "01234" },
    { id: 2, name: "Bo", price: { $float: 2 }, zip: "99999" },
  ];
  const utf16 = Buffer.from(CLEAN.replaceAll(",", "\t"), "utf16le");

  it.each<[string, string | Uint8Array, ImportOptions?]>([
    ["clean", CLEAN],
    [
      "gzipped in two members",
      Buffer.concat([gzipSync(CLEAN.slice(0, 30)), gzipSync(CLEAN.slice(30))]),
    ],
    ["with a byte-order mark and CRLF", `\ufeff${CLEAN.replaceAll("\n", "\r\n")}`],
    ["with CR", CLEAN.replaceAll("\n", "\r")],
    [
      "in UTF-16 with tabs",
      Buffer.concat([Buffer.from([0xff, 0xfe]), utf16]),
      { encoding: "utf-16le" },
    ],
    ["in UTF-16 without a mark", utf16, { encoding: "utf-16le" }],
    ["marked as UTF-8, among files in another encoding", `\ufeff${CLEAN}`, { encoding: "latin1" }],
    [
      "in Windows-1252",
      Buffer.from(CLEAN.replace("€", "\x80"), "latin1"),
      { encoding: "windows-1252" },
    ],
    ["with semicolons and decimal commas", SEMICOLONS],
    ["with digit groups", SEMICOLONS.replace("1234,5", "1.234,5")],
    ["with a sep line", `sep=|\n${CLEAN.replaceAll(",", "|")}`],
    ["with spaces after the commas", CLEAN.replaceAll(",", ", ")],
    ["with every field quoted", CLEAN.replace(/[^,\n]+/g, '"$&"')],
    ["with empty rows and columns", `\n,,,,\n${CLEAN.replaceAll("\n", ",\n,,,,\n\n")}`],
    ["with a title", `Prices, autumn\nExported;2026-01-31\n\n${SEMICOLONS}`],
    ["with a title in cells", `Prices,,,\nExported,2026-01-31,,\n,,,\n${CLEAN}`],
    ["with a repeated header", CLEAN.replace("\n2", "\nid,name,price,zip\n2")],
    ["with lines to skip", `a,b,c,"d\n${CLEAN}`, { skipLines: 1 }],
  ])("gives the same nodes %s", async (_name, content, options) => {
    await load(content, options);
    expect(await properties()).toEqual(EXPECTED);
  });

  it.each<[string | Uint8Array, RegExp, ImportOptions, unknown]>([
    [
      "id;v\n1;1.234\n",
      /line 2: "1.234" in column "v" is ambiguous.*--decimal/s,
      { decimal: "," },
      1234,
    ],
    ["id\tv\n1\t1,234\n", /ambiguous.*--decimal/s, { decimal: "," }, 1.234],
    ['id,v\n1,"1,2"\n', /ambiguous.*--decimal/s, { decimal: "." }, "1,2"],
    [
      "id,v:date\n1,01/02/2026\n",
      /line 2: .*--date-order/,
      { dateOrder: "dmy" },
      { $date: "2026-02-01" },
    ],
    [
      Buffer.from("id,v\n1,x\n", "utf16le"),
      /line 1 is not UTF-8.*--encoding utf-16le/,
      { encoding: "utf-16le" },
      "x",
    ],
    [
      Buffer.from("\ufeffid,v\n1,ü\n", "utf16le").swap16(),
      /line 1 is not UTF-8.*--encoding/,
      { encoding: "utf-16be" },
      "ü",
    ],
    [
      Buffer.from("id,v\n1,\xfc\n", "latin1"),
      /line 2 is not UTF-8.*--encoding/,
      { encoding: "latin1" },
      "ü",
    ],
    [
      "id,v\n1,x, Ltd.\n",
      /line 2: .*needs quotes; --ignore-extra-columns/,
      { ignoreExtraColumns: true },
      "x",
    ],
    ["v;a,b\nx;y,z\n", /could be its delimiter.*--delimiter/s, { delimiter: ";" }, "x"],
    ["v,7\nx,8\n", /line 1 seems to be data.*--header/s, { skipLines: 0 }, "x"],
  ])("names the flag that decides %j", async (content, message, options, value) => {
    const error = await load(content).catch((thrown) => thrown);
    expect(`${error.message} ${error.hint}`).toMatch(message);
    expect(await properties()).toEqual([]);
    await load(content, options);
    expect(await node.values("MATCH (n) RETURN n.v")).toEqual([value]);
  });

  it("notes what it reads as strings although it resembles numbers, dates or a total", async () => {
    const { warnings } = await load("id,price,day\n1,2.5,31.01.2026\n2,(3),\n3,4,\nTotal,9.5,\n");
    expect(warnings.map((warning) => warning.replace(/^.*p.csv: /, ""))).toEqual([
      "line 5 seems to be a total, but is read as a row",
      'column "id" is read as strings, because line 5 has "Total"',
      'column "price" is read as strings, because line 3 has "(3)"',
      'column "day" is read as strings, although it holds dates, because no type is declared',
    ]);
  });

  it.each([
    ['"id","v"\n"1",""\n', [{ id: 1 }]],
    ['id,v\n1,""\n', [{ id: 1, v: "" }]],
    [",v\n0,x\n", [{ v: "x" }]],
    ["v\na; b\nc\nd\n", [{ v: "a; b" }, { v: "c" }, { v: "d" }]],
  ])("finds the columns and nulls of %j", async (content, expected) => {
    await load(content);
    expect(await properties()).toEqual(expected);
  });

  it("drops no row names, which R and pandas write in a first column without a name", async () => {
    const content = '"","mpg"\n"Mazda RX4",21\n';
    await expect(load(content)).rejects.toThrow(/column 1 has a value but no name/);
    await load(content, { ignoreExtraColumns: true });
    expect(await properties()).toEqual([{ mpg: 21 }]);
  });

  it.each([
    ["from 0", "0,a\n1,b\n2,c\n", true],
    ["from 1", '"1",a\n"2",b\n"3",c\n', true],
    ["of concatenated files", "0,a\n1,b\n,v\n0,c\n", true],
    ["that are ids", "10452,a\n20981,b\n30000,c\n", false],
    ["that are consecutive ids", "10452,a\n10453,b\n10454,c\n", false],
    ["with a gap", "0,a\n1,b\n3,c\n", false],
    ["in another order", "1,a\n0,b\n2,c\n", false],
    ["that repeat", "1,a\n2,b\n1,c\n", false],
    ["with leading zeros", "1,a\n02,b\n03,c\n", false],
  ])(
    "drops an unnamed first column only if it counts the rows: numbers %s",
    async (_, rows, drops) => {
      const files = { "f.csv": `,v\n${rows}` };
      const output = await node.import("--nodes N=f.csv --skip-bad-rows", files);
      expect(output).toMatch(
        drops ? /3 created.*ignored the first column/s : /0 created.*3 rejected/,
      );
      expect(await node.import("--table t f.csv")).toMatch(
        drops ? /3 created/ : /^failed.*no name/,
      );
    },
  );

  it("takes the name of an unnamed first column from --header", async () => {
    await node.import("--nodes N=f.csv --header code,v", { "f.csv": ",v\n10452,a\n20981,b\n" });
    expect(await node.values("MATCH (n) RETURN n{.*} ORDER BY n.v")).toEqual([
      { code: 10452, v: "a" },
      { code: 20981, v: "b" },
    ]);
  });

  it("infers a type only if no value loses anything", async () => {
    const { warnings } = await load(
      "id,phone,code,card,big,flag,gap,word,mixed\n1,+4930,1e5,12345678901234567890,9007199254740993,TRUE,\\N,NA,1\n2,+4940,2e5,1,1,false,3,x,one\n",
    );
    expect((await properties())[0]).toEqual({
      ...{
        id: 1,
        phone: "+4930",
        code: "1e5",
        card: "12345678901234567890",
        big: { $int: "9007199254740993" },
      },
      ...{ flag: true, word: "NA", mixed: "1" },
    });
    expect(warnings).toEqual([expect.stringContaining('column "gap"')]);
  });
});

describe("the format of neo4j-admin", () => {
  it("has id groups, types, arrays and separate header files", async () => {
    const header = node.file(
      "header.csv",
      "key:ID(Person){id-type:long},name,tags:int[],at:datetime{timezone:+01:00},place:point{crs:WGS-84},x:IGNORE,:LABEL\n",
    );
    const parts = [
      node.file("1.csv", '1,42,1;2,2026-01-31T12:00,"{latitude:1, longitude:2}",x,A;B\n'),
      node.file("2.csv.gz", gzipSync("2,,,,,,\n")),
    ];
    const { exit } = await node.ctl([
      "import",
      ...["--nodes", `Person=${[header, ...parts].join()}`],
      ...["--nodes", node.file("cities.csv", "code:ID(City)\n1\n")],
      ...[
        "--relationships",
        `IN=${node.file("in.csv", ":START_ID(Person),:END_ID(City),:TYPE,w:float\n1,1,,1\n2,1,NEAR,\n")}`,
      ],
    ]);
    expect(exit).toBe(0);
    expect(
      await node.values(
        "MATCH (a)-[r]->(b) RETURN [elementId(a), labels(a), properties(a), type(r), r.w, properties(b)] ORDER BY a.key",
      ),
    ).toEqual([
      [
        "Person:1",
        ["A", "B", "Person"],
        {
          at: { $datetime: "2026-01-31T12:00+01:00" },
          key: 1,
          name: "42",
          place: { $point: [4326, 2, 1] },
          tags: [1, 2],
        },
        "IN",
        { $float: 1 },
        { code: "1" },
      ],
      ["Person:2", ["Person"], { key: 2 }, "NEAR", null, { code: "1" }],
    ]);
  });

  it("lists each bad row in a dry run, and imports nothing unless told to skip them", async () => {
    const args = [
      "import",
      ...[
        "--nodes",
        node.file("n.csv", ':ID,age:int,note\na,1,"two\nlines"\nb,x,\na,2,\n,3,\nc,4,\n'),
      ],
      ...["--relationships", `R=${node.file("r.csv", ":START_ID,:END_ID\na,c\na,b\na,c\n")}`],
    ];
    const { exit, out } = await node.ctl([...args, "--dry-run"]);
    expect([exit, out.replaceAll(`${node.file("")}/`, "")]).toEqual([
      2,
      `n.csv: line 4: column "age": "x" is not an integer
n.csv: line 5: an earlier node of the input has the id "a"
n.csv: line 6: the id in column ":ID" is missing
r.csv: line 3: the end node "b" is neither in the input nor in the store
n.csv: CSV, utf-8, delimiter ",", quote ", header on line 1, as for neo4j-admin
  columns  age integer, note string
  imports  () by :ID
r.csv: CSV, utf-8, delimiter ",", quote ", header on line 1, as for neo4j-admin
  imports  ({id: :START_ID})-[:R]->({id: :END_ID}) without a key
records        8 read: 4 created, 0 matched, 0 skipped, 4 rejected
nodes          2 to create
relationships  2 to create
bad rows       4
dry run: nothing was written
`,
    ]);
    expect(await node.ctl(args)).toMatchObject({
      exit: 1,
      err: expect.stringContaining("Nothing was imported"),
    });
    expect(await node.content()).toEqual([]);
    for (let round = 0; round < 2; round += 1) await node.ctl([...args, "--skip-bad-rows"]);
    expect(await node.content()).toHaveLength(4);
  });
});

describe("plain relationships", () => {
  const pairs = () =>
    node.values("MATCH (a)-[r]->(b) RETURN [elementId(a), properties(r), elementId(b)]");

  it("find the nodes of an earlier import, and ask if two labels have the id", async () => {
    await node.ctl([
      "import",
      "--nodes",
      `Person=${node.file("p.csv", "id\n1\n2\n")}`,
      "--nodes",
      `City=${node.file("c.dat", "1,Rome\n")}`,
      "--header",
      "code,name",
      "--id",
      "code",
    ]);
    const args = [
      "import",
      "--relationships",
      `IN=${node.file("in.csv", "source,target,since\n2,1,1999\n")}`,
    ];
    expect((await node.ctl(args)).err).toMatch(/"target" are ids of City and Person.*--to /s);
    expect((await node.ctl([...args, "--to", "City:target"])).exit).toBe(0);
    expect(await pairs()).toEqual([["Person:2", { since: 1999 }, "City:1"]]);
  });

  it("come from a foreign key column of a file of nodes", async () => {
    const file = node.file("products.csv", "productID,categoryID,name\n1,1,Tea\n");
    await node.graph.import({
      nodes: [
        { labels: ["Product"], file },
        { labels: ["Category"], file: node.file("c.csv", "categoryID\n1\n") },
      ],
      relationships: [
        { type: "PART_OF", file, from: "productID", to: "categoryID", properties: [] },
      ],
    });
    expect(await pairs()).toEqual([["Product:1", {}, "Category:1"]]);
  });

  it("are never attached to an unrelated node that has the same id", async () => {
    await node.graph.put("a", { labels: ["Other"] });
    const file = node.file(
      "all.csv",
      '"_id","_labels","name","_start","_end","_type"\n"a",":A","x",,,\n"b",":A:B","",,,\n,,,"a","b","R"\n',
    );
    const { badRows } = await node.graph.import(file, { skipBadRows: true });
    expect(badRows.map(({ reason }) => reason)).toEqual([
      expect.stringContaining("exists with other content"),
      'the start node "a" is a bad row',
    ]);
    expect(await pairs()).toEqual([]);
  });
});

describe("conflicting evidence", () => {
  const run = (text: string, flags = "") =>
    node.import(`--nodes P=p.csv${flags && ` ${flags}`}`, { "p.csv": text });
  const values = () => node.values("MATCH (n) RETURN n.v ORDER BY elementId(n)");

  it.each<[string, string, unknown[]]>([
    ["id;price;v\n1;9,5;52.520\n", "--column v=decimal-point", [52.52]],
    ['id,price,v\n1,9.5,"101,102"\n', "--column v=string", ["101,102"]],
    ['id,price,v\n1,9.5,"101,102,103"\n', "--column v=string", ["101,102,103"]],
    ["id\tv\n1\t12.500\n2\t950\n", "--decimal ,", [12500, 950]],
    ["id,v\n1,12.1\n2,12.10\n3,7.2\n", "--column v=string", ["12.1", "12.10", "7.2"]],
    ["id,v\n1,3.5\n2,3.50\n", "--column v=decimal-point", [3.5, 3.5]],
    ["id;v\n1;12,10\n2;7,2\n", "--column v=decimal-comma", [12.1, 7.2]],
    ["id,v\n1,12\n2,12.0\n", "--column v=string", ["12", "12.0"]],
    ["id,v\n1,.5\n2,0.5\n", "--column v=string", [".5", "0.5"]],
    ["id,v\n1,1.5e2\n2,150\n", "--column v=string", ["1.5e2", "150"]],
    ["id,v\n1,1'000\n2,1000\n", "--column v=string", ["1'000", "1000"]],
    ["id,name,v,age\n1,Ada,Rome,36\n2,Bo,41\n", "--pad-short-rows", ["Rome", "41"]],
    ["id:ID;v\n'a';'Ada'\n", "--quote '", ["Ada"]],
    ['id\tv\n1\t"Heroes" live\n2\tLow\n', "--quote none", ['"Heroes" live', "Low"]],
  ])("stops %j and names %s", async (text, flags, expected) => {
    expect(await run(text)).toMatch(new RegExp(`^failed.*${flags.split(" ")[0]}`, "s"));
    expect(await values()).toEqual([]);
    await run(text, flags);
    expect(await values()).toEqual(expected);
  });

  it.each<[string, string, unknown[]]>([
    [
      "id,v\n1,3.0\n2,3.25\n3,4\n4,1e-05\n5,3.25\n",
      "",
      [{ $float: 3 }, 3.25, { $float: 4 }, 1e-5, 3.25],
    ],
    ["id;v\n1;1.100\n2;2,5\n", "", [{ $float: 1100 }, 2.5]],
    ["id,v\n1,3.1\n2,3.10\n", "--column v=string", ["3.1", "3.10"]],
    ["id,v\n1,3.1\n2,3.10\n", "--key P:id,v", ["3.1", "3.10"]],
    ["id,v\n1,9.50\n2,12.25\n", "", [9.5, 12.25]],
    ["id;price;v\n1;1.234,5;12.000\n", "", [12000]],
    ["id,v\n1,1e-400\n", "", ["1e-400"]],
    ["v\n1.1\n1.10\n", "--id v", ["1.1", "1.10"]],
    ["id\tv\n1\t52.521\n", "", [52.521]],
    ["id,name,v\na,Ada,1\n", "--header id,name,v:string", ["1"]],
    ["id,name,zip\na,Ada,1\n", "--header :ID,name,v", ["1"]],
    ["'id';'v'\n'a';'it''s'\n", "", ["it's"]],
    ["v:id,name\n1,Ada\n", "", ["1"]],
    ["v:ID(G){label:L, id-type: int},name\n007,Ada\n", "", [7]],
    ['":ID","v"\n"a",""\n', "", [""]],
    [":ID,v,w\na,x\n", "", ["x"]],
    [':ID,"v:vector{coordinateType:float,dimensions:2}"\na,0.5;1.5\n', "", [[0.5, 1.5]]],
    [
      ":ID,v:localdatetime\na,1/2/2026 9:05\nb,1/2/2026 12:05 AM\n",
      "--date-order mdy",
      [{ $localdatetime: "2026-01-02T09:05" }, { $localdatetime: "2026-01-02T00:05" }],
    ],
  ])("is absent from %j %s", async (text, flags, expected) => {
    expect(await run(text, flags)).not.toMatch(/^failed/);
    expect(await values()).toEqual(expected);
  });

  it.each([
    ['id\tv\n1\t"Heroes\n2\tLow\n3\tSingle 12"\n', "--quote none reads them as rows"],
    [":ID,v:boolean\na,yes\n", "neo4j-admin reads it as false"],
    ["id,a,b\n1,3.5,1\n2,3.50,1.0\n", "--column a=string --column b=string"],
    ["id,version_used\n1,3.11\n2,3.10\n", '"3.10" would lose its last zero'],
    ["id,version\n1,3.9\n2,3.10\n", "version string"],
    ["Title\n\nid,v\n1,a\n,\nid,v\n", "5 read: 1 created, 0 matched, 4 skipped"],
  ])("in %j is reported", async (text, message) => {
    expect(await run(text)).toContain(message);
  });

  it.each([
    ["conversion_rate", "0.25", "float"],
    ["Conversions", "0.25", "float"],
    ["intersection", "0.25", "float"],
    ["price", "0.25", "float"],
    ["appVersion", "0.25", "string"],
    ["version_no", "0.1", "string"],
    ["subsection", "0.25", "string"],
  ])("is absent from the column %s with 0.10 and %s, a %s", async (name, other, type) => {
    expect(await run(`id,${name}\n1,0.10\n2,${other}\n`)).toContain(`, ${name} ${type}\n`);
  });

  it("between files stops values that would become one float", async () => {
    const files = { "a.csv": "id,v\n1,12.1\n", "b.csv": "id,v\n2,12.10\n" };
    const flags = "--nodes P=a.csv --nodes P=b.csv";
    expect(await node.import(flags, files)).toMatch(/^failed.*b\.csv.*"12\.10".*v=string/s);
    await node.import(`${flags} --column v=string`, files);
    expect(await values()).toEqual(["12.1", "12.10"]);
  });

  it("between files gives a property one type", async () => {
    await node.import("--nodes P=a.csv --nodes P=b.csv", {
      "a.csv": "id,v\n1,10001\n2,02134\n",
      "b.csv": "id,v\n3,10001\n",
    });
    expect(await values()).toEqual(["10001", "02134", "10001"]);
  });

  it("between headers is resolved by name, or refused", async () => {
    const both = (second: string) =>
      node.import("--nodes P=a.csv,b.csv", { "a.csv": "id,v,last\na,Ada,King\n", "b.csv": second });
    expect(await both("id,last,city\nb,Chen,Rome\n")).toMatch(
      /^failed.*b.csv: line 1 seems to be a header/s,
    );
    await both("ID,last,v\nb,Chen,Bo\n");
    expect(await values()).toEqual(["Ada", "Bo"]);
  });
});

it.each([
  ["id,name\n1.0,a\n2.0,b\n", "id=decimal-point"],
  ["id;name\n1;a\n2,00;b\n", "id=decimal-comma"],
])("ids that are written as floats get a warning with a remedy: %j", async (content, column) => {
  expect((await load(content)).warnings).toEqual([
    expect.stringMatching(`column "id" is read as strings.*--column ${column}`),
  ]);
  await node.clear();
  expect((await load(content, { column: [column] })).warnings).toEqual([]);
  expect(await node.values("MATCH (n {id: 2}) RETURN n.name")).toEqual(["b"]);
});

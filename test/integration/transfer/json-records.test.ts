import { gzipSync } from "node:zlib";
import { describe, expect, it } from "vitest";
import { TransferNode } from "../../harness/transfer.ts";

const node = new TransferNode();

/** The same data frames, as pandas 3.0 writes them. */
const CSV = {
  people: `id,name,born,score,ok,zip,big
1,"Ada ""A"" é😀/x",1815.0,1.5,True,02134,4611686018427387904
2,"Charles, }B
X",,2.0,False,10001,1
3,,1900.0,1e+21,True,NA,2
`,
  knows: "from,to,since\n1,2,1833\n2,3,1840\n",
};
const RECORDS = {
  people: [
    String.raw`{"id":1,"name":"Ada \"A\" \u00e9\ud83d\ude00\/x","born":1815.0,"score":1.5,"ok":true,"zip":"02134","big":4611686018427387904}`,
    String.raw`{"id":2,"name":"Charles, }B\nX","born":null,"score":2.0,"ok":false,"zip":"10001","big":1}`,
    '{"id":3,"name":null,"born":1900.0,"score":1e+21,"ok":true,"zip":"NA","big":2}',
  ],
  knows: ['{"from":1,"to":2,"since":1833}', '{"from":2,"to":3,"since":1840}'],
};
const indented = (record: string) =>
  record.replace(/[{,](?="\w+":)/g, "$&\n  ").replace(/\}$/, "\n}");
const properties = () => node.values("MATCH (n) RETURN properties(n) ORDER BY n.id");

describe("JSON records", () => {
  it.each<[string, (records: string[]) => string | Uint8Array]>([
    ["lines", (all) => `${all.join("\n")}\n`],
    ["an array", (all) => `[${all}]`],
    ["an indented array", (all) => `[\n${all.map(indented).join(",\n")}\n]`],
    ["indented objects", (all) => all.map(indented).join("\n")],
    ["several arrays", (all) => all.map((one) => `[${one}]`).join("\n")],
    ["a sequence", (all) => all.map((one) => `\x1e${one}\n`).join("")],
    ["CRLF, blank lines and a mark", (all) => `\ufeff\r\n${all.join("\r\n\r\n")}`],
    ["gzip", (all) => gzipSync(all.join("\n"))],
    ["NaN for null", (all) => all.join("\n").replaceAll("null", "NaN")],
    ["omitted nulls", (all) => all.join("\n").replace(/"\w+":null,/g, "")],
    ["endpoints as floats", (all) => all.join("\n").replace(/"to":\d/g, "$&.0")],
    ["records across chunks", (all) => all.map((one) => " ".repeat(65_500) + one).join("\n")],
  ])("give the graph of the equivalent CSV: %s", async (_, write) => {
    const files = { "p.csv": CSV.people, "k.csv": CSV.knows };
    await node.import("--nodes Person=p.csv --relationships KNOWS=k.csv", files);
    const expected = await node.content();
    expect(expected).toHaveLength(5);
    const line = "--nodes Person=p.json --relationships KNOWS=k.txt";
    const json = { "p.json": write(RECORDS.people), "k.txt": write(RECORDS.knows) };
    expect(await node.import(line, json)).toContain("5 read: 0 created, 5 matched");
    await node.clear();
    expect(await node.import(line)).not.toMatch(/failed|note/);
    expect(await node.content()).toEqual(expected);
  });

  it.each([
    [
      "numbers as names",
      "--header id,a,b,c",
      "id,a,b,c\nNO,1,2,x",
      '{"country":"NO","2021":1,"2020":2,"\\"":"x"}',
    ],
    ["an integer as null", "--null -9", "id,n\n1,-9\n2,3", '{"id":1,"n":-9}{"id":2,"n":3}'],
    ["a float as null", "--null 9.0", "id,n\n1,9.0\n2,3", '{"id":1,"n":9.0}{"id":2,"n":3}'],
    [
      "dates as midnight",
      "--header id,d:date",
      "id,d\n1,1815-12-10",
      '[{"id":1,"d":"1815-12-10T00:00:00.000"}]',
    ],
  ])("give the graph of the equivalent CSV with %s", async (_, options, csv, json) => {
    const files = { "n.csv": csv, "n.json": json };
    const line = `--nodes N=n.json ${options}`;
    expect(await node.import(line.replaceAll(".json", ".csv"), files)).not.toMatch(/^failed/);
    const expected = await node.content();
    await node.clear();
    expect(await node.import(line)).not.toMatch(/^failed/);
    expect(await node.content()).toEqual(expected);
  });

  it("keep strings, lists and maps, also when they are imported again", async () => {
    const records = [
      { id: "1", zip: "10001", tags: ["a", "b;c"], geo: { $ref: 1.5 }, some: "x" },
      { id: "2", zip: "NULL", tags: [], some: [1] },
    ];
    const files = { "n.json": JSON.stringify([...records, {}]) };
    const output = await node.import("--nodes N=n.json", files);
    expect(output).toContain("2 created, 0 matched, 1 skip");
    expect(output.match(/"\w+", the numbers are in quotes/g)).toHaveLength(1);
    expect(await node.import("--nodes N=n.json")).toContain("2 already present");
    const { records: found } = await node.graph.query("MATCH (n) RETURN n{.*} AS n ORDER BY n.id");
    expect(found.map(({ n }) => n)).toEqual(records);
  });

  it("take the mapping options of CSV", async () => {
    const files = {
      "n.jsonl":
        '{"no":7,"day":"2026-01-31","n":"1,5","zip":10001,"kinds":["A","B"],"days":["2026-01-01"],"x":"-"}',
      "r.json": '[{"a":7,"b":8,"type":"PAYS","w":1,"v":2}]',
    };
    const output = await node.import(
      "--nodes N=n.jsonl --id no --header day:date,days:date[],kinds:LABEL --column zip=string --column n=decimal-comma --null - " +
        "--relationships r.json --from N:a --to N:b --create-endpoints N --properties w",
      files,
    );
    expect(output).toContain("JSON records");
    expect(await node.values("MATCH (n:N:A:B)-[r:PAYS]->(m) RETURN [n{.*}, r{.*}, m{.*}]")).toEqual(
      [
        [
          {
            no: 7,
            day: { $date: "2026-01-31" },
            n: 1.5,
            zip: "10001",
            days: [{ $date: "2026-01-01" }],
          },
          { w: 1 },
          { no: 8 },
        ],
      ],
    );
  });

  it("take a header that renames them", async () => {
    await node.import("--nodes N=n.json --header id,day:date,price:float", {
      "n.json": '[{"key":2,"when":"2026-02-01T00:00:00.000","price":8}]',
    });
    expect(await properties()).toEqual([
      { id: 2, day: { $date: "2026-02-01" }, price: { $float: 8 } },
    ]);
  });

  /** JSON text, and its value with type tags. */
  const VALUES: readonly (readonly [string, unknown])[] = [
    ...["1.10", "2", "", " ", " x ", "NULL", "\\N", "NA", "true", "2026-01-31", "[1]", "a;b"].map(
      (text) => [JSON.stringify(text), text] as const,
    ),
    ["2", 2],
    ["2.0", { $float: 2 }],
    ["2e3", { $float: 2000 }],
    ["-0.0", { $float: "-0" }],
    ["1.5", 1.5],
    ["9007199254740993", { $int: "9007199254740993" }],
    ["true", true],
    ['[1,1.0,"1",null,[]]', [1, { $float: 1 }, "1", null, []]],
    ['{"a":{"b":1.0},"c":"1"}', { a: { b: { $float: 1 } }, c: "1" }],
    ['{"crs":"cartesian","x":1,"y":2}', { crs: "cartesian", x: 1, y: 2 }],
    ['{"$date":"2026-01-31"}', { $date: "2026-01-31" }],
    ['{"$date":"2026-01-31T10:00:00Z"}', { $$date: "2026-01-31T10:00:00Z" }],
    ['{"$float":"x"}', { $$float: "x" }],
  ];

  it("keep the type of each value, whatever the other records and the store hold", async () => {
    // One field for each pair of values, so that no third value decides how the pair is read.
    const others = VALUES.filter(([text]) => ["2", "1.5", "true"].includes(text));
    const pairs = VALUES.flatMap((one) => others.map((other) => [one, other] as const));
    const fields = (side: 0 | 1) => pairs.map((pair, at) => `"f${at}":${pair[side][0]}`);
    const expected = (side: 0 | 1) =>
      Object.fromEntries(pairs.map((pair, at) => [`f${at}`, pair[side][1]]));
    const line = "--nodes N=n.jsonl --relationships R=r.json";
    for (const id of [1, 3]) {
      const files = {
        "n.jsonl": `{"id":${id},${fields(0)}}\n{"id":${id + 1},${fields(1)}}`,
        "r.json": `[{"from":${id},"to":1,${fields(0)}},{"from":${id + 1},"to":1,${fields(1)}}]`,
      };
      expect(await node.import(line, files)).toContain("4 created");
    }
    const sides = [0, 1, 0, 1] as const;
    expect(await properties()).toEqual(
      sides.map((side, at) => ({ id: at + 1, ...expected(side) })),
    );
    expect(await node.values("MATCH (n)-[r]->() RETURN properties(r) ORDER BY n.id")).toEqual(
      sides.map(expected),
    );
  });

  it.each([
    ["7", '"7"', "7", /"v" changes from integer to string.*--header/],
    ["'7'", "7", 7, /from string to integer/],
    ["7", "7.0", { $float: 7 }],
    ["7.0", "8", 8],
    ["7.0", "7", { $float: 7 }],
    ["[7.0, 1.5]", "[7,2]", [{ $float: 7 }, 2]],
    ["date('2026-01-31')", '"2026-01-31"', { $date: "2026-01-31" }],
    ["localtime('10:00')", '"10:00:00"', { $localtime: "10:00" }],
    ["date('2026-01-31')", '"2026-02-01"', "2026-02-01", /from date to string/],
    ["7", '""', ""],
    ["7", '"NULL"', "NULL"],
  ])(
    "replace %s by %s, and only an unchanged value keeps its type",
    async (old, text, v, note?) => {
      await node.graph.query(`CREATE (:N {id: 1, v: ${old}})`);
      const files = { "n.json": `[{"id":1,"v":${text}}]` };
      expect(await node.import("--nodes N=n.json --key N:id", files)).toMatch(note ?? /1 matched/);
      expect(await properties()).toEqual([{ id: 1, v }]);
    },
  );

  it.each([
    ["--key N:id --key R:from,to", [{ b: 1 }, { a: 1 }, { b: 1 }]],
    ["--key N:id --key R:from,to --existing replace", [{}, {}, {}]],
  ])("leave an absent field alone and remove a null, with %s", async (options, rest) => {
    await node.graph.query(
      "UNWIND [1, 2, 3] AS id CREATE (n:N {id: id, a: 1, b: 1})-[:R {a: 1, b: 1}]->(n)",
    );
    const changes = [{ a: 2 }, { b: 2 }, { a: null }];
    const output = await node.import(`--nodes N=n.json --relationships R=r.json ${options}`, {
      "n.json": JSON.stringify(changes.map((one, at) => ({ id: at + 1, ...one }))),
      "r.json": JSON.stringify(changes.map((one, at) => ({ from: at + 1, to: at + 1, ...one }))),
    });
    expect(output).toContain("6 matched");
    const expected = [{ a: 2 }, { b: 2 }, {}].map((one, at) => ({ ...rest[at], ...one }));
    expect(await properties()).toEqual(expected.map((one, at) => ({ id: at + 1, ...one })));
    expect(await node.values("MATCH (n)-[r]->() RETURN r{.*} ORDER BY n.id")).toEqual(expected);
  });

  it("keep the names of their fields", async () => {
    const names = ["dc", "dc:date", "start:time", "xml:id", "a:ID", "x:IGNORE", "t:int[]", " dc "];
    const record = Object.fromEntries([...names, "$a", "constructor"].map((name) => [name, "x"]));
    await node.import("--nodes N=n.json", { "n.json": JSON.stringify([record]) });
    const { records } = await node.graph.query("MATCH (n) RETURN properties(n) AS n");
    expect(Object.entries(records[0]?.n ?? {}).sort()).toEqual(Object.entries(record).sort());
  });

  it.each([
    [
      "--header dc:date:date",
      '"dc:date":"2026-01-31","dc:a":1',
      { "dc:date": { $date: "2026-01-31" }, "dc:a": 1 },
    ],
    ["--header born:date", '"born:date":"2026-01-31"', { born: { $date: "2026-01-31" } }],
    ["--header v:int", '"V":"1","v":"2"', { V: "1", v: 2 }],
    ["--header v:string,w:string", '"v":1.0,"w":[1.0]', { v: "1.0", w: "[1.0]" }],
    ["--header v:string", '"v":12345678901234567890', { v: "12345678901234567890" }],
    ["--header v:float[]", '"v":[1,"2.5"]', { v: [{ $float: 1 }, 2.5] }],
    ["--header v:point", '"v":{"x":1.0,"y":2}', { v: { $point: [7203, 1, 2] } }],
    [
      "--header v:float,w:float --decimal ,",
      '"v":1.125,"w":"1.125"',
      { v: 1.125, w: { $float: 1125 } },
    ],
    ["--header proto", '"__proto__":1', { proto: 1 }],
  ])("are converted by %s", async (options, fields, expected) => {
    const files = { "n.json": `[{${fields}}]` };
    expect(await node.import(`--nodes N=n.json ${options}`, files)).toContain("1 created");
    expect(await properties()).toEqual([expected]);
  });

  it("keep the type and the whitespace of ids, also of created endpoints", async () => {
    const output = await node.import(
      "--nodes N=n.json --relationships R=r.json --create-endpoints N",
      {
        "n.json": '[{"id":"a"},{"id":" a"},{"id":1}]',
        "r.json": '[{"from":" a","to":"2"},{"from":1,"to":3},{"from":"NA","to":"\\\\N"}]',
      },
    );
    expect(output).toContain("6 created");
    expect(await node.values("MATCH (a)-->(b) RETURN [a.id, b.id] ORDER BY a.id")).toEqual([
      [" a", "2"],
      ["NA", "\\N"],
      [1, 3],
    ]);
  });

  it("match a stored temporal key, which JSON cannot express", async () => {
    await node.graph.query("CREATE (:N {at: datetime('2026-01-31T10:00Z')})");
    const files = { "n.json": '[{"at":"2026-01-31T10:00:00.000Z","v":1}]' };
    await node.import("--nodes N=n.json --key N:at", files);
    expect(await properties()).toEqual([{ at: { $datetime: "2026-01-31T10:00Z" }, v: 1 }]);
  });

  it("list each malformed line as a bad row", async () => {
    const files = { "n.jsonl": '{"id":1,"a":"x\n{"id":2}\n{"id":3\noops, 1\n{"id":5}\n{"id":6' };
    const output = await node.import("--nodes N=n.jsonl --skip-bad-rows", files);
    expect(output.match(/line \d(?=: it is not JSON)/g)?.join()).toBe(
      "line 1,line 3,line 4,line 6",
    );
    expect(await properties()).toEqual([{ id: 2 }, { id: 5 }]);
  });

  it("may be none, as in an empty data frame", async () => {
    const files = { "n.json": "[]" };
    expect(await node.import("--relationships R=n.json", files)).toMatch(/^records.*no records/s);
  });

  it.each([
    ['{"id":{"0":1},"name":{"0":"Ada"}}', 'orient "columns"', 'orient="records"'],
    ['{"id":{"0":1},"type":{"0":"a"}}', 'orient "columns"', 'orient="records"'],
    ['{"type":"FeatureCollection","features":[{"id":1}]}', "a list of records", "jq .features"],
    ['{"0":{"id":1},"1":{"id":2}}', 'orient "index"', 'orient="records"'],
    ['{"columns":["id"],"index":[0],"data":[[1]]}', 'orient "split"', 'orient="records"'],
    ['{\n "schema":{"fields":[]},\n "data":[{"id":1}]\n}', 'orient "table"', "jq .data"],
    ['[[1,"Ada"]]', 'orient "values"', 'orient="records"'],
    ['{"id":[1.0,2.0],"name":["a","b"]}', "one list for each column", 'orient="records"'],
    ['{"graph":{},"nodes":[{"id":0}],"links":[]}', "node-link", "jq .links"],
    ['{"nodes":[{"id":"0"}],"rels":[]}', "APOC", "JSON_LINES"],
    ['{"total":1,"results":[{"id":1}]}', "a list of records", "jq .results"],
  ])("refuse the layout of %s", async (text, layout, remedy) => {
    for (const line of ["d.json", "--nodes N=d.json"]) {
      const output = await node.import(line, { "d.json": text });
      for (const part of ["failed", layout, remedy]) expect(output).toContain(part);
    }
    expect(await node.content()).toEqual([]);
  });

  it.each([
    ["d.jsonl", '{"id":1,"name":"Ada"}', "--nodes Label="],
    ["d.json", '[{"id":1}]', "--nodes Label="],
    ["--nodes N=d.json", '{"type":"node","id":"a","labels":[]}', "without --nodes"],
    ["--nodes N=d.json", '[{"id":1},{"id":2', "it is truncated"],
    ["--nodes N=d.json", "", "it is empty"],
    ["--nodes N=d.json --delimiter ;", '[{"id":1}]', "does not apply to JSON records"],
    ["--nodes N=d.json --ignore-extra-columns", '[{"id":1}]', "does not apply to JSON records"],
    ["--nodes N=d.json --header d:date", '[{"d":"2026-01-31T00:00:00.001"}]', "not a valid date"],
    ["--nodes N=d.json --header a,b", '[{"id":1}]', 'it has no field "a"'],
    ["--nodes N=d.json", '// people\n[{"id":1}]', "line 1: it is not JSON"],
    ["--nodes N=d.json", '[{"n":12345678901234567890}]', "has more than 64 bits"],
    ["--nodes N=d.json", '[{"n":1e400}]', "too large for a float"],
    ["--nodes N=d.json", '[{"id":1,"__proto__":{"a":1}}]', "__proto__"],
    ["--table t d.json", '[{"id":1}]', "--table reads CSV"],
  ])("refuse %s with %s", async (line, text, message) => {
    const output = await node.import(line, { "d.json": text, "d.jsonl": text });
    expect(output).toMatch(/^failed/);
    expect(output).toContain(message);
  });
});

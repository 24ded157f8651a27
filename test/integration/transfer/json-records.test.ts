import { gzipSync } from "node:zlib";
import { describe, expect, it } from "vitest";
import { TransferNode } from "../../harness/transfer.js";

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
    ["whole floats among fractions", (all) => all.join("\n").replace("2.0", "2")],
    ["ids as floats", (all) => all.join("\n").replace(/"(id|to)":\d/g, "$&.0")],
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
      "floats among strings",
      "--id id",
      "id,n,s\n1,1.0,1.0\n2,N/A,x",
      '{"id":1,"n":1.0,"s":1.0}{"id":2,"n":"N/A","s":"x"}',
    ],
    [
      "dates as midnight",
      "--header id,d:date",
      "id,d\n1,1815-12-10",
      '[{"id":1,"d":"1815-12-10T00:00:00.000"}]',
    ],
    ["strings in another file", "--nodes N=o.json", "id,zip\n1,10001", '[{"id":1,"zip":10001}]'],
  ])("give the graph of the equivalent CSV with %s", async (_, options, csv, json) => {
    const other = { "o.json": '[{"id":2,"zip":"K1A"}]', "o.csv": "id,zip\n2,K1A" };
    const files = { "n.csv": csv, "n.json": json, ...other };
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
    expect(await node.import("--nodes N=n.json")).toMatch(/2 matched(?!.*note)/s);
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

  it("take the stored types, and a header that renames them", async () => {
    await node.graph.query("CREATE (:N {id: 1, day: date('2026-01-31'), price: 7.0})");
    await node.import("--nodes N=n.json --header id,day,price", {
      "n.json": '[{"key":2,"when":"2026-02-01T00:00:00.000","price":8}]',
    });
    const [, added] = await properties();
    expect(added).toEqual({ id: 2, day: { $date: "2026-02-01" }, price: { $float: 8 } });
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
    ["--table t d.json", '[{"id":1}]', "--table reads CSV"],
  ])("refuse %s with %s", async (line, text, message) => {
    const output = await node.import(line, { "d.json": text, "d.jsonl": text });
    expect(output).toMatch(/^failed/);
    expect(output).toContain(message);
  });
});

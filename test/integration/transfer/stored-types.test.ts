/** Imports into stored data, compared with the Cypher statement that their author means. */
import { expect, it } from "vitest";
import { TransferNode } from "../../harness/transfer.ts";

const node = new TransferNode();

const BY_ID = "--nodes P=f.csv --key P:id";
const PAIR = "(a:P {id: 1}), (b:P {id: 2})";
const withValue = (value: string) => `CREATE (:P {id: 1, v: ${value}})`;

async function contentAfter(...statements: readonly string[]): Promise<string[]> {
  await node.graph.query("MATCH (n) DETACH DELETE n");
  for (const statement of statements) await node.graph.query(statement);
  return node.content({ withIds: false });
}

async function expectLike(setup: string, text: string, line: string, statement: string) {
  const expected = await contentAfter(setup, statement);
  await contentAfter(setup);
  for (let round = 0; round < 2; round += 1) {
    const output = await node.import(line, { "f.csv": text, "f.json": text });
    expect(output).not.toMatch(/^failed/);
    expect(await node.content({ withIds: false }), output).toEqual(expected);
  }
}

it.each([
  ["'02134'", "10001", "'10001'"],
  ["'x'", "true", "'true'"],
  ["'x'", '"1,234"', "'1,234'"],
  ["9.5", "7", "7.0"],
  ["7", "9.5", "9.5"],
  ["7", "\\N", "null"],
  ["false", "1", "true"],
  ["date('2026-01-31')", "01.02.2026", "date('2026-02-01')"],
  ["duration('P1D')", "PT2H", "duration('PT2H')"],
  ["[0.5]", '"[1,2]"', "[1.0, 2.0]"],
  ["[date('2026-01-31')]", '"[""2026-02-01""]"', "[date('2026-02-01')]"],
])("beside the stored value %s, the field %s is %s", (stored, text, value) =>
  expectLike(
    withValue(stored),
    `id,v\n1,${text}\n2,${text}\n`,
    BY_ID,
    `UNWIND [1, 2] AS id MERGE (p:P {id: id}) SET p.v = ${value}`,
  ),
);

it.each([
  [
    "CREATE (:V {app: 'x', no: '1.10'}), (:V {app: 'x', no: '1.1'})",
    "app,no,d\nx,1.10,ten\n",
    "--nodes V=f.csv --key V:app,no",
    "MATCH (v {no: '1.10'}) SET v.d = 'ten'",
  ],
  [
    "CREATE (:P {sku: '100'})",
    "sku\n200\n",
    "--nodes P=f.csv --key sku",
    "MERGE (:P {sku: '200'})",
  ],
  ["CREATE (:P {id: 1})", "id\n2\nA7\n", BY_ID, "CREATE (:P {id: 2}), (:P {id: 'A7'})"],
  [withValue("1"), "id:ID,:LABEL,v\n2,P,5\n", "f.csv", "CREATE (:P {id: 2, v: 5})"],
  [withValue("1"), "id,v\n1,02\n", `${BY_ID} --column v=string`, "MATCH (p) SET p.v = '02'"],
  [withValue("1.234"), "id;v\n1;1.234\n", `${BY_ID} --decimal ,`, "MATCH (p) SET p.v = 1234.0"],
  [
    `${withValue("'tbd'")}, (:P {v: 1.5})`,
    "id,v\n1,9.5\n",
    `${BY_ID} --column v=decimal-point`,
    "MATCH (p {id: 1}) SET p.v = 9.5",
  ],
  [withValue("'x'"), "id,v:int\n1,2\n", BY_ID, "MATCH (p) SET p.v = 2"],
  [
    "CREATE (:P {id: 1, v: 1}), (:P {id: 2, v: '1'}), (:P {id: 3, v: 1.0})",
    "id,v\n1,5\n2,5\n3,5\n",
    BY_ID,
    "MATCH (p) SET p.v = [0, 5, '5', 5.0][p.id]",
  ],
  [
    "UNWIND range(1, 150) AS id CREATE (:P {id: id, v: CASE id WHEN 150 THEN '01' END})",
    "id,v\n1,5\n",
    BY_ID,
    "MATCH (p {id: 1}) SET p.v = '5'",
  ],
  [
    `CREATE ${PAIR}, (a)-[:R {v: 0.5}]->(b), (a)-[:S {v: 'x'}]->(b)`,
    "from,to,type,v\n2,1,R,7\n2,1,S,7\n",
    "--relationships f.csv",
    `MATCH ${PAIR} CREATE (b)-[:R {v: 7.0}]->(a), (b)-[:S {v: '7'}]->(a)`,
  ],
  [
    "CREATE (:P {id: 1})",
    "from,to\n2,x\n",
    "--relationships R=f.csv --create-endpoints P",
    "CREATE (:P {id: 2})-[:R]->(:P {id: 'x'})",
  ],
  [
    "RETURN 1",
    "from,to\nZA,NA\nNA,ZA\n",
    "--relationships R=f.csv --create-endpoints P",
    "CREATE (a:P {id: 'ZA'})-[:R]->(:P {id: 'NA'})-[:R]->(a)",
  ],
  [
    "CREATE (:P {id: 1, v: 0.5, d: date('2026-01-31')})",
    '{"type":"node","id":"0","labels":["P"],"properties":{"id":1,"v":7,"d":"2026-02-01"}}\n',
    "f.json --key P:id",
    "MATCH (p) SET p.v = 7.0, p.d = date('2026-02-01')",
  ],
])("after %s, the file %j with %s keeps the stored types", expectLike);

it.each([
  [withValue("1"), "id,v\n2,5\n1,02134\n", BY_ID, "line 3.*--column v=string"],
  [withValue("1.5"), "id,v\n2,free\n", BY_ID, "--column v=string"],
  [withValue("1.5"), "id,v\n1,9007199254740993\n", BY_ID, "--header"],
  [withValue("['a']"), "id,v\n1,a;b\n", BY_ID, "--header.* v:string\\[]"],
  [withValue("[1]"), "id,v\n1,1;2\n", BY_ID, "--header.* v:integer\\[]"],
  [withValue("true"), "id,v\n1,maybe\n", BY_ID, 'stores \\(boolean\\): write it like "true"'],
  [
    withValue("date('2026-01-31')"),
    "id,v\n1,2021-03-04 00:00:00\n",
    BY_ID,
    'stores \\(date\\): write it like "2026-01-31".* v:localdatetime',
  ],
  [withValue("date('2026-01-31')"), "id,v\n1,01/02/2026\n", BY_ID, "--date-order"],
  [withValue("'01'"), "id,v\n1,\\N\n2,5\n", BY_ID, "--null"],
  [withValue("1"), "ID,V\n1,2\n", "--nodes P=f.csv", 'nodes of P have "id".*--header'],
  [withValue("1"), "id\n001\n", BY_ID, "--column id=string"],
  [`${withValue("1")}, (:P {v: '1'})`, "id,v\n2,5\n", BY_ID, "fits several.*--column v=string"],
  [
    `CREATE ${PAIR}, (a)-[:R {amount: 10}]->(b)`,
    "from,to,amount\n1,2,10\n2,2,7\n",
    "--relationships R=f.csv --key P:id",
    "--existing update.*--append",
  ],
  ...["1,2\n1,\\N", "a,b\n\\N,b", "1,2\n2,NULL"].map((rows) => [
    "RETURN 1",
    `from,to\n${rows}\n`,
    "--relationships R=f.csv --create-endpoints P",
    "line 3.*is read as null",
  ]),
])("after %s, the file %j with %s stops before it writes", async (setup, text, line, message) => {
  const before = await contentAfter(setup);
  expect(await node.import(line, { "f.csv": text })).toMatch(
    new RegExp(`^failed.*${message}`, "s"),
  );
  expect(await node.content({ withIds: false })).toEqual(before);
});

const TOKYO = "datetime('2020-01-01T10:00+09:00')";
const DATE = "date('1985-12-10')";
const apoc = (v: unknown, id = 1) =>
  JSON.stringify({ type: "node", id: "0", labels: ["P"], properties: { id, v } });
const graphml = (v: string) =>
  `<graphml><key id="id" attr.name="id" attr.type="long"/><key id="v" attr.name="v"/><graph>
   <node id="n0" labels=":P"><data key="id">1</data><data key="v">${v}</data></node></graph></graphml>`;

it.each([
  ["'tbd'", "csv", "id,v\n1,9.5\n2,7\n", /"v" holds only numbers.*--column v=decimal-point/],
  ["'tbd'", "csv", "id;v\n2;9,5\n", /--column v=decimal-comma/],
  ["'tbd'", "csv", "id,v\n1,true\n", /"v" holds only booleans.*v:boolean/],
  ["'tbd'", "csv", "id,v\n1,02134\n2,10001\n", undefined],
  ["'tbd'", "csv", "id,v:float\n1,9.5\n", undefined],
  [TOKYO, "csv", "id,v\n1,2020-01-01 10:00:00\n", /"v".*read as UTC.*v:datetime\{timezone/],
  [TOKYO, "csv", "id,v:datetime\n1,2020-01-01\n", /read as UTC/],
  [TOKYO, "csv", "id,v:datetime{timezone:+09:00}\n1,2020-01-01 10:00:00\n", undefined],
  [TOKYO, "csv", "id,v\n1,2020-01-01 10:00:00Z\n2,20200101T1000-0500\n", undefined],
  ["time('10:00+09:00')", "csv", "id,v\n2,10:00\n", /read as UTC.*v:time\{timezone/],
  [`[${TOKYO}]`, "json", apoc(["2020-01-01T10:00"]), /"v".*read as UTC/],
  [DATE, "json", apoc("10/12/1985"), /"v" changes from date to string.*line 1/],
  [`[${DATE}]`, "json", apoc(["10/12/1985"]), /from date\[] to string\[]/],
  [DATE, "json", apoc("1985-12-11", 2), /"v" is imported as string.*P stores date/],
  [DATE, "json", apoc("1985-12-11"), undefined],
  ["7", "json", apoc("7"), /from integer to string/],
  ["7", "json", apoc(7.5), undefined],
  [DATE, "graphml", graphml("1985-12-10"), /from date to string/],
])(
  "beside the stored value %s, the %s file %j warns: %s",
  async (stored, format, text, warning) => {
    await node.graph.query(withValue(stored));
    const file = node.file(`f.${format}`, text);
    const source = format === "csv" ? { nodes: [{ file, labels: ["P"] }] } : file;
    const { warnings } = await node.graph.import(source, { key: ["P:id"] });
    expect(warnings.filter((one) => one.includes('"v"'))).toEqual(
      warning ? [expect.stringMatching(warning)] : [],
    );
  },
);

const VALUES = `[7, 7.0, 1e20, 0.0 / 0.0, 9007199254740993, '10001', 'true', '', ' x ', 'NULL', '[1]',
  true, date('2026-01-31'), datetime('2026-01-31T10:00[Europe/Rome]'), localtime('10:00'),
  duration('P1D'), point({x: 1, y: 2}), [], ['a', 'b'], [1.0], [date('2026-01-31')]]`;
const COLUMNS = ["id", "mixed", ...Array.from({ length: 21 }, (_, at) => `v${at}`)];

it.each([
  ["f.csv", BY_ID, `MATCH (p) RETURN ${COLUMNS.map((name) => `p.${name} AS ${name}`).join()}`],
  ["f.csv", "f.csv --key P:id", undefined],
  ["f.json", "f.json", undefined],
  ["f.json", "f.json --key P:at", undefined],
  ["f.graphml", "f.graphml --key P:id", undefined],
  ["f.jsonl", "f.jsonl --existing replace", undefined],
])("the unchanged export %s changes nothing with %s", async (name, line, query) => {
  await node.graph.query(
    `WITH ${VALUES} AS list UNWIND range(0, size(list) - 1) AS id
     CREATE (p:P {id: id, mixed: list[id], at: localtime({hour: id})}) SET p['v' + id] = list[id]`,
  );
  const before = await node.content();
  await node.graph.export(node.file(name), { query });
  expect(await node.import(line)).toMatch(/nodes +0 created, 21 already present\n/);
  expect(await node.content()).toEqual(before);
});

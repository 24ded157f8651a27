/** Imports into a store whose element ids no longer show the keys, compared with Cypher. */
import { expect, it } from "vitest";
import { TransferNode } from "../../harness/transfer.ts";

const node = new TransferNode();

const json = (...lines: object[]) => lines.map((line) => `${JSON.stringify(line)}\n`).join("");
const PAID = { type: "node", id: "P:1", labels: ["P"], properties: { badge: 1, pay: 500 } };
const FILES = {
  "p.csv": "id,badge,name\n1,2,Ada\n2,1,Bo\n",
  "pay.csv": "badge,pay\n1,500\n",
  "one.csv": "id,pay\n1,500\n",
  "three.csv": "id\n1\n2\n3\n",
  "r.csv": "from,to\n1,2\n",
  "keyed.csv": "id,from,to\n7,1,2\n",
  "group.csv": "id:ID(P),pay:int\n1,500\n",
  "people.csv": "id:ID(People),name\n1,Ada\n",
  "bare.csv": "id:ID,:LABEL\n1,P\n",
  "ends.csv": ":START_ID(P),:END_ID(P)\n1,2\n",
  "pay.json": json(PAID),
  "pay.jsonl": json({ type: "header", format: "nornic", version: 1 }, PAID, { type: "end" }),
  "pay.graphml": `<graphml><key id="b" for="node" attr.name="badge" attr.type="long"/>
    <key id="p" for="node" attr.name="pay" attr.type="long"/><graph>
    <node id="P:1" labels=":P"><data key="b">1</data><data key="p">500</data></node></graph></graphml>`,
};

const LOAD = "--nodes P=p.csv";
const RENUMBER = "MATCH (p:P {id: 1}) SET p.id = 9";
const REUSE = `${RENUMBER} CREATE (:P {id: 1, name: 'New'})`;
const PAY = "--nodes P=one.csv --existing update";
const RELATE = "--relationships R=r.csv";
const BY_ID = "MERGE (p:P {id: 1}) SET p.pay = 500";
const BY_BADGE = "MERGE (p:P {badge: 1}) SET p.pay = 500";
const LINK = "MERGE (a:P {id: 1}) MERGE (b:P {id: 2}) CREATE (a)-[:R]->(b)";

/** Runs statements and imports on an empty store. */
async function contentAfter(...steps: readonly string[]): Promise<string[]> {
  await node.graph.query("MATCH (n) DETACH DELETE n");
  for (const step of steps) {
    if (/^[A-Z]/.test(step)) await node.graph.query(step);
    else expect(await node.import(step, FILES)).not.toMatch(/^failed/);
  }
  return node.content({ withIds: false });
}

it.each<[string[], string, string]>([
  [[LOAD], "--nodes P=pay.csv --id badge --existing update", BY_BADGE],
  [[LOAD, "MATCH (p) REMOVE p.badge"], "--nodes P=pay.csv --id badge", BY_BADGE],
  [[`${LOAD} --id-prefix a`], "--nodes P=pay.csv --id badge --id-prefix a", BY_BADGE],
  [[LOAD], "pay.json --key P:badge", BY_BADGE],
  [[LOAD], "pay.graphml --key P:badge", BY_BADGE],
  [[LOAD], "pay.jsonl --key P:badge --existing update", BY_BADGE],
  [[LOAD, REUSE], PAY, BY_ID],
  [[LOAD, REUSE], "--nodes P=group.csv --existing update", BY_ID],
  [[LOAD, RENUMBER], "--nodes P=one.csv --existing replace", BY_ID],
  [[LOAD, RENUMBER], "--nodes P=one.csv --existing keep", BY_ID],
  [[LOAD, RENUMBER, `${PAY} --key id`, RENUMBER], `${PAY} --key id`, BY_ID],
  [[LOAD, "MATCH (p {id: 1}) REMOVE p:P"], PAY, BY_ID],
  [["--nodes Q:P=p.csv"], PAY, BY_ID],
  [["--nodes Q=p.csv", "MATCH (p) SET p:P REMOVE p:Q"], PAY, BY_ID],
  [["--nodes P=people.csv"], PAY, "MATCH (p:P) SET p.pay = 500"],
  [
    ["--nodes P=pay.csv --key badge,pay", "MATCH (p) SET p.badge = 9"],
    "--nodes P=pay.csv --key badge,pay",
    BY_BADGE,
  ],
  [[LOAD, REUSE], RELATE, LINK],
  [
    [`${LOAD} --id-prefix a`, REUSE, `${PAY} --id-prefix a`],
    `${RELATE} --id-prefix a`,
    "MATCH (a {pay: 500}), (b {id: 2}) CREATE (a)-[:R]->(b)",
  ],
  [[`${LOAD} --id badge --id-prefix a`], `${RELATE} --id-prefix a`, LINK.replaceAll("id", "badge")],
  [[LOAD, REUSE], `${RELATE} --from P:from --to P:to`, LINK],
  [[LOAD, REUSE], "--relationships R=ends.csv", LINK],
  [[LOAD, RENUMBER], `${RELATE} --create-endpoints P`, LINK],
  [[LOAD, RENUMBER], `${PAY} ${RELATE}`, `${BY_ID} ${LINK}`],
  [[LOAD, "MATCH (p {id: 1}) REMOVE p:P CREATE (:P {id: 1})"], RELATE, LINK],
  [["--nodes Q:P=p.csv"], `${RELATE} --create-endpoints P`, LINK],
  [
    [LOAD, "--relationships R=keyed.csv", "MATCH ()-[r]->() SET r.id = 8"],
    "--relationships R=keyed.csv --existing update",
    "MATCH (a {id: 1}), (b {id: 2}) MERGE (a)-[:R {id: 7}]->(b)",
  ],
])("after %j, %s acts like MERGE, also if repeated", async (setup, line, statement) => {
  const expected = await contentAfter(...setup, statement);
  expect(await contentAfter(...setup, line, line)).toEqual(expected);
});

it.each<[string[], string, string]>([
  [[LOAD, "MATCH (p) SET p.old = p.id", REUSE], RELATE, "--key P:id"],
  [["UNWIND range(10, 69) AS id CREATE (:P {id: id})", `${LOAD} --id badge`], RELATE, "--key P:"],
  [["--nodes P=three.csv", "MATCH (p) SET p.old = p.id, p.id = 4 - p.id"], RELATE, "--key P:id"],
  [[LOAD, RENUMBER], RELATE, "is neither in the input nor in the store"],
  [[LOAD, "MATCH (p) SET p.id = p.id + 1"], RELATE, "--key P:id"],
  [[LOAD], "--nodes P=pay.csv --id badge --properties pay --existing update", "--key"],
  [["bare.csv", "MATCH (p) SET p.id = '9'"], "bare.csv --existing update", "--key"],
  [
    ["--nodes P=people.csv", "MATCH (p) SET p.id = '9'"],
    "--nodes P=people.csv --existing update",
    "--key P:id",
  ],
  [[], "--nodes Q:P=p.csv --nodes P=one.csv", "an earlier row has the same key P:id"],
])("after %j, %s stops before it writes", async (setup, line, message) => {
  const before = await contentAfter(...setup);
  expect(await node.import(line, FILES)).toMatch(new RegExp(`^failed.*${message}`, "s"));
  expect(await node.content({ withIds: false })).toEqual(before);
});

it.each([
  ["id:float", "1.50", "2"],
  ["id:date", "01.02.2026", "02.02.2026"],
  ["id", " a", "b "],
  [":ID(P)", "1", "2"],
])("an endpoint finds the node whose column %s had the text %j", async (header, from, to) => {
  await node.import("--nodes P=n.csv", { "n.csv": `${header},name\n${from},Ada\n${to},Bo\n` });
  const output = await node.import(RELATE, { "r.csv": `from,to\n${from},${to}\n` });
  expect(await node.values("MATCH (a)-->(b) RETURN a.name + b.name"), output).toEqual(["AdaBo"]);
});

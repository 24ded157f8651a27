import { afterEach, expect, test } from "vitest";
import {
  closeAll,
  EU,
  exchange,
  MANY,
  Node,
  pair,
  put,
  settingsOf,
  US,
} from "../../../../test/support/crdt.ts";
import { NO_POSITION } from "../../../base/index.ts";
import type { Operation } from "../../graph/graph.ts";
import type { SchemaDefinition } from "../../index/schema-definition.ts";
import { encodeRegionOperation } from "../codec/region-commands.ts";

afterEach(closeAll);

const define = (name: string, type: SchemaDefinition["type"], ...properties: string[]) =>
  ({ op: "create_schema", name, type, label: "P", properties }) satisfies Operation;
const person = (id: string, properties: object) => put(id, properties, ["P"]);
const patch = (id: string, properties: object) =>
  ({ op: "patch_node", id, properties }) as Operation;
const EMAIL = define("email", "unique", "email");
const OK = { ok: true };
const VIOLATED = { code: "CONSTRAINT_VIOLATED" };
const LATER = "2026-01-02T03:04:06Z";

async function pairAt(level: number): Promise<readonly [Node, Node]> {
  const regions = await pair();
  for (const node of regions) await node.raise(level);
  return regions;
}

const conflicts = (node: Node) => node.storage.conflicts("", 100).conflicts;
const conflictIds = (node: Node) => conflicts(node).map(({ id }) => id);

test("MR-26 indexes and constraints are created and dropped in the other region", async () => {
  const [eu, us] = await pairAt(3);
  const index = { label: "P", property: "name" };
  await eu.write([EMAIL, { op: "create_index", ...index }, person("a", { email: "x" })]);
  await exchange(eu, us);
  expect(await us.storage.indexes(NO_POSITION)).toContainEqual(index);
  expect(await us.write([person("b", { email: "x" })])).toMatchObject(VIOLATED);
  await us.write([
    { op: "drop_schema", name: "email" },
    { op: "drop_index", ...index },
  ]);
  await exchange(eu, us);
  expect(await eu.storage.indexes(NO_POSITION)).toEqual([]);
  expect(await eu.write([person("b", { email: "x" })])).toMatchObject(OK);
});

test("MR-26 two definitions of one name are a conflict that can be resolved", async () => {
  const [eu, us] = await pairAt(3);
  await eu.write([define("c", "unique", "email")]);
  await us.write([define("c", "unique", "phone")], LATER);
  await exchange(eu, us);
  expect(conflicts(eu)).toEqual(conflicts(us));
  expect(conflicts(eu)).toMatchObject([
    { key: "d:c", winner: { value: { properties: ["phone"] } } },
  ]);
  expect(await eu.write([person("a", { email: 1 }), person("b", { email: 1 })])).toMatchObject(OK);
  const choice = { keep: "loser", origin: EU, seq: 1 } as const;
  await us.run(encodeRegionOperation({ op: "resolve", id: "d:c/shape/eu:1,us:1", choice }));
  await exchange(eu, us);
  for (const node of [eu, us]) expect(conflictIds(node)).toEqual(["n:b/constraint:c"]);
});

test("MR-27 MR-28 duplicates made during a partition are listed, and stay writable", async () => {
  const [eu, us] = await pairAt(3);
  await eu.write([EMAIL]);
  await exchange(eu, us);
  await eu.write([person("a", { email: "x" })]);
  await us.write([person("b", { email: "x" })]);
  await exchange(eu, us);
  await us.reopen();
  const id = "n:b/constraint:email";
  expect(conflicts(eu)).toEqual(conflicts(us));
  expect(conflicts(us)).toMatchObject([
    {
      id,
      kind: "unique_violation",
      winner: { origin: EU, value: { id: "a", properties: { email: "x" } } },
      losers: [{ origin: US, value: { id: "b", properties: { email: "x" } } }],
    },
  ]);
  expect(eu.storage.conflictNews(0).notices).toMatchObject([{ id }]);
  expect(await eu.write([patch("a", { age: 1 }), patch("b", { age: 2 })])).toMatchObject(OK);
  expect(eu.storage.conflict(id)).toEqual(us.storage.conflict(id));
  expect(eu.storage.conflictNews(0).total).toBe(1);
  const third = person("c", { email: "x" });
  const both = [patch("a", { age: 3 }), patch("b", { age: 3 })];
  for (const operations of [[third], [third, ...both], [...both, third]]) {
    expect(await eu.write(operations)).toMatchObject(VIOLATED);
  }
  const resolve = encodeRegionOperation({ op: "resolve", id, choice: { keep: "winner" } });
  expect(await eu.run(resolve)).toMatchObject({
    code: "INVALID",
    message: expect.stringContaining('Update or delete node "b"'),
  });
  await eu.write([patch("a", { email: "y" })]);
  await exchange(eu, us);
  for (const node of [eu, us]) {
    expect(node.storage.conflicts("", 1)).toEqual({ conflicts: [], next: undefined });
    await node.isConsistent();
  }
});

test("MR-27 MR-28 a constraint that local data violates does not stop the stream", async () => {
  const [eu, us] = await pairAt(3);
  await eu.write([define("named", "exists", "first", "last")]);
  await eu.write([put("after")]);
  await us.write([person("a", { first: "Ada" })]);
  await exchange(eu, us);
  expect(await us.storage.getNode("after", NO_POSITION)).toBeDefined();
  for (const node of [eu, us]) {
    expect(conflicts(node)).toMatchObject([
      { id: "n:a/constraint:named", kind: "not_null_violation", winner: { origin: EU } },
    ]);
  }
  expect(await us.write([patch("a", { first: "Augusta" })])).toMatchObject(OK);
  expect(await us.write([patch("a", { first: null })])).toMatchObject(VIOLATED);
  expect(await us.write([person("b", { first: "Bob" })])).toMatchObject(VIOLATED);
  await us.write([{ op: "drop_schema", name: "named" }]);
  await exchange(eu, us);
  for (const node of [eu, us]) {
    expect(node.storage.conflicts("", 1)).toEqual({ conflicts: [], next: undefined });
  }
});

test("MR-27 violations are found beyond the first page of nodes from before bootstrap", async () => {
  const eu = await Node.open();
  await eu.raise(3);
  const ids = Array.from({ length: 1_100 }, (_, at) => `n${1_000 + at}`);
  await eu.write(ids.map((id, at) => person(id, { email: at % 1_098 })));
  await eu.run(encodeRegionOperation({ op: "settle", settings: settingsOf(EU) }));
  const us = await Node.bootstrapped(settingsOf(US));
  await us.raise(3);
  await us.write([EMAIL]);
  await eu.pullFrom(us);
  expect(conflictIds(eu)).toEqual(["n:n2098/constraint:email", "n:n2099/constraint:email"]);
  await eu.isConsistent();
});

test("MR-29 schema and violations from level 2 are published once the level is 3", async () => {
  const [eu, us] = await pairAt(2);
  await eu.write([EMAIL, person("a", { email: "x" })]);
  await us.write([person("b", { email: "x" })]);
  await exchange(eu, us);
  expect(conflictIds(eu)).toEqual([]);
  expect(await eu.write([patch("a", { age: 1 })])).toMatchObject(VIOLATED);
  const publish = encodeRegionOperation({ op: "publish_schema" });
  expect(await eu.run(publish)).toMatchObject({ code: "INVALID" });

  await eu.raise(3);
  expect(eu.storage.regions.facts()?.hasUnpublishedSchema).toBe(true);
  expect(await eu.run(publish)).toMatchObject({ value: { published: 1 } });
  expect(await eu.run(publish)).toMatchObject({ value: { published: 0 } });
  expect(eu.storage.regions.facts()?.hasUnpublishedSchema).toBeUndefined();
  await expect(us.pullFrom(eu)).rejects.toThrow("a region's change has a wrong key");
  await us.raise(3);
  await exchange(eu, us);
  for (const node of [eu, us]) expect(conflictIds(node)).toEqual(["n:b/constraint:email"]);
});

test.each([
  ["another name", '"name":"email"', '"name":"other"'],
  ["an unknown type", '"unique"', '"primary"'],
  ["no properties", '["email"]', "[]"],
  ["no definition", '"shape"', '"other"'],
])("a remote definition with %s is rejected", async (_, from, to) => {
  const [eu, us] = await pairAt(3);
  await eu.write([EMAIL]);
  const texts = eu.storage.regions.changes(EU, 0, MANY).texts.map((text) => text.replace(from, to));
  const receive = { op: "receive", from: EU, upTo: 1, contains: new Map(), texts } as const;
  expect(await us.run(encodeRegionOperation(receive))).toMatchObject({
    code: "INVALID",
    message: "a region's change has a wrong shape",
  });
});

test.each([
  [2, VIOLATED],
  [3, OK],
])(
  "ST-65 a label that ends in a quote and a constrained label, at level %i",
  async (level, result) => {
    const [eu] = await pairAt(level);
    await eu.write([define("named", "exists", "name")]);
    expect(await eu.write([put("a", {}, ['x"P'])])).toMatchObject(result);
  },
);

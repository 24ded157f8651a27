import { describe, expect, it, onTestFinished } from "vitest";
import type { StrategyName } from "../../../pkg/storage/crdt/codec/region-settings.ts";
import type { Conflict } from "../../../pkg/storage/crdt/conflicts/conflict.ts";
import { validateOperations } from "../../../pkg/storage/graph/validate.ts";
import type { Operation } from "../../../pkg/storage/index.ts";
import { converged } from "./oracle.ts";
import { STRATEGIES } from "./program.ts";
import { exchange, openRegions, type Region } from "./region.ts";
import { SETUP } from "./statements.ts";

const A = "MATCH (a) WHERE elementId(a) = 'a'";
const AB = `${A} MATCH (b) WHERE elementId(b) = 'b'`;
type Write = string | Operation | ((region: Region) => readonly Operation[]);

/** Two regions with the path a -r-> b -s-> c. The clock of `us` is ahead. */
function open(strategy: StrategyName = "last_write_wins") {
  const regions = openRegions(2, strategy);
  const [eu, us] = regions as [Region, Region];
  onTestFinished(() => {
    for (const region of regions) region.connection.close();
  });
  for (const request of SETUP) eu.execute(request);
  exchange(regions);
  const execute = (region: Region, writes: readonly Write[]): void => {
    region.wallMs = Math.max(eu.wallMs, us.wallMs) + 10;
    for (const one of writes)
      expect(
        region.execute(
          typeof one === "string"
            ? { cypher: one }
            : { operations: typeof one === "function" ? one(region) : [one] },
        ),
      ).not.toEqual([]);
  };
  /** Writes during a partition, and heals it. */
  const race = (inEu: readonly Write[] = [], inUs: readonly Write[] = []) => {
    execute(eu, inEu);
    execute(us, inUs);
    exchange(regions, true);
    const { facts, open, ended } = converged(regions);
    return {
      facts: Object.fromEntries(facts),
      open,
      ended,
      fields: open.map(({ field }) => field),
    };
  };
  return { eu, us, race };
}

describe.each(STRATEGIES)("%s", (strategy) => {
  it("MR-57 each user gets a cart, and an undirected relationship is created once", () => {
    const { facts, fields } = open(strategy).race(
      [`${AB} MERGE (a)-[:HAS]->(:Cart) MERGE (a)-[:FRIEND]-(b)`],
      [`${AB} MERGE (b)-[:HAS]->(:Cart) MERGE (b)-[:FRIEND]-(a)`],
    );
    expect(facts).toMatchObject({ "Cart #": "Cart(a)=true Cart(b)=true", "FRIEND #": "a>b=true" });
    expect(fields).toEqual([]);
  });

  it.each([
    ["SET p.n = coalesce(p.n, 0) + 10", 60],
    ["ON CREATE SET p.n = 1 ON MATCH SET p.n = p.n + 1", 6],
    ["ON CREATE SET p.n = 100 SET p.n = p.n - 1.0", 94],
  ])("MR-6 MR-57 a counter that MERGE creates adds up: %s", (set, total) => {
    const writes = Array<string>(3).fill(`MERGE (p:Page) ${set}`);
    expect(open(strategy).race(writes, writes)).toMatchObject({
      facts: { "Page n": `Page()=${total}` },
      fields: [],
    });
  });

  it.each([
    ["eu", "eu"],
    ["eu", "us"],
    ["us", "eu"],
    ["us", "us"],
  ])(
    "MR-58 relationships share the outcome of a deletion in %s, resolved for %s",
    (deleter, kept) => {
      const { eu, race } = open(strategy);
      const writes = [[`${A} DETACH DELETE a`], [`${A} SET a.seen = 1`]];
      const {
        facts,
        fields,
        open: conflicts,
      } = race(...(deleter === "eu" ? writes : writes.reverse()));
      expect(fields).toEqual(["life"]);
      expect("r #" in facts).toBe("a #" in facts);
      eu.collect();
      eu.resolve(conflicts[0] as Conflict, kept);
      const after = race();
      expect(after.fields).toEqual([]);
      expect([after.facts["a seen"], after.facts["r x"]]).toEqual(
        kept === deleter ? [undefined, undefined] : ["a=1", "a>b=1"],
      );
    },
  );
});

const C = "MATCH (c) WHERE elementId(c) = 'c'";
const R = `${C} ${A} MATCH (a)-[r]->(b)`;
const REDEEM = `${A} ${C} SET c.x = c.x + a.x DETACH DELETE a`;
const UNLIKE = `${R} DELETE r SET b.x = b.x - 1`;
const SELL = `${A} AND a.x > 0 SET a.x = a.x - 1`;

describe.each(STRATEGIES)("MR-68 %s", (strategy) => {
  it.each<[string, string, string?]>([
    ["n:a/consumed", REDEEM],
    ["n:a/consumed", REDEEM, `${A} DETACH DELETE a`],
    ["e:r/consumed", UNLIKE],
    ["e:r/consumed", UNLIKE, `${R} SET b.x = b.x - 1 DETACH DELETE a`],
    ["e:r/consumed", `${R} DELETE r CREATE (a)-[:R]->(c)`, `${R} DELETE r CREATE (a)-[:R]->(a)`],
    ["n:c/consumed", `${R} DETACH DELETE a, c`, `${R} DETACH DELETE b, c`],
    ["n:a/consumed:label:On", `${R} WHERE a:On REMOVE a:On SET c.x = c.x + 1`],
    ["n:a/consumed:property:x", SELL],
    ["n:a/consumed:property:x", SELL, `${A} SET a.x = 0`],
    ["n:a/consumed:property:x", `${A} SET a.x = a.x + 1 CREATE (:Item {k: a.x})`],
    [
      "n:a/consumed:property:x",
      `${R} WHERE a.x > 0 WITH a AS n, b SET n.x = n.x - 1, b.x = b.x + 1`,
    ],
  ])("%s is listed until it is resolved: %s", (id, inEu, inUs = inEu) => {
    const { eu, us, race } = open(strategy);
    const { facts, open: conflicts } = race([inEu], [inUs]);
    expect(conflicts.map(({ key, field }) => `${key}/${field}`)).toEqual([id]);
    eu.collect();
    expect(race().open).toEqual(conflicts);
    for (const region of [eu, us]) region.resolve(conflicts[0] as Conflict, region.name);
    eu.collect();
    const after = race();
    expect([after.facts, after.open, after.ended[0]?.id]).toEqual([facts, [], conflicts[0]?.id]);
    expect(eu.collect() || id.includes("consumed:")).toBe(true);
  });
});

it.each<[string, string?]>([
  [`${A} DETACH DELETE a`],
  [`${R} DETACH DELETE a, c`],
  [`${R} DETACH DELETE a, c`, `${A} DETACH DELETE a`],
  ["MATCH (n) OPTIONAL MATCH (n)-[r]-() DELETE r, n", "MATCH (n)-[r]->() DETACH DELETE r, n"],
  [`${A} REMOVE a:On`],
  [`${A} SET a.x = a.x - 1 RETURN a.x`],
  [SELL, `${A} SET a.x = a.x + 5`],
])("MR-68 nothing is consumed twice: %s", (inEu, inUs = inEu) => {
  expect(open("manual").race([inEu], [inUs]).fields).toEqual([]);
});

it("MR-68 tested increments still add up, and a later assignment ends their conflict", () => {
  const { race } = open();
  expect(race([SELL], [SELL]).facts["a x"]).toBe("a=-1");
  expect(race([`${A} SET a.x = 5`]).fields).toEqual([]);
  expect(race([], [SELL]).fields).toEqual([]);
});

it("MR-68 format level 8 neither makes nor accepts claims", () => {
  const { eu, us, race } = open();
  for (const region of [eu, us]) region.store.rules.level = 8;
  expect(race([SELL, UNLIKE], [SELL, UNLIKE]).fields).toEqual([]);
  eu.store.rules.level = 9;
  eu.execute({ cypher: REDEEM });
  expect(() => us.pull(eu)).toThrow("INVALID");
  const validate = (op: string, intent: object) => () =>
    validateOperations([{ op, id: "a", intent }], 8);
  expect(validate("delete_node", {})).toThrow("is not a field of delete_node");
  expect(validate("touch_node", { tested: [] })).toThrow("is not a valid write intent");
});

/** One command, whose first operation requires the version that its region has. */
const ifUnchanged =
  (first: Operation & { id: string }, ...others: Operation[]): Write =>
  (region) => {
    const { id, op } = first;
    const found = region.read((source) => source[op.endsWith("_node") ? "node" : "edge"](id));
    return [{ ...first, if: { version: found.version } }, ...others];
  };
const TAKE = { op: "increment_node", id: "a", property: "x", by: -1 } as const;
const TOUCH = { op: "touch_node", id: "a" } as const;
const patch = (properties: object) => ({ op: "patch_node", id: "a", properties }) as const;
const checked =
  (check: object, write: (name: string) => Operation): Write =>
  ({ name }) => [{ op: "check", version: 1_000, ...check }, write(name)];
const BOOK = checked({ node: "c", direction: "out", count: 0 }, (id) => {
  return { op: "put_edge", id, from: "c", to: "a", type: "BOOKED" };
});

describe.each(STRATEGIES)("MR-77 %s", (strategy) => {
  it.each<[string, Write, Write?]>([
    ["n:a/consumed:property:x", ifUnchanged(TAKE)],
    ["n:a/consumed:property:x", ifUnchanged(TAKE), SELL],
    ["n:a/consumed:property:x", ifUnchanged(TAKE), patch({ x: 0 })],
    ["n:a/consumed:property:x", ifUnchanged(patch({}), TAKE)],
    ["e:r/consumed:property:x", ifUnchanged({ ...TAKE, op: "increment_edge", id: "r" })],
    [
      "n:a/consumed:property:x",
      checked({ label: "On", property: "x", value: 1, count: 3 }, () => TAKE),
    ],
    ["n:a/consumed:label:On", ifUnchanged({ op: "patch_node", id: "a", labels: [] })],
    ["n:a/property:x", ifUnchanged(patch({ x: 0 }))],
    ["n:a/consumed:version", ifUnchanged(TOUCH)],
    ["n:a/consumed:version", ifUnchanged(TAKE), ifUnchanged(patch({ y: 0 }))],
    ["n:d/consumed:version", { op: "put_node", id: "d", if: { exists: false } }],
    ["n:d/consumed:version", { op: "put_node", id: "d", if: { version: 0 } }],
    ["n:c/consumed:edges", BOOK],
    ["n:a/consumed", ifUnchanged({ op: "delete_node", id: "a", detach: true })],
    ["e:r/consumed", { op: "delete_edge", id: "r", if: { exists: true } }],
    ["n:a/life", ifUnchanged(TAKE), ifUnchanged({ op: "delete_node", id: "a", detach: true })],
  ])("%s is the only conflict, until it is resolved (%#)", (id, inEu, inUs = inEu) => {
    const { eu, race } = open(strategy);
    const { open: conflicts } = race([inEu], [inUs]);
    expect(conflicts.map(({ key, field }) => `${key}/${field}`)).toEqual([id]);
    eu.collect();
    expect(race().open).toEqual(conflicts);
    eu.resolve(conflicts[0] as Conflict, "eu");
    expect(race().open).toEqual([]);
  });
});

it.each<[Write, Write?]>([
  [TAKE],
  [{ ...TAKE, if: { exists: true } }],
  [ifUnchanged(TAKE), TAKE],
  [ifUnchanged(TAKE), `${A} SET a.x = a.x + 5, a.y = 7`],
  [ifUnchanged(patch({ x: 1 }))],
  [ifUnchanged(patch({ x: 0 })), patch({ y: 0 })],
  [BOOK, `${C} SET c.x = 2`],
])("MR-77 writes that have a serial order do not conflict (%#)", (inEu, inUs = inEu) => {
  expect(open("manual").race([inEu], [inUs]).fields).toEqual([]);
});

it("MR-77 preconditions in turn do not conflict, and an update does not end their conflict", () => {
  const { race } = open();
  race([ifUnchanged(TOUCH)]);
  expect(race([], [ifUnchanged(TOUCH)]).fields).toEqual([]);
  race([ifUnchanged(TOUCH)], [ifUnchanged(TOUCH)]);
  expect(race([patch({ y: 5 })]).fields).toEqual(["consumed:version"]);
});

it("MR-77 format level 13 neither makes nor accepts such claims", () => {
  const { eu, us, race } = open();
  for (const region of [eu, us]) region.store.rules.level = 13;
  expect(race([ifUnchanged(TAKE)], [ifUnchanged(TAKE)]).fields).toEqual([]);
  eu.store.rules.level = 14;
  expect(() => race([ifUnchanged(TOUCH)])).toThrow("INVALID");
});

it("MR-6 a sum is a float if any region added a float", () => {
  const { eu, us, race } = open();
  race([`${A} SET a.x = a.x + 1.0, a.y = a.y + 1`], [`${A} SET a.x = a.x + 1, a.y = a.y + 1`]);
  for (const region of [eu, us])
    expect(region.read((source) => source.node("a")?.properties)).toBe('{"x":{"$float":3},"y":3}');
});

it("MR-6 an increment of a concurrently removed property is listed with its result", () => {
  const { eu, race } = open();
  const { facts, open: conflicts } = race([`${A} REMOVE a.x`], [`${A} SET a.x = a.x + 5`]);
  expect(facts["a x"]).toBeUndefined();
  eu.resolve(conflicts[0] as Conflict, "us");
  expect(race()).toMatchObject({ facts: { "a x": "a=6" }, fields: [] });
});

it.each<[string, (x: number, y: number) => Write]>([
  ["SET", (x, y) => `${A} SET a.x = ${x}, a.y = ${y}`],
  ["patch", (x, y) => ({ op: "patch_node", id: "a", properties: { x, y } })],
  ["put", (x, y) => ({ op: "put_node", id: "a", properties: { x, y } })],
])("MR-59 values of one %s win, lose and are restored together", (_, assign) => {
  const { us, race } = open();
  const { facts, open: conflicts } = race([assign(1, 2)], [assign(2, 1)]);
  const [x, y] = conflicts as [Conflict, Conflict];
  expect(facts).toMatchObject({ "a x": "a=2", "a y": "a=1" });
  us.resolve(x, "eu");
  expect(race()).toMatchObject({ facts: { "a x": "a=1", "a y": "a=2" }, fields: [] });
  us.resolve(y, "us");
  expect(race().facts).toMatchObject({ "a x": "a=1", "a y": "a=1" });
  expect(() => us.resolve(y, "eu")).toThrow("NOT_FOUND");

  expect(race([assign(3, 3)], [assign(4, 4)]).fields).toHaveLength(2);
  expect(race([assign(4, 4)]).fields).toEqual([]);
});

it("MR-59 under manual, neither an update nor another resolution ends a deletion conflict", () => {
  const { eu, race } = open("manual");
  const [life, x] = race([`${A} SET a.x = 5`, `${A} DETACH DELETE a`], [`${A} SET a.x = 6`]).open;
  eu.resolve(x as Conflict, "us");
  expect(race([`${A} SET a.y = 2`]).open.map(({ id }) => id)).toEqual([life?.id]);
});

it("MR-78 under manual, an update of an entity with a deletion conflict conflicts with another deletion", () => {
  const { us, race } = open("manual");
  const [first] = race([`${A} DETACH DELETE a`], [`${A} SET a.x = 6`]).open;
  race([`${A} SET a.y = 7`]);
  us.resolve(first as Conflict, "us");
  expect(race().facts).toMatchObject({ "a y": "a=7" });
  race([`${A} DETACH DELETE a`], [`${A} SET a.x = 8`]);
  expect(race([`${A} SET a.x = 9`], [`${A} DETACH DELETE a`]).fields).toEqual(["life", "life"]);
});

it.each(["eu", "us"] as const)(
  "MR-58 a node that is created again has no relationships, although only %s has collected them",
  (name) => {
    const pair = open();
    pair.race([`${A} DETACH DELETE a`]);
    pair[name].collect();
    expect(pair[name].read((source) => source.hasRegionHistory("edge", "r"))).toBe(false);
    expect(pair.race([{ op: "put_node", id: "a" }]).facts["r #"]).toBeUndefined();
  },
);

it("MR-13 MR-58 keeping a new relationship restores its deleted node with the old ones", () => {
  const { eu, us, race } = open();
  const [conflict] = race([`${A} DETACH DELETE a`], [`${AB} CREATE (a)-[:LIKES]->(b)`]).open;
  eu.collect();
  us.resolve(conflict as Conflict, "us");
  expect(race()).toMatchObject({
    facts: { "r #": "a>b=true", "LIKES #": "a>b=true" },
    fields: [],
    ended: [{ id: conflict?.id }],
  });
});

it("MR-14 garbage collection keeps two removals that conflict", () => {
  const { eu, race } = open();
  race([`${A} REMOVE a.x`], [`${A} REMOVE a.x`]);
  eu.collect();
  expect(race().fields).toEqual(["property:x"]);
});

it("MR-57 an ON MATCH that ran in neither region is listed until it is resolved", () => {
  const { eu, race } = open();
  const writes = ["MERGE (p:Page) ON MATCH SET p.again = true"];
  const { fields, open: conflicts } = race(writes, writes);
  expect(fields).toEqual(["merge"]);
  eu.resolve(conflicts[0] as Conflict, "eu");
  expect(race().fields).toEqual([]);
});

it("refuses a malformed intent, and any below format level 8", () => {
  const validate = (intent: unknown, level: number) => () =>
    validateOperations([{ op: "touch_node", id: "a", intent }], level);
  expect(validate({ assigned: ["x"] }, 8)).not.toThrow();
  expect(validate({ assigned: ["x"] }, 7)).toThrow("is not a field of touch_node");
  for (const intent of [null, [], { other: true }, { assigned: [1] }, { increments: [["x", "1"]] }])
    expect(validate(intent, 8)).toThrow("is not a valid write intent");
});

it("MR-54 a region below format level 8 refuses a change that it would merge differently", () => {
  const { eu, us } = open();
  us.store.rules.level = 7;
  eu.execute({ cypher: `${A} DETACH DELETE a` });
  expect(() => us.pull(eu)).toThrow("INVALID");
});

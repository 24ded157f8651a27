import * as fc from "fast-check";
import { expect, it, onTestFinished } from "vitest";
import { openStateLog } from "../../../test/compat/formats/state-log.ts";
import { Entries } from "../../../test/contract/entries.ts";
import { closeAll, exchange, pair } from "../../../test/support/crdt.ts";
import { createMemoryStorage, openSqliteStorage } from "../../api/storage.ts";
import { NO_POSITION } from "../../base/index.ts";
import { decodeEnvelope } from "../../replication/command-envelope.ts";
import { LEVEL_NEWEST } from "../apply/format-level.ts";
import { VERSION_GUARDS } from "../apply/version-guards.ts";
import { decodeCommand, encodeOperations } from "./commands.ts";
import { CREATION_BATCH_MIN, encodeCreations, readCreationRows } from "./creation-batch.ts";
import { ABSENT } from "./creations.ts";
import type { Operation } from "./graph.ts";
import { validateOperations } from "./validate.ts";

const node = (id: string, properties = {}, labels: string[] = []): Operation => ({
  op: "put_node",
  id,
  labels,
  properties,
  if: ABSENT,
});
const filler = (prefix: string) =>
  Array.from({ length: CREATION_BATCH_MIN }, (_, n) =>
    node(`${prefix} ${n}`, { s: "s".repeat(100) }),
  );

const id = fc.tuple(fc.constantFrom("", '"\\', "é😀"), fc.nat(3)).map((parts) => parts.join(""));
const properties = fc.dictionary(
  fc.constantFrom("k", "b", "2", "10", "é", "constructor"),
  fc.constantFrom(1, 2, 0.5, 1e21, "1", '"\n', true, null, [1, { b: 1, a: 2 }], { $float: 1 }),
);
const end = fc.oneof(id, fc.constantFrom("0 1", "0 2"), fc.constantFrom("0 3", "1 1"));
const creation = fc.oneof(
  fc.tuple(id, properties, fc.shuffledSubarray(["A", "B"])).map((parts) => node(...parts)),
  fc
    .record({ id, from: end, to: end, type: fc.constantFrom("A", 'T"'), properties })
    .map((edge): Operation => ({ op: "put_edge", ...edge, if: ABSENT })),
);
const UNIQUE = { op: "create_schema", type: "unique", label: "A", properties: ["k"] } as const;

it("ST-84 a creation batch in SQLite has the effects and refusals of its list in memory", async () => {
  const outcomes = new Set<string>();
  const round = fc.tuple(fc.array(creation, { maxLength: 4 }), end);
  await fc.assert(
    fc.asyncProperty(fc.array(round, { minLength: 6, maxLength: 6 }), async (rounds) => {
      const tested = await openStateLog((path) => openSqliteStorage({ path, threads: "single" }));
      const model = await openStateLog(async () => createMemoryStorage());
      const both = async (operations: Operation[]) => {
        const list = encodeOperations(operations);
        const batch = encodeCreations(operations);
        const expected = await model.apply(list);
        if (batch) outcomes.add(expected.ok ? "ok" : expected.code);
        expect(batch?.listBytes ?? Infinity).toBeGreaterThanOrEqual(list.data.length);
        const result = await tested.apply(batch ?? list);
        expect(result).toEqual(batch && expected.ok ? { ...expected, value: [] } : expected);
      };
      for (const { raiseLevel } of [tested, model]) await raiseLevel(8);
      await both([{ ...UNIQUE, name: "nodes" }]);
      for (const [at, [creations, deleted]] of rounds.entries()) {
        if (at === 3) await both([{ ...UNIQUE, name: "edges", entity: "relationship" }]);
        await both([...filler(`${at}`), ...creations]);
        await both([{ op: "delete_node", id: deleted, detach: true }]);
      }
      await both([...filler("last"), node("x", { k: 9 }, ["A"]), node("y", { k: 9 }, ["A"])]);
      for (const name of ["once", "twice"]) {
        const ends = { from: `${name} 0`, to: `${name} 1` };
        await both([...filler(name), { op: "put_edge", id: "e", ...ends, type: "T", if: ABSENT }]);
      }
      await tested.machine.flush();
      expect(await tested.machine.digest()).toEqual(await model.machine.digest());
      const changes = async ({ machine }: typeof model | typeof tested) =>
        JSON.stringify(await machine.changes(NO_POSITION, 100));
      expect(await changes(tested)).toBe(await changes(model));
      expect(await tested.machine.content?.check?.()).toMatchObject({
        damaged: [],
        shards: [],
        lookUps: 0,
        other: [],
      });
    }),
    { numRuns: 15 },
  );
  expect([...outcomes].sort()).toEqual([
    "CONFLICT",
    "CONSTRAINT_VIOLATED",
    "VERSION_MISMATCH",
    "ok",
  ]);
});

it("ST-84 colliding creation batches of two regions merge like their lists", async () => {
  onTestFinished(closeAll);
  const merged = async (encode: typeof encodeOperations | typeof encodeCreations) => {
    const regions = await pair();
    for (const [at, region] of regions.entries()) {
      await region.raise(8);
      const edge = { op: "put_edge", id: "e", from: "both", to: `${at} 0`, type: "T", if: ABSENT };
      const command = encode([...filler(`${at}`), node("both", { k: at }, [`L${at}`]), edge]);
      expect(await region.run(command)).toMatchObject({ ok: true });
    }
    await exchange(...regions);
    const ids = ["both", "e", "0 0", "1 255"];
    expect(await regions[0].seen(ids)).toEqual(await regions[1].seen(ids));
    return Promise.all(regions.map(({ storage }) => storage.digest()));
  };
  expect(await merged(encodeCreations)).toEqual(await merged(encodeOperations));
});

it.each([
  ["an update", { op: "put_node", id: "a" } as const],
  ["a vector", node("a", { v: Array(32).fill(0.5) })],
  ["more bytes than a command may have", node("a", { s: "s".repeat(2 ** 24) })],
])("leaves operations with %s as a list", (_, operation) => {
  expect(encodeCreations([...filler("a"), operation])).toBeUndefined();
});

const SHAPES = [{ labels: [], keys: ["k"] }];
it.each([
  { shapes: SHAPES, values: [] },
  { shapes: SHAPES, values: [0, "a"] },
  { shapes: SHAPES, values: [1, "a", 1] },
  { shapes: SHAPES, values: ["length", "a", 1] },
  { shapes: SHAPES, values: [0, 5, 1] },
  { shapes: SHAPES, values: [0, "a\n", 1] },
  { shapes: [{ type: "", keys: [] }], values: [0, "a", "b", "c"] },
  { shapes: [{ type: "T", keys: [] }], values: [0, "a", "b", "\ud800"] },
  { shapes: [{ labels: [], keys: [""] }], values: [0, "a", 1] },
  { shapes: [null], values: [0, "a"] },
  { shapes: [{ labels: null, keys: [] }], values: [0, "a"] },
  { shapes: [{ labels: [], type: "T", keys: [] }], values: [0, "a", "b", "c"] },
  { shapes: [{ labels: [], keys: ["__proto__"] }], values: [0, "a", null] },
])("ST-10 refuses %j", (ops) => {
  const { payload } = new Entries().plain({ type: 7, data: Buffer.from(JSON.stringify({ ops })) });
  expect(decodeCommand(payload, 8).refusal?.code).toBe("INVALID");
  expect(readCreationRows(decodeEnvelope(payload), 8)).toBeUndefined();
});

it("is shown as a list in a salvage file, and replayed unchanged", () => {
  const batch = encodeCreations(filler("a"));
  expect(VERSION_GUARDS.expand?.(JSON.parse(String(batch?.data)))).toEqual({ ops: filler("a") });
  const { payload } = new Entries().plain(batch);
  const replayed = VERSION_GUARDS.rewrite(payload, ({ version }) => version + 1);
  expect(decodeCommand(replayed, 8).operations).toEqual(filler("a"));
});

it("validates a creation like the same put with another precondition", () => {
  const names = ["a", "", "a\n", "\x7f", "é", "$a", "__proto__", "constructor", "prototype"];
  names.push(...[256, 257, 512, 513].map((length) => "x".repeat(length)));
  const values = [...names, 1, 2 ** 53, NaN, null, undefined, {}, [], "x".repeat(2 ** 24 - 2)];
  const changes = [
    ...["id", "from", "to", "type", "labels", "properties", "other"].flatMap((field) =>
      values.map((value) => ({ [field]: value })),
    ),
    ...values.flatMap((value) => [{ labels: [value] }, { properties: { k: value } }]),
    ...names.map((name) => ({ properties: { [name]: 1 } })),
  ];
  const verdict = (operation: object) => {
    try {
      return validateOperations([operation], LEVEL_NEWEST).length;
    } catch (error) {
      return String(error);
    }
  };
  const edge = { op: "put_edge", id: "e", from: "a", to: "b", type: "T", properties: {} };
  const all = [node("a"), edge].flatMap((put) => changes.map((one) => ({ ...put, ...one })));
  expect(all.map((put) => verdict({ ...put, if: ABSENT }))).toEqual(
    all.map((put) => verdict({ ...put, if: { version: 0 } })),
  );
});

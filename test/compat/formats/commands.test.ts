import { expect, it } from "vitest";
import {
  createMemoryStorage,
  encodeCanonicalOperations,
  encodeObjectOperation,
  encodeOperations,
  type ObjectOperation,
  type Operation,
  openObjectCatalogue,
  openRegionStorage,
  openSqliteStorage,
  type RegionSettings,
} from "../../../pkg/api/storage.ts";
import type { RegionId } from "../../../pkg/base/index.ts";
import type { StateMachine } from "../../../pkg/replication/ports/index.ts";
import { encodeRegionOperation } from "../../../pkg/storage/crdt/codec/region-commands.ts";
import {
  decodeCommand,
  encodePackedOperations,
  encodeValidated,
} from "../../../pkg/storage/graph/commands.ts";
import { encodeCreations } from "../../../pkg/storage/graph/creation-batch.ts";
import { encodeRows } from "../../../pkg/storage/tables/row-command.ts";
import { Entries, type PlainCommand } from "../../contract/entries.ts";
import { type Cases, expectFixture } from "./fixture.ts";
import { openStateLog, readStored } from "./state-log.ts";

const [EU, US] = ["eu", "us"] as [RegionId, RegionId];
const LEVEL = 3;
const COMMON_TABLES = {
  applied: "SELECT * FROM applied",
  state: "SELECT value FROM meta WHERE key = 'state'",
};

/** Applies commands that must succeed, and records the bytes of each. */
function recorder(apply: Awaited<ReturnType<typeof openStateLog>>["apply"], cases: Cases) {
  return async (name: string, command: PlainCommand) => {
    cases[name] = `${command.type} ${Buffer.from(command.data)}`;
    expect(await apply(command, name.replaceAll(" ", "-")), name).toMatchObject({ ok: true });
  };
}

/** The records as verification sends them to a replica that it repairs. */
async function repairRecords({ content }: Pick<StateMachine, "content">, keys: readonly string[]) {
  await content?.fix();
  const records = await content?.inspect({ kind: "records", keys });
  await content?.release();
  return JSON.stringify(records);
}

const GRAPH_OPERATIONS: readonly Operation[] = [
  { op: "put_node", id: "a", labels: ["L"], properties: { n: 1, at: { $date: "2020-01-01" } } },
  { op: "put_node", id: "b", if: { exists: false } },
  { op: "patch_node", id: "a", properties: { s: "é" }, if: { version: 2 } },
  { op: "put_edge", id: "e", from: "a", to: "b", type: "T", properties: { w: 1 } },
  { op: "patch_edge", id: "e", properties: { w: 2 } },
  { op: "increment_node", id: "a", property: "n", by: 2 },
  { op: "increment_edge", id: "e", property: "w", by: 2 },
  { op: "touch_node", id: "a" },
  { op: "touch_edge", id: "e" },
  { op: "create_index", label: "L", property: "n" },
  { op: "create_schema", name: "u", type: "unique", label: "L", properties: ["s"] },
  { op: "check", label: "L", property: "n", value: 3, count: 1, version: 99 },
  { op: "check", node: "a", direction: "out", type: "T", count: 1, version: 99 },
  { op: "note", text: "t" },
];
const GRAPH_REMOVALS: readonly Operation[] = [
  { op: "delete_edge", id: "e" },
  { op: "delete_node", id: "b", detach: true },
  { op: "drop_index", label: "L", property: "n" },
  { op: "drop_schema", name: "u" },
];
const ROWS = encodeRows({
  rows: [
    { space: "look_ups", key: "t1", data: '["t1"]' },
    { space: "t1", key: "k", data: '[1,"a",null]', if: { version: 0 } },
    { space: "t1", key: "none", data: null, if: { exists: false } },
    { space: "t1", prefix: "k", count: 0, version: 0 },
    { space: "notices", key: "0", data: '["channel","payload",7]' },
  ],
  drop: ["t0"],
});

it("graph and table commands, their results and their effects keep their bytes", async () => {
  const { machine, path, apply, raiseLevel } = await openStateLog((path) =>
    openSqliteStorage({ path, threads: "single" }),
  );
  const cases: Cases = {};
  const record = recorder(apply, cases);
  await raiseLevel(LEVEL);
  for (const [at, operation] of GRAPH_OPERATIONS.entries())
    await record(`${operation.op} ${at}`, encodeOperations([operation]));
  await record("rows", ROWS);
  await record("canonical", encodeCanonicalOperations([{ op: "put_node", id: "c", labels: [] }]));
  await record("of a query", encodeValidated([{ op: "put_node", id: "d" }], "query"));
  cases["repair records"] = await repairRecords(machine, ["n:a", "e:e", "i:L\0n", "t:t1\0k"]);
  for (const operation of GRAPH_REMOVALS) await record(operation.op, encodeOperations([operation]));
  await apply(encodeOperations([{ op: "delete_node", id: "none" }]), "rejected");
  await machine.committed(await machine.getWALPosition());
  expectFixture("graph-commands", { ...cases, ...readStored(path, COMMON_TABLES) });
});

it("the snapshot of the in-memory store keeps its bytes", async () => {
  const storage = createMemoryStorage();
  const log = new Entries();
  await storage.applyBatch([
    log.level(LEVEL),
    ...GRAPH_OPERATIONS.map((operation) => log.command([operation])),
    log.plain(ROWS),
  ]);
  const chunks: Uint8Array[] = [];
  for await (const chunk of (await storage.snapshot()).chunks()) chunks.push(chunk);
  const lines = Buffer.concat(chunks).toString().trimEnd().split("\n");
  // The header contains the whole digest; the checksum in the last line covers it.
  const short = lines.map((line) => line.replace(/"[A-Za-z0-9+/=]{1000,}"/, "DIGEST"));
  expectFixture(
    "memory-snapshot",
    Object.fromEntries(short.map((line, at) => [`line ${at}`, line])),
  );
});

it("object catalogue commands, their results and their effects keep their bytes", async () => {
  const { machine, path, apply } = await openStateLog((path) => openObjectCatalogue({ path }));
  const replicas = (offset: number) => [{ segment: "s", offset, bytes: 4 }];
  const operations: readonly ObjectOperation[] = [
    { op: "mount_segment", segment: "s", bytes: 64, address: "a:1" },
    { op: "put_start", key: "a", replicas: replicas(0) },
    { op: "put_end", key: "a", put: 2 },
    { op: "remove", key: "a", version: 3 },
    { op: "put_start", key: "b", replicas: replicas(4) },
    { op: "put_revoke", key: "b", put: 5 },
    { op: "put_start", key: "c", replicas: replicas(8) },
    { op: "put_end", key: "c", put: 7 },
    { op: "put_start", key: "d", replicas: replicas(12) },
    {
      op: "evict",
      objects: [
        { key: "c", version: 8 },
        { key: "d", version: 9 },
      ],
    },
    { op: "mount_segment", segment: "t", bytes: 64, address: "b:1" },
    { op: "unmount_segment", segment: "t" },
  ];
  const cases: Cases = {};
  const record = recorder(apply, cases);
  for (const [at, operation] of operations.entries())
    await record(`${operation.op} ${at}`, encodeObjectOperation(operation));
  await machine.close();
  const tables = {
    ...COMMON_TABLES,
    object: "SELECT * FROM objects",
    segment: "SELECT * FROM segments",
  };
  expectFixture("object-commands", { ...cases, ...readStored(path, tables) });
});

it("region commands, replicated changes and CRDT state keep their bytes", async () => {
  const cases: Cases = {};
  const open = async (self: RegionId, other: RegionId) => {
    const region = await openStateLog((path) => openRegionStorage({ path }));
    const record = recorder(region.apply, cases);
    const settings: RegionSettings = {
      self,
      others: [other],
      strategy: "manual",
      driftMsMax: 1_000,
    };
    await region.raiseLevel(LEVEL);
    if (self === EU) await region.apply(encodeOperations([{ op: "put_node", id: "base" }]));
    const run = (name: string, operation: Parameters<typeof encodeRegionOperation>[0]) =>
      record(`${self} ${name}`, encodeRegionOperation(operation));
    await run("configure", { op: "settle", settings });
    const write = async (...operations: readonly Operation[]) => {
      for (const operation of operations)
        expect(await region.apply(encodeOperations([operation]))).toMatchObject({ ok: true });
    };
    return { ...region, settings, run, write };
  };
  const [eu, us] = [await open(EU, US), await open(US, EU)];
  await us.write(
    { op: "put_node", id: "a", labels: ["L"], properties: { p: "us", gone: 1, n: 1 } },
    { op: "put_edge", id: "e", from: "a", to: "a", type: "T" },
    { op: "increment_node", id: "a", property: "n", by: 2 },
    { op: "patch_node", id: "a", properties: { gone: null, n: 9 } },
    { op: "put_node", id: "deleted" },
    { op: "delete_node", id: "deleted" },
    { op: "create_index", label: "L", property: "p" },
    { op: "create_schema", name: "u", type: "unique", label: "L", properties: ["p"] },
  );
  await eu.write({ op: "put_node", id: "a", properties: { p: "eu" } });
  const { texts } = us.machine.regions.changes(US, 0, { countMax: 100, charsMax: 1e6 });
  const contains = new Map([[US, texts.length]]);
  await eu.run("receive", { op: "receive", from: US, upTo: texts.length, contains, texts });
  const page = await eu.machine.conflicts("", 10);
  cases["open conflicts"] = JSON.stringify(page);
  const id = page.conflicts[0]?.id as string;
  await eu.run("resolve", { op: "resolve", id, choice: { keep: "winner" } });
  await eu.run("publish schema", { op: "publish_schema" });
  await eu.run("promote", { op: "promote", region: EU, epoch: 1 });
  cases["repair records"] = await repairRecords(eu.machine, ["r:n:a", "s:region"]);
  await eu.run("collect tombstones", { op: "forget", beforeMs: 5, after: "" });
  await eu.run("give up", { op: "give_up", region: US });
  await eu.run("readmit", { op: "readmit", region: US, contains: new Map(contains).set(EU, 9) });
  await us.run("adopt", { op: "adopt", settings: eu.settings });
  await eu.machine.close();
  const stored = readStored(eu.path, {
    ...COMMON_TABLES,
    entity: "SELECT * FROM region_things",
    "edge end": "SELECT * FROM region_ends",
    metadata: "SELECT * FROM region_notes",
    change: "SELECT * FROM region_changes",
  });
  expectFixture("region-commands", { ...cases, ...stored });
});

it("guarded writes of a region keep their bytes at format level 4", async () => {
  const region = await openStateLog((path) => openRegionStorage({ path }));
  const settings: RegionSettings = {
    self: EU,
    others: [US],
    strategy: "manual",
    driftMsMax: 1_000,
  };
  await region.raiseLevel(4);
  await region.apply(encodeRegionOperation({ op: "settle", settings }));
  const { index: version } = await region.apply(encodeOperations([{ op: "put_node", id: "a" }]));
  const patch: Operation = { op: "patch_node", id: "a", properties: { p: 1 }, if: { version } };
  expect(await region.apply(encodeOperations([patch]))).toMatchObject({ ok: true });
  await region.machine.close();
  const tables = { entity: "SELECT * FROM region_things", change: "SELECT * FROM region_changes" };
  expectFixture("region-guarded-writes", readStored(region.path, tables));
});

it("definitions of format level 5 and their violations keep their bytes", async () => {
  const region = await openStateLog((path) => openRegionStorage({ path }));
  const settings: RegionSettings = {
    self: EU,
    others: [US],
    strategy: "manual",
    driftMsMax: 1_000,
  };
  await region.raiseLevel(5);
  await region.apply(encodeRegionOperation({ op: "settle", settings }));
  const cases: Cases = {};
  const run = recorder(region.apply, cases);
  const on = { op: "create_schema", label: "T", properties: ["p"] } as const;
  const entity = "relationship";
  const edge = (id: string, properties: { p?: number }): Operation => ({
    op: "put_edge",
    id,
    from: "a",
    to: "a",
    type: "T",
    properties,
  });
  await run(
    "definitions",
    encodeOperations([
      { ...on, name: "key", type: "key", entity },
      { ...on, name: "typed", type: "property_type", entity, propertyType: "STRING|INTEGER" },
      { ...on, name: "text", type: "index", indexType: "text" },
      { ...on, name: "lookup", type: "index", indexType: "lookup", label: "", properties: [] },
    ]),
  );
  await run("data", encodeOperations([{ op: "put_node", id: "a" }, edge("e", { p: 1 })]));
  const refused: Record<string, object> = {
    duplicate: edge("f", { p: 1 }),
    missing: edge("f", {}),
    "wrong type": edge("f", { p: 1.5 }),
    "unknown type": { ...on, name: "x", type: "other" },
    "unknown entity": { ...on, name: "x", type: "index", entity: "node" },
    "unknown index type": { ...on, name: "x", type: "index", indexType: "vector" },
    "constraint with index type": { ...on, name: "x", type: "key", indexType: "text" },
    "lookup with label": { ...on, name: "x", type: "index", indexType: "lookup" },
    "lookup with properties": { ...on, name: "x", type: "index", indexType: "lookup", label: "" },
    "index with property type": { ...on, name: "x", type: "index", propertyType: "STRING" },
    "unknown property type": { ...on, name: "x", type: "property_type", propertyType: "MAP" },
    "two typed properties": {
      ...on,
      name: "x",
      type: "property_type",
      propertyType: "DATE",
      properties: ["p", "q"],
    },
  };
  for (const [name, operation] of Object.entries(refused)) {
    const result = await region.apply(encodeOperations([operation as Operation]));
    cases[name] = result.ok ? "applied" : `${result.code} ${result.message}`;
  }
  await region.machine.close();
  const stored = readStored(region.path, {
    index: "SELECT label, property, version, hash FROM indexes ORDER BY label, property",
    entity: "SELECT * FROM region_things",
    change: "SELECT * FROM region_changes",
  });
  expectFixture("extended-schema", { ...cases, ...stored });
});

it("vector and full-text indexes keep their bytes, and are refused below format level 6", async () => {
  const region = await openStateLog((path) => openRegionStorage({ path }));
  const settings: RegionSettings = {
    self: EU,
    others: [US],
    strategy: "manual",
    driftMsMax: 1_000,
  };
  await region.raiseLevel(5);
  await region.apply(encodeRegionOperation({ op: "settle", settings }));
  const cases: Cases = {};
  const refuse = async (operations: Record<string, object>): Promise<void> => {
    for (const [name, operation] of Object.entries(operations)) {
      const result = await region.apply(encodeOperations([operation as Operation]));
      cases[name] = result.ok ? "applied" : `${result.code} ${result.message}`;
    }
  };
  const on = {
    op: "create_schema",
    name: "x",
    type: "index",
    label: "T",
    properties: ["p"],
  } as const;
  const vector = { ...on, indexType: "vector" } as const;
  const fulltext = { ...on, indexType: "fulltext" } as const;
  await refuse({ "level 5": fulltext, "level 5 settings": { ...on, indexConfig: {} } });
  await region.raiseLevel(6);
  await recorder(region.apply, cases)(
    "definitions",
    encodeOperations([
      {
        ...vector,
        name: "v",
        indexConfig: { "vector.similarity_function": "euclidean", "vector.dimensions": 3 },
      },
      {
        ...fulltext,
        name: "f",
        entity: "relationship",
        otherLabels: ["U"],
        properties: ["p", "q"],
      },
    ]),
  );
  await refuse({
    "unknown index type": { ...on, indexType: "other" },
    "two vector properties": { ...vector, properties: ["p", "q"] },
    "two vector labels": { ...vector, otherLabels: ["U"] },
    "repeated label": { ...fulltext, otherLabels: ["T"] },
    "repeated property": { ...fulltext, properties: ["p", "p"] },
    "settings of a range index": { ...on, indexConfig: {} },
    "unknown setting": { ...vector, indexConfig: { size: 1 } },
    "invalid setting": { ...fulltext, indexConfig: { "fulltext.analyzer": "x" } },
  });
  await region.machine.close();
  const stored = readStored(region.path, {
    index: "SELECT label, property, version, hash FROM indexes ORDER BY label, property",
    change: "SELECT * FROM region_changes",
  });
  expectFixture("search-indexes", { ...cases, ...stored });
});

it("lists of floats keep their bytes in commands, records and changes at format level 6", async () => {
  const region = await openStateLog((path) => openRegionStorage({ path }));
  const settings: RegionSettings = {
    self: EU,
    others: [US],
    strategy: "manual",
    driftMsMax: 1_000,
  };
  await region.raiseLevel(5);
  await region.apply(encodeRegionOperation({ op: "settle", settings }));
  const narrow = Array.from({ length: 16 }, (_, at) => (2 * at + 1) / 1_024);
  const properties = {
    narrow,
    wide: [0.1, ...narrow],
    json: [1, ...narrow],
    tagged: [{ $float: 0 }, ...narrow],
  };
  const operations: Operation[] = [
    { op: "put_node", id: "a", properties },
    { op: "put_edge", id: "e", from: "a", to: "a", type: "T", properties: { narrow } },
  ];
  const packed = (like: "plain" | "canonical" | "query") =>
    encodePackedOperations(operations, like)!;
  const refused = await region.apply(packed("plain"));
  await region.raiseLevel(6);
  expect(await region.apply(packed("plain"))).toMatchObject({ ok: true });
  await region.machine.close();
  const stored = readStored(region.path, {
    node: "SELECT hex(properties), hash FROM nodes",
    edge: "SELECT hex(properties), hash FROM edges",
    change: "SELECT * FROM region_changes",
  });
  expectFixture("packed-vectors", {
    "level 5": refused.ok ? "applied" : `${refused.code} ${refused.message}`,
    plain: packed("plain").data,
    canonical: packed("canonical").data,
    query: packed("query").data,
    ...stored,
  });
});

it("a creation batch has the bytes and the results of level 8", async () => {
  const graph = await openStateLog((path) => openSqliteStorage({ path, threads: "single" }));
  const absent = { if: { exists: false } };
  const batch = encodeCreations([
    ...Array.from({ length: 254 }, (_, n) => ({ op: "put_node", id: `${n}`, ...absent }) as const),
    { op: "put_node", id: "a", labels: ["L"], properties: { s: "é", l: [1] }, ...absent },
    { op: "put_edge", id: "e", from: "a", to: "0", type: "T", properties: { w: 1 }, ...absent },
  ])!;
  await graph.raiseLevel(7);
  const refused = await graph.apply(batch);
  await graph.raiseLevel(8);
  const applied = await graph.apply(batch);
  const malformed = await graph.apply({ type: 7, data: Buffer.from('{"ops":{"shapes":[]}}') });
  await graph.machine.close();
  expectFixture("creation-batch", {
    data: String(batch.data),
    "level 7": JSON.stringify(refused),
    "level 8": JSON.stringify(applied),
    malformed: JSON.stringify(malformed),
    ...readStored(graph.path, {
      node: "SELECT * FROM nodes WHERE id = 'a'",
      edge: "SELECT * FROM edges",
    }),
  });
});

it("a command has more than 100,000 operations only from level 11", () => {
  const log = new Entries();
  const outcome = (ops: unknown, level: number) => {
    const { payload } = log.plain({ type: 7, data: Buffer.from(JSON.stringify({ ops })) }, {});
    const { refusal, operations } = decodeCommand(payload, level);
    return refusal ? `${refusal.code} ${refusal.message}` : `${operations.length} operations`;
  };
  const batch = (length: number) => ({
    shapes: [{ labels: [], keys: [] }],
    values: Array.from({ length: 2 * length }, (_, at) => (at % 2 === 0 ? 0 : "a")),
  });
  const list = Array(100_001).fill({ op: "put_node", id: "a" });
  expectFixture("large-commands", {
    "list at level 10": outcome(list, 10),
    "list at level 11": outcome(list, 11),
    "batch at level 10": outcome(batch(100_002), 10),
    "batch at level 11": outcome(batch(100_002), 11),
    "batch with a malformed end at level 10": outcome(batch(100_002.5), 10),
    "excessive batch at level 11": outcome(batch(700_001), 11),
  });
});

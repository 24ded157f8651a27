/**
 * The error that applying an entry produces is stored with the request id and returned on replay, so all replicas
 * must produce the same text. A text may change only behind a new format level.
 */

import { it } from "vitest";
import {
  encodeOperations,
  openObjectCatalogue,
  openRegionStorage,
  openSqliteStorage,
} from "../../../pkg/api/storage.ts";
import type { ApplyResult } from "../../../pkg/replication/ports/index.ts";
import { writeSetTooLarge } from "../../../pkg/storage/graph/apply-operations.ts";
import { type Cases, expectFixture } from "./fixture.ts";
import { openStateLog } from "./state-log.ts";

const [BATCH, ROWS, REGION] = [7, 9, 140];
const MAX = Number.MAX_SAFE_INTEGER;
const MIB = 1024 * 1024;

const textOf = (result: ApplyResult | undefined) =>
  result?.ok === false ? `${result.code} ${result.message}` : "applied";

/** Sends raw command data, which the typed encoders would reject, and records the outcome under that data. */
function recorder({ apply }: Pick<Awaited<ReturnType<typeof openStateLog>>, "apply">) {
  const cases: Cases = {};
  const send = async (type: number, ...commands: readonly unknown[]) => {
    for (const command of commands) {
      const text = typeof command === "string" ? command : JSON.stringify(command);
      const name = `${Object.keys(cases).length} ${text.slice(0, 110).replace(/[^ -~]/g, "?")}`;
      cases[name] = textOf(await apply({ type, data: Buffer.from(text) }));
    }
  };
  const operations = (...all: readonly unknown[]) =>
    send(BATCH, ...all.map((op) => ({ ops: [op] })));
  return { cases, send, operations };
}

const openGraph = () => openStateLog((path) => openSqliteStorage({ path, threads: "single" }));
const node = (fields: object) => ({ op: "put_node", id: "a", ...fields });
const edge = (fields: object) => ({
  op: "put_edge",
  id: "e",
  from: "a",
  to: "a",
  type: "T",
  ...fields,
});
const many = <T>(length: number, item: (at: number) => T) =>
  Array.from({ length }, (_, at) => item(at));

it("malformed entries are rejected with the released texts", async () => {
  const state = await openGraph();
  const { cases, send, operations } = recorder(state);
  const { log, machine } = state;
  const entries = {
    "not an object": log.bytes("[]"),
    "request id": log.raw({ RequestID: 1 }),
    "data type": log.raw({ Data: 1 }),
    "data padding": log.raw({ Data: "A" }),
    "data size": log.raw({ Data: "A".repeat(23 * MIB) }),
  };
  for (const [name, entry] of Object.entries(entries))
    cases[name] = textOf((await machine.applyBatch([entry]))[0]);
  await send(8, {});
  await send(99, {});
  await send(6, { key: 1 });
  await send(1, { id: "a" }, { id: "a" });
  await send(2, { id: "none" });
  await send(BATCH, "[]", { nodes: 1 }, { ops: 1 }, { ops: [] }, { ops: many(100_001, () => 1) });
  await operations(
    1,
    { op: "note", text: "" },
    node({ other: 1 }),
    node({ id: "" }),
    node({ id: "a".repeat(513) }),
    node({ id: "\n" }),
    node({ if: {} }),
    node({ labels: 1 }),
    node({ labels: many(1_001, String) }),
    node({ properties: 1 }),
    node({ properties: { $a: 1 } }),
    node({ properties: { constructor: 1 } }),
    node({ properties: { a: 2 ** 53 } }),
    node({ properties: { a: JSON.parse(`${"[".repeat(34)}${"]".repeat(34)}`) } }),
    { op: "delete_node", id: "a", detach: 1 },
    { op: "patch_edge", id: "e" },
    { op: "increment_node", id: "a", property: "n", by: 0.5 },
  );
  await send(BATCH, '{"ops":[{"op":"put_node","id":"a","properties":{"a":1e999}}]}');
  await state.raiseLevel(3);
  const check = { op: "check", count: 0, version: 0 };
  await operations(
    { op: "other" },
    { op: "note", text: 1 },
    { op: "note", text: "a".repeat(65_537) },
    { op: "note", text: "\ud800" },
    { op: "create_schema", name: "s", type: "other" },
    { op: "create_schema", name: "s", type: "index", label: "L", properties: [] },
    { ...check, count: -1 },
    { ...check, count: 10_001 },
    { ...check, node: "a", label: "L" },
    { ...check, direction: "in" },
    { ...check, node: "a", direction: "up" },
    { ...check, label: "L", property: "p" },
  );
  const step = { space: "t", key: "k" };
  await send(
    ROWS,
    {},
    { rows: [], drop: 1 },
    { rows: many(200_001, () => 1) },
    ...[
      [{}],
      [{ space: "t", prefix: 1 }],
      [{ space: "t" }],
      [{ ...step, if: {} }],
      [{ ...step, data: "1" }],
      many(2, () => ({ ...step, data: null })),
      [{ space: "look_ups", key: "k", data: "[]" }],
      [{ space: "notices", key: "k", data: "[]" }],
    ].map((rows) => ({ rows })),
  );
  expectFixture("refusals-malformed", cases);
});

it("commands that conflict with the state are rejected with the released texts", async () => {
  const state = await openGraph();
  const { cases, send, operations } = recorder(state);
  await state.raiseLevel(3);
  const schema = (type: string) => ({
    op: "create_schema",
    name: type,
    type,
    label: "L",
    properties: ["n"],
  });
  const check = { op: "check", node: "a", direction: "out", count: 1, version: 0 };
  await operations(
    node({ labels: ["L"], properties: { n: MAX, s: "" } }),
    edge({}),
    node({ if: { exists: false } }),
    node({ id: "none", if: { exists: true } }),
    edge({ if: { version: 1 } }),
    edge({ to: "none" }),
    { op: "patch_node", id: "none" },
    { op: "delete_edge", id: "none" },
    { op: "delete_node", id: "a" },
    { op: "increment_node", id: "a", property: "s", by: 1 },
    { op: "increment_node", id: "a", property: "n", by: 1 },
    { op: "drop_index", label: "L", property: "p" },
    { op: "drop_schema", name: "none" },
    check,
    { ...check, count: 2 },
    schema("unique"),
    { ...schema("unique"), label: "M" },
    node({ id: "b", labels: ["L"], properties: { n: MAX } }),
    schema("exists"),
    node({ id: "b", labels: ["L"] }),
    node({ id: "large", properties: { a: "a".repeat(9 * MIB) } }),
    { op: "patch_node", id: "large", properties: { b: "b".repeat(9 * MIB) } },
  );
  await send(BATCH, { ops: many(10_002, (at) => node({ id: `m${at}`, labels: ["M"] })) });
  for (const first of [0, 50_001])
    await send(BATCH, { ops: many(50_001, (at) => edge({ id: `e${first + at}` })) });
  await operations(
    { op: "check", label: "M", property: "p", value: 1, count: 0, version: 0 },
    check,
    { op: "delete_node", id: "a", detach: true },
  );
  const row = { space: "t", key: "k" };
  await send(
    ROWS,
    ...[
      [{ space: "look_ups", key: "t", data: '["t"]' }],
      [{ ...row, if: { exists: true } }],
      [{ ...row, data: "[]" }],
      [{ ...row, if: { exists: false } }],
      [{ ...row, if: { version: 1 } }],
      [{ space: "t", prefix: "k", count: 0, version: 0 }],
    ].map((rows) => ({ rows })),
  );
  await state.apply(encodeOperations([{ op: "put_node", id: "first" }]), "reused");
  cases["reused request id"] = textOf(
    await state.apply(encodeOperations([{ op: "put_node", id: "second" }]), "reused"),
  );
  // Reaching this limit takes 128 Mi characters of changed properties.
  cases["write set too large"] = writeSetTooLarge().message;
  expectFixture("refusals-graph", cases);
});

it("object catalogue commands are rejected with the released texts", async () => {
  const { cases, send } = recorder(await openStateLog((path) => openObjectCatalogue({ path })));
  const [START, END, REVOKE, REMOVE, MOUNT, UNMOUNT] = [128, 129, 130, 131, 132, 133];
  const replica = { segment: "s", offset: 0, bytes: 4 };
  const start = (...replicas: readonly unknown[]) => ({ key: "k", replicas });
  const segment = { segment: "s", bytes: 8, address: "a:1" };
  await send(99, {});
  await send(END, { other: 1 }, { key: "k", put: -1 }, { key: "k", put: 1 });
  await send(
    START,
    start(),
    start(...many(1_000, () => 1)),
    start(1),
    start({ ...replica, bytes: 0 }),
    start(replica, replica),
    start(replica),
  );
  await send(UNMOUNT, { segment: "s" });
  await send(MOUNT, segment, { ...segment, bytes: 9 });
  await send(REMOVE, { key: "k" });
  await send(START, start({ ...replica, offset: 6 }), start(replica), start(replica));
  const put = { key: "k", put: 16 };
  await send(REMOVE, { key: "k" });
  await send(END, put);
  await send(START, start(replica));
  await send(REVOKE, put);
  await send(REMOVE, { key: "k", version: 1 });
  await send(UNMOUNT, { segment: "s" });
  await send(END, put);
  expectFixture("refusals-objects", cases);
});

it("region commands are rejected with the released texts", async () => {
  const state = await openStateLog((path) => openRegionStorage({ path }));
  const { cases, send, operations } = recorder(state);
  await state.raiseLevel(3);
  const settle = {
    op: "settle",
    self: "eu",
    others: ["us", "ap"],
    strategy: "manual",
    driftMsMax: 1,
  };
  const head = { op: "receive", from: "us", upTo: 0, contains: [] };
  const receive = (...changes: readonly unknown[]) =>
    [head, ...changes].map((line) => JSON.stringify(line)).join("\n");
  const change = { origin: "us", seq: 1, clock: [1, 0], seen: [], things: [], closed: [] };
  const entity = { key: "n:a", life: true };
  const side = { origin: "us", seq: 1, clock: "" };
  const closed = { id: "c", key: "n:a", field: "", kind: "value", how: "resolved", winner: side };
  await send(
    REGION,
    { op: "other" },
    { op: "give_up", region: "us" },
    { ...settle, self: 1 },
    { ...settle, others: 1 },
    { ...settle, others: ["eu"] },
    { ...settle, strategy: "other" },
    { ...settle, driftMsMax: -1 },
    settle,
    { ...settle, self: "other" },
    { ...settle, op: "adopt", self: "other" },
    { ...settle, op: "adopt", self: "us", others: [] },
    { op: "give_up", region: "other" },
    { op: "forget", beforeMs: -1 },
    { op: "resolve", id: 1 },
    { op: "resolve", id: "c" },
    { op: "resolve", id: "c", choice: {} },
    { op: "resolve", id: "c", choice: { keep: "winner" } },
    receive(...many(20_000, () => 1)),
    `${receive()}\n{`,
  );
  const malformed = [
    1,
    ...[
      { clock: 1 },
      { clock: [] },
      { clock: [1] },
      { origin: 1 },
      { seq: 0 },
      { seen: 1 },
      { seen: [1] },
    ]
      .concat([{ things: 1 }, { things: [1] }, { closed: 1 }, { closed: [1] }] as never)
      .map((fields) => ({ ...change, ...fields })),
    ...["key", "life", "fresh", "shape", "labels", "put", "gone", "runs"].map((field) => ({
      ...change,
      things: [{ ...entity, [field]: 1 }],
    })),
    ...["labels", "put", "gone", "runs"].map((field) => ({
      ...change,
      things: [{ ...entity, [field]: [1] }],
    })),
    { ...change, things: [{ ...entity, runs: [["n", 1]] }] },
    ...[{ key: 1 }, { kind: 1 }, { how: 1 }, { winner: {} }, {}].map((fields) => ({
      ...change,
      closed: [{ ...closed, ...fields }],
    })),
  ];
  await send(REGION, ...malformed.map((one) => receive(one)));

  await operations(
    { op: "create_schema", name: "u", type: "unique", label: "L", properties: ["u"] },
    node({ properties: { p: "eu" } }),
    node({ id: "b", labels: ["L"], properties: { u: 1 } }),
    node({ id: "counter", properties: { n: -MAX } }),
    { op: "increment_node", id: "counter", property: "n", by: MAX },
    { op: "increment_node", id: "counter", property: "n", by: 1 },
    node({ id: "large", properties: { a: "a".repeat(16 * MIB - 100) } }),
  );
  const things = [
    { ...entity, fresh: true, put: [["p", "us"]] },
    { key: "n:c", life: true, fresh: true, labels: [["L", true]], put: [["u", 1]] },
  ];
  await send(REGION, receive({ ...change, things }));
  const resolveAll = async (choice: object) => {
    for (const { id } of (await state.machine.conflicts("", 10)).conflicts)
      await send(REGION, { op: "resolve", id, choice });
  };
  await resolveAll({ keep: "loser", origin: "ap", seq: 9 });
  await send(
    REGION,
    { ...settle, op: "adopt", self: "us", others: ["eu"] },
    { ...head, contains: [["eu", 5]] },
    { ...head, from: "ap", contains: [["eu", 5]] },
    { op: "readmit", region: "ap", contains: [] },
  );
  await operations(node({ id: "d", properties: { p: "eu" } }));
  const late = [{ key: "n:d", life: true, fresh: true, put: [["p", "us"]] }];
  const clock = [Date.UTC(2026, 0, 2, 3, 4, 5, 1), 0];
  await send(
    REGION,
    receive({ ...change, seq: 2, seen: [["us", 1]], things: late }),
    receive({ ...change, origin: "ap", clock, things: [{ key: "n:d", life: false }] }),
  );
  await resolveAll({ value: 1 });
  expectFixture("refusals-regions", cases);
});

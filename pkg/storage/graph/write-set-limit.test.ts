import { expect, it } from "vitest";
import { STORAGE_LIMITS } from "../limits.ts";
import { MemoryStore } from "../memory/memory-store.ts";
import { effectsText } from "./effects.ts";
import type { Operation } from "./graph.ts";
import { GraphRules } from "./graph-rules.ts";
import { edgeRecord, nodeRecord } from "./records.ts";
import { WriteSet } from "./write-set.ts";

const MIB = 1024 * 1024;
const ids = (count: number) => Array.from({ length: count }, (_, at) => `n${at}`);
/** All records share one string; a string for each would take gigabytes. */
const textOf = (mib: number) => JSON.stringify({ text: "x".repeat(mib * MIB - 100) });

function rulesOver(count: number, mib: number) {
  const store = new MemoryStore();
  const node = nodeRecord("n0", "[]", textOf(mib), 1);
  for (const id of ids(count)) store.nodes.set(id, { ...node, id });
  const rules = new GraphRules(store);
  const run = (operations: readonly Operation[]) =>
    rules.prepareCommand({ requestId: "", timestampMs: 0, operations }, 2).outcome;
  const touch = (count: number) => run(ids(count).map((id) => ({ op: "touch_node", id })));
  return { store, rules, run, touch };
}

it("ST-70 refuses a command whose effects exceed the maximum string length", () => {
  const writeSet = new WriteSet(new MemoryStore());
  const node = { labels: "[]", properties: textOf(16), version: 1, hash: 0 };
  for (const id of ids(34)) writeSet.setNode(id, undefined, { ...node, id });
  expect(effectsText(writeSet)).toBeUndefined();
  for (const id of ids(33)) writeSet.setNode(id, undefined, undefined);
  expect(effectsText(writeSet)?.length).toBeGreaterThan(16 * MIB - 100);
});

it("ST-70 limits the size of a write set from level 2, but not at level 1", () => {
  const { rules, touch } = rulesOver(9, 8);
  expect(9 * 2 * 8 * MIB).toBeGreaterThan(STORAGE_LIMITS.changedCharsMax);
  expect(touch(9)).toMatchObject({ ok: true });
  rules.level = 2;
  expect(touch(9)).toMatchObject({ ok: false, code: "TOO_LARGE" });
  expect(touch(7)).toMatchObject({ ok: true });
});

it("ST-70 a node with oversized edges can be deleted only after its edges", () => {
  const { store, rules, run } = rulesOver(1, 1);
  const ends = { from: "n0", to: "n0", type: "T" };
  const edge = edgeRecord({ id: "e", ...ends, properties: textOf(16), version: 1 });
  for (const id of ids(9)) store.changeEdge(id, undefined, { ...edge, id });
  rules.level = 2;
  const drop: Operation = { op: "delete_node", id: "n0", detach: true };
  expect(run([drop])).toMatchObject({ ok: false, code: "TOO_LARGE" });
  expect(run([{ op: "delete_edge", id: "n1" }])).toMatchObject({ ok: true });
});

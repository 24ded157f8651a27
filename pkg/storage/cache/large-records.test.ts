import { expect, it } from "vitest";
import { LargeRecords } from "./large-records.ts";

const MIB = 2 ** 20;

function read(records, slots, key, bytes) {
  slots[key % slots.length] = { key, bytes };
  records.add({ slots, key, bytes });
}

it("bounds what all snapshots of a thread remember, and keeps the newest records", () => {
  const records = new LargeRecords();
  const snapshots = Array.from({ length: 100 }, () => new Array(64));
  for (const slots of snapshots)
    for (let key = 0; key < 100; key += 1) read(records, slots, key, 20_000);
  expect(20_000 * snapshots.flat().filter(Boolean).length).toBeLessThan(5 * MIB);
  expect(snapshots[99].filter(Boolean)).toHaveLength(64);
});

it("keeps a very large record beside smaller ones, and three of its own size", () => {
  const records = new LargeRecords();
  const slots = new Array(64);
  read(records, slots, 0, 10 * MIB);
  for (let key = 1; key < 50; key += 1) read(records, slots, key, 5_000);
  expect(slots[0]).toBeDefined();
  for (let key = 50; key < 55; key += 1) read(records, slots, key, 10 * MIB);
  expect(slots.flatMap((one) => one?.key ?? [])).toEqual([52, 53, 54]);
});

import { join } from "node:path";
import { afterEach, expect, test } from "vitest";
import { AP, closeAll, EU, MANY, Node, put, settingsOf, US } from "../../../test/support/crdt.ts";
import { VirtualTime } from "../../../test/support/index.ts";
import { openConnection } from "../sqlite/connection.ts";

afterEach(closeAll);

/** Deliberately not a multiple of the rows per INSERT statement. */
const CHANGES = 201;

function committedRows({ folder }: Node, table: string): unknown {
  const connection = openConnection(join(folder, "graph.db"), "read");
  try {
    return connection.prepare(`SELECT count(*) FROM ${table}`).pluck().get();
  } finally {
    connection.close();
  }
}

async function withBacklog(): Promise<Node> {
  const eu = await Node.bootstrapped(settingsOf(EU), new VirtualTime());
  for (let at = 0; at < CHANGES; at += 1) await eu.write([put(`n${at}`, { at }, ["L"])]);
  return eu;
}

test("a backlog is committed after 1 s, or as soon as it is read", async () => {
  const eu = await withBacklog();
  const [time, stopped] = [new VirtualTime(), new VirtualTime()];
  const [idle, read] = [
    await Node.bootstrapped(settingsOf(US), time),
    await Node.bootstrapped(settingsOf(US), stopped),
  ];
  await time.advance(100);
  for (const us of [idle, read]) await us.pullFrom(eu);
  await time.advance(999);
  expect(committedRows(idle, "nodes")).toBe(0);
  await time.advance(1);
  expect(committedRows(idle, "nodes")).toBe(CHANGES);
  const applied = read.storage.getWALPosition();
  const { items } = await read.storage.findNodes({ label: "L", limit: 1_000 }, applied);
  expect(items).toHaveLength(CHANGES);
  await read.isConsistent();
});

test("MR-19 remote changes are stored only while a third region may need them", async () => {
  const [ofTwo, ofThree] = [
    await Node.bootstrapped(settingsOf(US)),
    await Node.bootstrapped(settingsOf(US, [AP, EU, US])),
  ];
  const eu = await withBacklog();
  for (const us of [ofTwo, ofThree]) await us.pullFrom(eu);
  expect(committedRows(ofTwo, "region_changes")).toBe(0);
  expect(ofThree.storage.regions.changes(EU, 0, MANY)).toEqual(
    eu.storage.regions.changes(EU, 0, MANY),
  );
});

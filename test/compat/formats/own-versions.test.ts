import { expect, it } from "vitest";
import { encodeOperations, openRegionStorage } from "../../../pkg/api/storage.ts";
import { encodeRegionOperation } from "../../../pkg/storage/crdt/codec/region-commands.ts";
import { expectFixture } from "./fixture.ts";
import { openStateLog, readStored } from "./state-log.ts";

it("from format level 15 on, an update that opposes a deletion has its own region's values", async () => {
  const { machine, apply, raiseLevel, path } = await openStateLog((path) =>
    openRegionStorage({ path, threads: "single" }),
  );
  const run = (operation) => apply(encodeRegionOperation(operation));
  const put = (id, properties) => apply(encodeOperations([{ op: "put_node", id, properties }]));
  const settings = { self: "eu", others: ["us"], strategy: "manual", driftMsMax: 1e15 };
  let seq = 0;
  const receive = (entity) => {
    seq += 1;
    // The clock is ahead of that of eu, so these writes win.
    const change = { origin: "us", seq, clock: [2e12 + seq * 1e3, 0], seen: [], closed: [] };
    const texts = [JSON.stringify({ ...change, things: [entity] })];
    return run({ op: "receive", from: "us", upTo: seq, contains: new Map([["us", seq]]), texts });
  };
  const listed = async (key) =>
    (await machine.conflicts("", 10)).conflicts.find(
      (one) => one.key === key && one.field === "life",
    );
  const merged = { labels: [], properties: { v: 2, w: 5 } };
  const own = { labels: [], properties: { v: 1, w: 5 }, writtenBy: { "property:w": "us" } };
  for (const [level, expected] of [
    [14, merged],
    [15, own],
  ] as const) {
    await raiseLevel(level);
    if (level === 14) await run({ op: "settle", settings });
    const key = `n:${level}`;
    await put(`${level}`, { v: 1 });
    await receive({ key, life: true, fresh: true, put: Object.entries(merged.properties) });
    await receive({ key, life: false });
    const { id, losers } = await listed(key);
    expect(losers[0].value).toEqual(expected);
    if (level === 15) {
      await put(`${level}`, { v: 3 });
      expect(await listed(key)).toMatchObject({ superseded: true, losers });
    }
    const choice = { keep: "loser", origin: "eu", seq: losers[0].seq };
    expect(await run({ op: "resolve", id, choice })).toMatchObject({ ok: true });
    const { conflicts: ended } = await machine.endedConflicts("", 10);
    expect(ended.find((one) => one.id === id)?.losers).toEqual(losers);
  }
  await machine.close();
  const nodes = readStored(path, { node: "SELECT properties FROM nodes ORDER BY id" });
  expect(Object.values(nodes)).toEqual(Array(2).fill('{"v":1,"w":5}'));
  expectFixture("own-versions", readStored(path, { change: "SELECT * FROM region_changes" }));
});

import { expect, it } from "vitest";
import { encodeOperations, openRegionStorage } from "../../../pkg/api/storage.ts";
import { encodeRegionOperation } from "../../../pkg/storage/crdt/codec/region-commands.ts";
import { expectFixture } from "./fixture.ts";
import { openStateLog, readStored } from "./state-log.ts";

it("from format level 14 on, a resolution with null removes the property", async () => {
  const { machine, apply, raiseLevel, path } = await openStateLog((path) =>
    openRegionStorage({ path, threads: "single" }),
  );
  const run = (operation) => apply(encodeRegionOperation(operation));
  const settings = { self: "eu", others: ["us"], strategy: "manual", driftMsMax: 1_000 };
  for (const [seq, level] of [
    [1, 13],
    [2, 14],
  ]) {
    await raiseLevel(level);
    if (seq === 1) await run({ op: "settle", settings });
    await apply(encodeOperations([{ op: "put_node", id: `${level}`, properties: { x: "eu" } }]));
    const things = [{ key: `n:${level}`, life: true, fresh: true, put: [["x", "us"]] }];
    const text = JSON.stringify({
      origin: "us",
      seq,
      clock: [1, seq],
      seen: [],
      things,
      closed: [],
    });
    await run({
      op: "receive",
      from: "us",
      upTo: seq,
      contains: new Map([["us", seq]]),
      texts: [text],
    });
    const [{ id }] = (await machine.conflicts("", 10)).conflicts;
    expect(await run({ op: "resolve", id, choice: { value: null } })).toMatchObject({ ok: true });
  }
  await machine.close();
  const cases = readStored(path, { node: "SELECT properties FROM nodes ORDER BY id" });
  expect(Object.values(cases)).toEqual(['{"x":null}', "{}"]);
  expectFixture("null-resolutions", {
    ...cases,
    ...readStored(path, { change: "SELECT * FROM region_changes" }),
  });
});

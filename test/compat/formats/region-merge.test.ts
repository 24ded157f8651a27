import { expect, it } from "vitest";
import { openRegionStorage } from "../../../pkg/api/storage.ts";
import type { RegionId } from "../../../pkg/base/index.ts";
import { readDelta } from "../../../pkg/replication/multi-region/history/delta.ts";
import { reportOf } from "../../../pkg/replication/multi-region/history/report.ts";
import type { RegionOperation } from "../../../pkg/replication/multi-region/index.ts";
import { readMetadata, toChangesFrame } from "../../../pkg/replication/multi-region/wire/index.ts";
import type { RegionInfo, RegionQuery } from "../../../pkg/replication/ports/index.ts";
import { encodeRegionOperation } from "../../../pkg/storage/crdt/codec/region-commands.ts";
import { type Cases, expectFixture } from "./fixture.ts";
import { openStateLog, readStored } from "./state-log.ts";

const EU = "eu" as RegionId;
const US = "us" as RegionId;
const NODE = '[[["us",2,5,0]],[[[0,true]]],[[]],[],[["v",[[[0,1]]]]]]';
const streams = [{ origin: US, id: "b1", timelines: [[1, "b1"]] }] as const;
const state = { have: [[US, 2]], clock: [5, 0], streams, collected: [], marks: [] } as const;
const stage = (key: string, text = NODE): RegionOperation => ({
  op: "stage",
  entities: [[key, text]],
  closed: [],
});

const OPERATIONS: Readonly<Record<string, RegionOperation>> = {
  "malformed entity": stage("n:a", "[1]"),
  abandoned: stage("n:abandoned"),
  unstage: { op: "unstage" },
  stage: stage("n:a"),
  "missing page": { op: "merge", state, pages: 2 },
  "source is ahead": { op: "merge", state: { ...state, have: [[EU, 1]] }, pages: 1 },
  merge: { op: "merge", state, pages: 1 },
  trim: { op: "trim", floor: [[US, 9]] },
  pending: stage("n:pending"),
};

it("the operations and messages of a merge keep their bytes, and need format level 9", async () => {
  const region = await openStateLog((path) => openRegionStorage({ path }));
  const settings = { self: EU, others: [US], strategy: "manual", driftMsMax: 1_000 } as const;
  await region.apply(encodeRegionOperation({ op: "settle", settings }));
  const cases: Cases = {};
  for (const level of [8, 9]) {
    await region.raiseLevel(level);
    for (const [name, operation] of Object.entries(OPERATIONS)) {
      const command = encodeRegionOperation(operation);
      cases[name] = Buffer.from(command.data).toString();
      cases[`level ${level} ${name}`] = JSON.stringify(await region.apply(command));
    }
    expect(region.machine.region()?.meta.have.has(US)).toBe(level === 9);
  }
  const info = region.machine.regions.facts() as RegionInfo;
  const metadata = {
    history: reportOf(info, "c1", 1, new Map([[US, 1]])),
    query: { kind: "readmit", region: EU },
  } as const;
  const { payload } = toChangesFrame({ from: EU, contains: new Map(), runs: [] }, metadata);
  expect(readMetadata(payload)).toEqual(metadata);
  cases.request = JSON.stringify(payload);
  await region.machine.close();
  const stored = readStored(region.path, {
    note: "SELECT * FROM region_notes",
    entity: "SELECT * FROM region_things",
  });
  expectFixture("region-merge", { ...cases, ...stored });
});

it("a delta query and its result keep their bytes", async () => {
  const region = await openStateLog((path) => openRegionStorage({ path }));
  const settings = { self: EU, others: [US], strategy: "manual", driftMsMax: 1_000 } as const;
  await region.apply(encodeRegionOperation({ op: "settle", settings }));
  await region.raiseLevel(9);
  for (const operation of [stage("n:a"), stage("n:b"), { op: "merge", state, pages: 2 } as const])
    await region.apply(encodeRegionOperation(operation));
  const local = async (query: RegionQuery) => region.machine.regions.inspect?.(query) as never;
  await local({ kind: "pin", region: US, pin: "a1" });
  const delta = { have: state.have, keys: ["n:a"] };
  const query = { kind: "texts", range: { after: "n:", upTo: "n;" }, pin: "a1", delta } as const;
  const { payload } = toChangesFrame({ from: US, contains: new Map(), runs: [] }, { query });
  expect(readMetadata(payload)).toEqual({ query });
  expectFixture("region-delta", {
    request: JSON.stringify(payload),
    result: JSON.stringify(await readDelta({ local }, query)),
  });
});

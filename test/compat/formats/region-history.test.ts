import { expect, it } from "vitest";
import { openRegionStorage } from "../../../pkg/api/storage.ts";
import type { RegionId } from "../../../pkg/base/index.ts";
import { reportOf } from "../../../pkg/replication/multi-region/history/report.ts";
import type { RegionOperation } from "../../../pkg/replication/multi-region/index.ts";
import { readMetadata, toChangesFrame } from "../../../pkg/replication/multi-region/wire/index.ts";
import { FORK_MARK, type RegionInfo } from "../../../pkg/replication/ports/index.ts";
import { encodeRegionOperation } from "../../../pkg/storage/crdt/codec/region-commands.ts";
import { type Cases, expectFixture } from "./fixture.ts";
import { openStateLog, readStored } from "./state-log.ts";

const EU = "eu" as RegionId;
const US = "us" as RegionId;
const node = (value: number): string =>
  `[[["us",2,5,0]],[[[0,true]]],[[]],[],[["v",[[[0,${value}]]]]]]`;
const streams = [{ origin: US, id: "b1", timelines: [[1, "b1"]] }] as const;
const state = { have: [[US, 2]], clock: [5, 0], streams, collected: [], marks: [9] } as const;
const receive = { op: "receive", from: US, upTo: 0, texts: [] } as const;

const OPERATIONS: Readonly<Record<string, RegionOperation>> = {
  begin: { op: "begin", nonce: "a1" },
  mark: { ...receive, contains: new Map([[FORK_MARK, 7]]), streams },
  "copy too early": { op: "copy", entities: [], closed: [] },
  recovery: { op: "recovery", recovery: { phase: "copying", from: US }, unmark: true },
  "malformed entity": { op: "copy", entities: [["n:a", "[1]"]], closed: [] },
  "edge without endpoints": { op: "copy", entities: [["e:a", node(1)]], closed: [] },
  copy: { op: "copy", entities: [["n:a", node(1)]], closed: [] },
  "repair from the future": { op: "repair", entities: [["n:a", node(2)]], index: 100 },
  copied: { op: "copied", from: US, state, nonce: "a2" },
  "stale repair": { op: "repair", entities: [["n:a", node(2)]], index: 1 },
  repair: { op: "repair", entities: [["n:a", node(3)]], index: 100 },
};

it("a region's history operations and reports keep their bytes, and need format level 8", async () => {
  const region = await openStateLog((path) => openRegionStorage({ path }));
  const settings = { self: EU, others: [US], strategy: "manual", driftMsMax: 1_000 } as const;
  await region.apply(encodeRegionOperation({ op: "settle", settings }));
  const cases: Cases = {};
  for (const level of [7, 8]) {
    await region.raiseLevel(level);
    for (const [name, operation] of Object.entries(OPERATIONS)) {
      const command = encodeRegionOperation(operation);
      cases[name] = Buffer.from(command.data).toString();
      cases[`level ${level} ${name}`] = JSON.stringify(await region.apply(command));
    }
    expect(region.machine.region()?.history !== undefined).toBe(level === 8);
  }
  const { regions } = region.machine;
  const history = reportOf(regions.facts() as RegionInfo, "c1", 1);
  const query = { kind: "summaries", range: { after: "n:", upTo: "n;" }, unless: null } as const;
  const { payload } = toChangesFrame(
    { from: EU, contains: new Map(), runs: [] },
    { history, query },
  );
  expect(readMetadata(payload)).toEqual({ history, query });
  // The fixture of merges pins the field `merge`.
  cases.request = JSON.stringify(payload, (name, value) => (name === "merge" ? undefined : value));
  cases.summaries = JSON.stringify(regions.inspect(query));
  await region.machine.close();
  const stored = readStored(region.path, {
    note: "SELECT * FROM region_notes",
    entity: "SELECT * FROM region_things",
  });
  expectFixture("region-history", { ...cases, ...stored });
});

import { isSafeCount, parseRegionId, type RegionId } from "../../../base/index.ts";
import {
  isVectorPairs,
  type KeyRange,
  type PeerPayload,
  type RegionQuery,
  toStreams,
  type Vector,
  type VectorPairs,
} from "../../ports/index.ts";
import type { PayloadFields } from "../../wire/index.ts";
import { type HistoryReport, REGION_CONDITIONS } from "../history/report.ts";
import { REGION_WIRE_LIMITS } from "./limits.ts";

/** Reads those pinned entities that have a write outside `have`, or one of the `keys`. */
export interface DeltaQuery {
  readonly kind: "texts";
  readonly range: KeyRange;
  readonly pin: string;
  readonly delta: { readonly have: VectorPairs; readonly keys: readonly string[] };
}

/** A request to another region's leader that is no part of the change stream. */
export type PeerQuery =
  | RegionQuery
  | DeltaQuery
  /** Asks for a report with all timelines, and for the leader's `MergeTurn`. */
  | { readonly kind: "report" }
  /** Asks the receiver to reverse its `give-up` of the region, which may be the sender. */
  | { readonly kind: "readmit"; readonly region: RegionId }
  /** Asks the region to compare these entities with the sender's, and to repair its own. */
  | { readonly kind: "examine"; readonly keys: readonly string[] };

const { keysMax, nonceLengthMax } = REGION_WIRE_LIMITS;
const KINDS = [
  "report",
  "readmit",
  "examine",
  "summaries",
  "details",
  "holds",
  "pin",
  "texts",
  "closed",
] as const;

export function historyPayload(report: HistoryReport): PeerPayload {
  return {
    session: report.session,
    serial: report.serial,
    condition: report.condition,
    timelines: report.hasTimelines,
    have: [...report.have],
    floor: [...report.floor],
    collected: [...report.collected],
    streams: report.streams.map(({ origin, id, timelines }) => ({ origin, id, timelines })),
    resolved: report.resolved,
    merge: {
      enabled: report.merge.isEnabled,
      base: report.merge.base,
      acknowledged: [...report.merge.acknowledged],
    },
  };
}

/** @throws ReplicationError `INVALID` naming the bad field */
export function readHistory(all: PayloadFields): HistoryReport | undefined {
  if (all.value("history") === undefined) return undefined;
  const fields = all.fields("history");
  const resolved = fields.list("resolved", keysMax);
  if (!resolved.every(isSafeCount)) throw fields.bad("resolved", "integers");
  return {
    session: fields.text("session", nonceLengthMax),
    serial: fields.count("serial"),
    condition: fields.oneOf("condition", REGION_CONDITIONS),
    hasTimelines: fields.flag("timelines"),
    have: readPairs(fields, "have"),
    floor: readPairs(fields, "floor"),
    collected: readPairs(fields, "collected"),
    streams: toStreams(fields.value("streams")),
    resolved,
    merge: readMerge(fields.fields("merge")),
  };
}

function readMerge(fields: PayloadFields): HistoryReport["merge"] {
  return {
    isEnabled: fields.flag("enabled"),
    base: fields.value("base") === null ? null : readRegion(fields, "base"),
    acknowledged: readPairs(fields, "acknowledged"),
  };
}

function readPairs(fields: PayloadFields, name: string): Vector {
  const pairs: unknown = fields.value(name);
  if (!isVectorPairs(pairs)) throw fields.bad(name, "regions, each with a count");
  return new Map(pairs);
}

/** @throws ReplicationError `INVALID` naming the bad field */
export function readQuery(fields: PayloadFields, from: RegionId): PeerQuery {
  const kind = fields.oneOf("kind", KINDS);
  const pin = (): string => fields.text("pin", nonceLengthMax);
  switch (kind) {
    case "report":
      return { kind };
    case "readmit":
      return { kind, region: readRegion(fields, "region") };
    case "examine":
    case "details":
      return { kind, keys: readKeys(fields) };
    case "summaries": {
      const unless = fields.value("unless") === null ? null : fields.count("unless");
      return { kind, range: readRange(fields.fields("range")), unless };
    }
    case "holds":
      return { kind, change: readString(fields, "change") };
    case "pin":
      return { kind, region: from, pin: pin() };
    case "texts": {
      const query = { kind, range: readRange(fields.fields("range")), pin: pin() };
      if (fields.value("delta") === undefined) return query;
      const delta = fields.fields("delta");
      return { ...query, delta: { have: [...readPairs(delta, "have")], keys: readKeys(delta) } };
    }
    case "closed":
      return { kind, offset: fields.count("offset"), pin: pin() };
  }
}

function readKeys(fields: PayloadFields): readonly string[] {
  const keys = fields.list("keys", keysMax);
  if (!keys.every((key) => typeof key === "string")) throw fields.bad("keys", "strings");
  return keys;
}

function readRange(fields: PayloadFields): KeyRange {
  return { after: readString(fields, "after"), upTo: readString(fields, "upTo") };
}

function readString(fields: PayloadFields, name: string): string {
  const value = fields.value(name);
  if (typeof value !== "string") throw fields.bad(name, "a string");
  return value;
}

export function readRegion(fields: PayloadFields, name: string): RegionId {
  const region = parseRegionId(fields.text(name, 128));
  if (region === undefined) throw fields.bad(name, "a region's name");
  return region;
}

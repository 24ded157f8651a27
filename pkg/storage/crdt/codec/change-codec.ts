import { isSafeCount, type JsonValue, parseRegionId, type RegionId } from "../../../base/index.ts";
import { invalid } from "../../../replication/command-envelope.ts";
import { isFeatureEnabled, LEVEL_FIRST, LEVEL_NEWEST } from "../../apply/format-level.ts";
import { wholeNumberOf } from "../../graph/write-intent.ts";
import { packFloats, unpackFloats } from "../../packed-floats.ts";
import { isSchemaKey, isShapeOf } from "../apply/schema-replication.ts";
import { isUserChange } from "../apply/user-replication.ts";
import type { ClosedConflict, ConflictVersion } from "../conflicts/conflict.ts";
import type { Change, EntityChange, IntentWrite, PropertyWrite } from "../merge/change.ts";
import { isEdgeKey, isUserKey } from "../merge/entity.ts";
import { COUNTER_MAX, parseHlc } from "../merge/hlc.ts";
import { Intent, isClaim, isPreconditionClaim, isRetention } from "../merge/intents.ts";
import type { CounterRun } from "../merge/register.ts";
import { type VersionVector, vectorPairs } from "../merge/version-vector.ts";

type Fields = Readonly<Record<string, unknown>>;
const KINDS = ["value", "update_delete", "edge_end", "increment"] as const;
const INTENTS: readonly unknown[] = Object.values(Intent);
const NO_FIELDS: Fields = {};
const GRAPH_KEY = /^[ne]:./s;
const GRAPH_OR_SCHEMA_KEY = /^[nedi]:./s;

/** Encodes a change as JSON. User-supplied names are in arrays, never object keys. */
export function encodeChange(change: Change, level: number = LEVEL_FIRST): string {
  const putData = isFeatureEnabled("packedVectors", level) ? packedPropertyData : propertyData;
  const { origin, seq, ms, counter, seen, entities, closed } = change;
  const written = entities.map((entity) => entityData(entity, putData));
  // A lower level would ignore the new fields and diverge. Under another name, it refuses the change.
  const hasIntents = isFeatureEnabled("writeIntents", level);
  return JSON.stringify({
    origin,
    seq,
    clock: [ms, counter],
    seen: vectorPairs(seen),
    things: hasIntents ? undefined : written,
    writes: hasIntents ? written : undefined,
    closed,
  });
}

function entityData(change: EntityChange, putData: (write: PropertyWrite) => unknown) {
  const { key, existence, fresh, guarded, shape, labels, properties, runs } = change;
  return {
    key,
    life: existence,
    fresh,
    detached: change.detached,
    keepsLife: change.keepsExistence,
    guarded: guarded === true ? guarded : undefined,
    computed: guarded === true ? undefined : guarded && [...guarded],
    ranked: change.rankedLabels && [...change.rankedLabels],
    intents: change.intents,
    shape,
    labels: labels.length === 0 ? undefined : labels,
    put: nonEmpty(properties.filter(({ value }) => value !== undefined).map(putData)),
    gone: nonEmpty(properties.filter(({ value }) => value === undefined).map(removalData)),
    runs: nonEmpty(runs.map(([name, run]) => [name, runWithResultData(run)])),
  };
}

function nonEmpty<T>(items: readonly T[]): readonly T[] | undefined {
  return items.length === 0 ? undefined : items;
}

function propertyData({ name, value, contains }: PropertyWrite) {
  return contains === undefined ? [name, value] : [name, value, contains.map(runData)];
}

/** A list of floats is base64, and a fourth item names its form. */
function packedPropertyData(write: PropertyWrite) {
  const packed = packFloats(write.value);
  if (packed === undefined) return propertyData(write);
  const runs = write.contains?.map(runData) ?? null;
  return [write.name, packed.bytes.toString("base64"), runs, packed.form];
}

function removalData({ name, contains }: PropertyWrite) {
  return contains === undefined ? [name] : [name, contains.map(runData)];
}

function runData({ origin, since, seq, ms, counter, total }: CounterRun) {
  return [origin, since, seq, ms, counter, total];
}

function runWithResultData(run: CounterRun) {
  return run.result === undefined ? runData(run) : [...runData(run), run.result, run.createdAt];
}

/** @throws ReplicationError `INVALID` naming the bad field */
export function parseChange(data: unknown, level: number = LEVEL_NEWEST): Change {
  const keys = isFeatureEnabled("regionSchema", level) ? GRAPH_OR_SCHEMA_KEY : GRAPH_KEY;
  const fields = toFields(data, "change");
  const [ms, counter] = toList(fields.clock, "clock");
  check(isSafeCount(ms), "clock[0]");
  check(isSafeCount(counter) && counter <= COUNTER_MAX, "clock[1]");
  const origin = toRegion(fields.origin, "origin");
  check(isSafeCount(fields.seq) && fields.seq > 0, "seq");
  const writes = isFeatureEnabled("writeIntents", level) ? fields.writes : undefined;
  return {
    origin,
    seq: fields.seq,
    ms,
    counter,
    seen: toVector(fields.seen),
    entities: toList(writes ?? fields.things, "things").map((entity) =>
      toEntityChange(entity, keys, level),
    ),
    closed: toList(fields.closed, "closed").map((closed) => toClosed(closed, keys, level)),
  };
}

function toEntityChange(data: unknown, keys: RegExp, level: number): EntityChange {
  const {
    key,
    life: existence,
    fresh,
    guarded,
    shape,
    labels,
    put,
    gone,
    runs,
  } = toFields(data, "things[]");
  check(typeof key === "string", "key");
  const isUser = isUserKey(key) && isFeatureEnabled("users", level);
  check(isUser || keys.test(key), "key");
  check(typeof existence === "boolean", "life");
  check(fresh === undefined || typeof fresh === "boolean", "fresh");
  if (shape !== undefined) checkShape(key, shape, level);
  check(fresh !== true || isUser || key.startsWith("n:") || shape !== undefined, "shape");
  const parsePut = isFeatureEnabled("packedVectors", level) ? toPackedPut : toPut;
  const hasIntents = isFeatureEnabled("writeIntents", level);
  const { detached, keepsLife, computed, ranked, intents } = hasIntents
    ? (data as Fields)
    : NO_FIELDS;
  check(detached === undefined || (detached === true && !existence && isEdgeKey(key)), "detached");
  check(keepsLife === undefined || (keepsLife === true && existence && !fresh), "keepsLife");
  // Every field is always set: one object shape keeps the code that merges changes monomorphic.
  const change: EntityChange = {
    key,
    existence,
    fresh: fresh === true ? fresh : undefined,
    detached,
    keepsExistence: keepsLife,
    guarded:
      guarded === true && isFeatureEnabled("guardedWrites", level)
        ? guarded
        : toNames(computed, "computed"),
    rankedLabels: toNames(ranked, "ranked"),
    intents:
      intents === undefined
        ? undefined
        : nonEmpty(toList(intents, "intents").map((one) => toIntent(one, level))),
    shape: shape as JsonValue | undefined,
    labels: addAll([], labels, "labels", toLabel),
    properties: addAll(addAll([], put, "put", parsePut), gone, "gone", toRemoval),
    runs: addAll([], runs, "runs", hasIntents ? toRunWithResult : toNamedRun),
  };
  check(!isUser || isUserChange(change), "user");
  return change;
}

function addAll<T>(items: T[], data: unknown, field: string, parse: (item: unknown) => T): T[] {
  if (data === undefined || data === null) return items;
  for (const item of toList(data, field)) items.push(parse(item));
  return items;
}

function checkShape(key: string, shape: unknown, level: number): void {
  const fields = toFields(shape, "shape");
  const { from, to, type } = fields;
  if (isSchemaKey(key)) check(isShapeOf(key, fields, level), "shape");
  else for (const part of [from, to, type]) check(typeof part === "string", "shape");
}

function toNames(data: unknown, field: string): ReadonlySet<string> | undefined {
  if (data === undefined) return undefined;
  for (const name of toList(data, field)) check(typeof name === "string", field);
  return new Set(data as readonly string[]);
}

function toIntent(data: unknown, level: number): IntentWrite {
  const [name, value, isGuarded = false] = toList(data, "intents[]");
  if (isRetention(name) && isFeatureEnabled("explicitResolutions", level)) {
    if (value !== undefined) checkRetained(value);
    return data as IntentWrite;
  }
  const feature = isPreconditionClaim(name) ? "preconditionClaims" : "consumption";
  const isKnown = INTENTS.includes(name) || (isClaim(name) && isFeatureEnabled(feature, level));
  check(isKnown && typeof isGuarded === "boolean", "intents[]");
  return data as IntentWrite;
}

function checkRetained(data: unknown): void {
  const { field, kind, winner, losers } = toFields(data, "intents[]");
  check(typeof field === "string" && KINDS.some((name) => name === kind), "intents[]");
  for (const version of [winner, ...toList(losers, "intents[]")]) toConflictVersion(version);
}

function toLabel(data: unknown): readonly [string, boolean] {
  const [label, present] = toList(data, "labels[]");
  check(typeof label === "string" && typeof present === "boolean", "labels[]");
  return [label, present];
}

function toPut(data: unknown): PropertyWrite {
  const [name, value, contains] = toList(data, "put[]");
  check(typeof name === "string" && value !== undefined, "put[]");
  return withRuns({ name, value: value as JsonValue }, contains);
}

function toPackedPut(data: unknown): PropertyWrite {
  const [name, base64, contains, form] = toList(data, "put[]");
  if (form === undefined) return toPut(data);
  check(typeof base64 === "string", "put[]");
  return toPut([name, unpackFloats(form, Buffer.from(base64, "base64")), contains ?? undefined]);
}

function toRemoval(data: unknown): PropertyWrite {
  const [name, contains] = toList(data, "gone[]");
  check(typeof name === "string", "gone[]");
  return withRuns({ name, value: undefined }, contains);
}

function withRuns(write: PropertyWrite, contains: unknown): PropertyWrite {
  if (contains === undefined) return write;
  return { ...write, contains: toList(contains, "runs").map(toRun) };
}

function toNamedRun(data: unknown): readonly [string, CounterRun] {
  const [name, run] = toList(data, "runs[]");
  check(typeof name === "string", "runs[]");
  return [name, toRun(run)];
}

function toRunWithResult(data: unknown): readonly [string, CounterRun] {
  const [name, run] = toNamedRun(data);
  const [result, createdAt] = (data as readonly [string, readonly JsonValue[]])[1].slice(6);
  if (result === undefined) return [name, run];
  check(wholeNumberOf(result) !== undefined && isSafeCount(createdAt), "run");
  return [name, Object.assign(run, { result, createdAt })];
}

function toRun(data: unknown): CounterRun {
  const [origin, since, seq, ms, counter, total] = toList(data, "run");
  for (const part of [since, seq, ms, counter]) check(isSafeCount(part), "run");
  check(Number.isSafeInteger(total), "run");
  return { origin: toRegion(origin, "run"), since, seq, ms, counter, total } as CounterRun;
}

function toClosed(data: unknown, keys: RegExp, level: number): ClosedConflict {
  const { id, key, field, kind, winner, losers, how, resolvedWith } = toFields(data, "closed[]");
  check(typeof id === "string" && typeof field === "string", "closed[]");
  check(typeof key === "string" && keys.test(key), "closed[].key");
  const known = KINDS.find((name) => name === kind);
  check(known !== undefined, "closed[].kind");
  check(how === "overwritten" || how === "resolved", "closed[].how");
  return {
    id,
    key,
    field,
    kind: known,
    winner: toConflictVersion(winner),
    losers: toList(losers, "closed[].losers").map(toConflictVersion),
    how,
    ...(typeof resolvedWith === "string" && isFeatureEnabled("writeIntents", level)
      ? { resolvedWith }
      : {}),
  };
}

function toConflictVersion(data: unknown): ConflictVersion {
  const { origin, seq, clock, value } = toFields(data, "closed[]");
  check(isSafeCount(seq), "closed[].seq");
  check(typeof clock === "string" && parseHlc(clock) !== undefined, "closed[].clock");
  const side = { origin: toRegion(origin, "closed[].origin"), seq, clock };
  return value === undefined ? side : { ...side, value: value as JsonValue };
}

/** @throws ReplicationError `INVALID` if it is malformed */
export function toVector(data: unknown): VersionVector {
  const vector = new Map<RegionId, number>();
  for (const pair of toList(data, "seen")) {
    const [region, seq] = toList(pair, "seen[]");
    check(isSafeCount(seq), "seen[]");
    vector.set(toRegion(region, "seen[]"), seq);
  }
  return vector;
}

function toRegion(data: unknown, field: string): RegionId {
  const region = typeof data === "string" ? parseRegionId(data) : undefined;
  check(region !== undefined, field);
  return region;
}

function toList(data: unknown, field: string): readonly unknown[] {
  check(Array.isArray(data), field);
  return data;
}

function toFields(data: unknown, field: string): Fields {
  check(typeof data === "object" && data !== null && !Array.isArray(data), field);
  return data as Fields;
}

function check(condition: boolean, field: string): asserts condition {
  if (!condition) throw invalid(`a region's change has a wrong ${field}`);
}

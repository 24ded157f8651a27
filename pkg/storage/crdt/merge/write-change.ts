import { invariant, type JsonObject, type JsonValue } from "../../../base/index.ts";
import { canonicalText } from "../../canonical.ts";
import type { ClosedConflict, Conflict } from "../conflicts/conflict.ts";
import type { ConflictResolver, Image } from "../conflicts/conflict-resolver.ts";
import { withOwnVersions } from "../conflicts/own-versions.ts";
import { checkRetentionLimit, retentionChanges } from "../conflicts/retained-conflicts.ts";
import { REGION_LIMITS } from "../limits.ts";
import type { Change, EntityChange, PropertyWrite } from "./change.ts";
import { claimOf, contestsOf, LABEL_CLAIM, PROPERTY_CLAIM } from "./claims.ts";
import { type Entity, emptyEntity } from "./entity.ts";
import type { ClockReading } from "./hlc.ts";
import { CLAIM, Intent, isClaim } from "./intents.ts";
import {
  type CounterRun,
  EMPTY_REGISTER,
  isConflicted,
  isContained,
  type Register,
} from "./register.ts";
import type { Dot, VersionVector } from "./version-vector.ts";

/** A local command's write to one entity. It lists only the fields that are written. */
export interface EntityWrite
  extends Pick<
    EntityChange,
    "fresh" | "detached" | "keepsExistence" | "guarded" | "rankedLabels" | "intents"
  > {
  readonly key: string;
  /** Whether the entity exists after the write; false deletes it. */
  readonly existence: boolean;
  /** Restores a deleted entity with its previous fields, instead of recreating it empty. */
  readonly revive?: boolean | undefined;
  /** The conflicts between an edge and its deleted endpoint that the write ends. */
  readonly endpointConflicts?: readonly Conflict[] | undefined;
  readonly shape?: JsonValue | undefined;
  readonly labels?: ReadonlyMap<string, boolean> | undefined;
  /** The new property values by name. A value of undefined removes the property. */
  readonly properties?: ReadonlyMap<string, JsonValue | undefined> | undefined;
  /** What to add to each named property. Below format level 8, only the integer is known. */
  readonly increments?: ReadonlyMap<string, number | Increment> | undefined;
}

export interface Increment {
  readonly by: number;
  readonly result: JsonValue;
  readonly wasAbsent: boolean;
}

/** The write that turns `before` into `after`. Undefined stands for an absent entity. */
export function diffImages(
  key: string,
  before: Image | undefined,
  after: Image | undefined,
): EntityWrite {
  if (after === undefined) return { key, existence: false };
  const labels = new Map<string, boolean>();
  for (const label of before?.labels ?? []) {
    if (!after.labels.includes(label)) labels.set(label, false);
  }
  for (const label of after.labels) if (!before?.labels.includes(label)) labels.set(label, true);
  const old: JsonObject = before?.properties ?? {};
  const names = new Set([...Object.keys(old), ...Object.keys(after.properties)]);
  const properties = new Map<string, JsonValue | undefined>();
  for (const name of names) {
    const [was, is] = [own(old, name), own(after.properties, name)];
    if (!isSameValue(was, is)) properties.set(name, is);
  }
  const shape = isSameValue(before?.shape, after.shape) ? undefined : after.shape;
  return { key, existence: true, labels, properties, ...(shape === undefined ? {} : { shape }) };
}

export function isSameValue(a: JsonValue | undefined, b: JsonValue | undefined): boolean {
  return a === undefined || b === undefined ? a === b : canonicalText(a) === canonicalText(b);
}

export function own(properties: JsonObject, name: string): JsonValue | undefined {
  return Object.hasOwn(properties, name) ? properties[name] : undefined;
}

/** What a write does to the conflicts whose versions it supersedes. */
export interface ConflictEnding {
  readonly how: ClosedConflict["how"];
  /** The id of the conflict that an operator is resolving. */
  readonly resolves?: string | undefined;
  /** From format level 15: the conflicts that a resolution ends, whether or not it supersedes them. */
  readonly named?: readonly Conflict[] | undefined;
  /** MR-78: the conflicts that are not named stay open. */
  readonly retains?: boolean | undefined;
  /** From format level 15: the conflicts are recorded as `withOwnVersions` lists them. */
  readonly hasOwnVersions?: boolean | undefined;
}

export interface WriteContext {
  readonly dot: Dot;
  readonly reading: ClockReading;
  readonly seen: VersionVector;
  readonly conflictResolver: ConflictResolver;
  readonly ending: ConflictEnding;
  conflictsOf(entity: Entity): readonly Conflict[];
  getEntity(key: string): Entity | undefined;
}

/**
 * Builds the change of one command. Stores nothing.
 * @throws ReplicationError `CONFLICT` if an entity cannot retain another conflict
 */
export function makeChange(writes: readonly EntityWrite[], context: WriteContext): Change {
  const { how, resolves, named = [], retains, hasOwnVersions } = context.ending;
  const recorded = (conflict: Conflict): Conflict =>
    hasOwnVersions
      ? withOwnVersions(conflict, context.getEntity(conflict.key), context.conflictResolver)
      : conflict;
  const close = (given: Conflict): ClosedConflict => {
    const { superseded: _, ...conflict } = recorded(given);
    return resolves !== undefined && resolves !== conflict.id
      ? { ...conflict, how, resolvedWith: resolves }
      : { ...conflict, how };
  };
  const closed = named.map(close);
  const retained: Conflict[] = [];
  const entities = writes.map((given) => {
    const entity = context.getEntity(given.key) ?? emptyEntity(given.key);
    const write = endingClaims(given, entity, context);
    for (const conflict of context.conflictsOf(entity)) {
      if (!closesConflict(write, conflict.field) || isAmong(named, conflict)) continue;
      if (retains) retained.push(conflict);
      else closed.push(close(conflict));
    }
    for (const [at, conflict] of write.endpointConflicts?.entries() ?? []) {
      if (isAmong(named, conflict)) continue;
      if (retains) retained.push(conflict);
      else if (at < REGION_LIMITS.closedConflictsMax) closed.push({ ...recorded(conflict), how });
    }
    return toEntityChange(write, entity, context);
  });
  if (retained.length + named.length > 0) {
    // A resolution is how an entity gets back under the limit.
    for (const conflict of how === "resolved" ? [] : retained)
      checkRetentionLimit(context.getEntity(conflict.key) as Entity, conflict);
    for (const change of retentionChanges(retained.map(recorded), named)) entities.push(change);
  }
  const { dot, reading, seen } = context;
  const { ms, counter } = reading;
  return { origin: dot.origin, seq: dot.seq, ms, counter, seen, entities, closed };
}

const isAmong = (conflicts: readonly Conflict[], { id }: Conflict): boolean =>
  conflicts.some((one) => one.id === id);

/**
 * A write ends the claims on what it overwrites. An update of a living entity does not end a conflict
 * between two claims of the entity, whose other writes remain to be corrected. It ends preconditions
 * that another conflict stands for, or they would be listed once that has ended.
 */
function endingClaims(write: EntityWrite, entity: Entity, context: WriteContext): EntityWrite {
  if (entity.intents === undefined) return write;
  let { intents } = write;
  for (const [name, register] of entity.intents) {
    if (!isClaim(name) || intents?.some(([written]) => written === name)) continue;
    if (register.versions.every(({ value }) => value === undefined)) continue;
    let isEnded =
      !write.keepsExistence && (isFresh(write, entity, context) || !isConflicted(register));
    if (name.startsWith(PROPERTY_CLAIM))
      isEnded = write.properties?.has(name.slice(PROPERTY_CLAIM.length)) === true;
    else if (name.startsWith(LABEL_CLAIM))
      isEnded = write.labels?.has(name.slice(LABEL_CLAIM.length)) === true;
    else if (name !== CLAIM)
      isEnded =
        register.versions.length > 1 &&
        !context.conflictsOf(entity).some(({ field }) => claimOf(field) === name);
    if (isEnded && (name.startsWith(PROPERTY_CLAIM) || isContested(entity, name)))
      intents = [...(intents ?? []), [name]];
  }
  return intents === write.intents ? write : { ...write, intents };
}

function isContested(entity: Entity, name: string): boolean {
  return contestsOf(entity).some(({ field }) => claimOf(field) === name);
}

function isFresh(write: EntityWrite, entity: Entity, { conflictResolver }: WriteContext): boolean {
  if (!write.existence) return false;
  return write.fresh === true || (write.revive !== true && !conflictResolver.isAlive(entity));
}

/** Whether the write ends a conflict on `field`. A delete ends those of all fields. */
function closesConflict(write: EntityWrite, field: string): boolean {
  const claim = claimOf(field);
  if (!write.existence && claim !== CLAIM) return true;
  if (claim !== undefined) return write.intents?.some(([name]) => name === claim) ?? false;
  if (field === "life") return write.keepsExistence !== true;
  if (field === "merge") return write.intents?.some(([name]) => name === Intent.merge) ?? false;
  if (field.startsWith("label:")) return write.labels?.has(field.slice("label:".length)) ?? false;
  if (field === "shape") return write.shape !== undefined;
  return write.properties?.has(field.slice("property:".length)) ?? false;
}

function toEntityChange(write: EntityWrite, entity: Entity, context: WriteContext): EntityChange {
  const { key, existence, detached, intents } = write;
  // Only a resolution also writes the fields of an entity that it deletes.
  if (!existence && write.properties === undefined)
    return { key, existence, detached, intents, labels: [], properties: [], runs: [] };
  const fresh = isFresh(write, entity, context);
  const properties: PropertyWrite[] = [];
  for (const [name, value] of write.properties ?? []) {
    const contains = entity.properties.get(name)?.runs;
    properties.push(contains === undefined ? { name, value } : { name, value, contains });
  }
  if (fresh) properties.push(...cancelEarlierRuns(entity, write));
  const runs = [...(write.increments ?? [])].map(([name, by]) => {
    return [name, advanceRun(entity.properties.get(name) ?? EMPTY_REGISTER, by, context)] as const;
  });
  return {
    key,
    existence,
    fresh: fresh || undefined,
    detached: undefined,
    keepsExistence: write.keepsExistence,
    guarded: write.guarded,
    rankedLabels: write.rankedLabels,
    intents,
    shape: write.shape,
    labels: [...(write.labels ?? [])],
    properties,
    runs,
  };
}

/** Removals that keep increments from before a deletion out of the recreated entity. */
function cancelEarlierRuns(entity: Entity, write: EntityWrite): PropertyWrite[] {
  return [...entity.properties]
    .filter(([name, { runs }]) => runs !== undefined && !write.properties?.has(name))
    .map(([name, { runs }]) => ({ name, value: undefined, contains: runs }));
}

/**
 * Adds to this region's running total of increments for a counter property, and returns the
 * new total. If every concurrently assigned value of the property already includes the old total,
 * the total restarts from zero. Otherwise a region that has garbage-collected the old total would
 * count those increments twice.
 */
function advanceRun(
  register: Register,
  increment: number | Increment,
  { dot, reading }: WriteContext,
): CounterRun {
  const by = typeof increment === "number" ? increment : increment.by;
  invariant(Number.isSafeInteger(by), "an increment is a safe integer");
  const { origin, seq } = dot;
  const run = register.runs?.find((known) => known.origin === origin);
  const isFinished =
    run === undefined ||
    (register.versions.length > 0 &&
      register.versions.every((version) => isContained(run, version)));
  const { ms, counter } = reading;
  const since = isFinished ? seq : run.since;
  const total = isFinished ? by : run.total + by;
  if (typeof increment === "number") return { origin, seq, ms, counter, since, total };
  const createdBefore = isFinished ? 0 : (run.createdAt ?? run.seq);
  const createdAt = increment.wasAbsent ? seq : createdBefore;
  return { origin, seq, ms, counter, since, total, result: increment.result, createdAt };
}

import { invariant, type JsonObject, type JsonValue } from "../../../base/index.js";
import { canonicalText } from "../../canonical.js";
import { type ClosedConflict, conflictsOf } from "../conflicts/conflict.js";
import type { ConflictResolver, Image } from "../conflicts/conflict-resolver.js";
import type { Change, EntityChange, PropertyWrite } from "./change.js";
import { type Entity, emptyEntity } from "./entity.js";
import type { ClockReading } from "./hlc.js";
import { type CounterRun, EMPTY_REGISTER, isContained, type Register } from "./register.js";
import type { Dot, VersionVector } from "./version-vector.js";

/** A local command's write to one entity. It lists only the fields that change. */
export interface EntityWrite {
  readonly key: string;
  /** Whether the entity exists after the write; false deletes it. */
  readonly existence: boolean;
  /** Restores a deleted entity with its previous fields, instead of recreating it empty. */
  readonly revive?: boolean | undefined;
  /** See `EntityChange.guarded`. */
  readonly guarded?: true | undefined;
  readonly shape?: JsonValue | undefined;
  readonly labels?: ReadonlyMap<string, boolean> | undefined;
  /** The new property values by name. A value of undefined removes the property. */
  readonly properties?: ReadonlyMap<string, JsonValue | undefined> | undefined;
  /** The integer to add to each named property. */
  readonly increments?: ReadonlyMap<string, number> | undefined;
}

/**
 * Returns the write that turns `before` into `after`. Either argument is undefined if the entity
 * does not exist at that point.
 */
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
  const isSame = (a: JsonValue | undefined, b: JsonValue | undefined): boolean =>
    a === undefined || b === undefined ? a === b : canonicalText(a) === canonicalText(b);
  const old: JsonObject = before?.properties ?? {};
  const names = new Set([...Object.keys(old), ...Object.keys(after.properties)]);
  const properties = new Map<string, JsonValue | undefined>();
  for (const name of names) {
    const [was, is] = [own(old, name), own(after.properties, name)];
    if (!isSame(was, is)) properties.set(name, is);
  }
  const shape = isSame(before?.shape, after.shape) ? undefined : after.shape;
  return { key, existence: true, labels, properties, ...(shape === undefined ? {} : { shape }) };
}

function own(properties: JsonObject, name: string): JsonValue | undefined {
  return Object.hasOwn(properties, name) ? properties[name] : undefined;
}

export interface WriteContext {
  readonly dot: Dot;
  readonly reading: ClockReading;
  readonly seen: VersionVector;
  readonly conflictResolver: ConflictResolver;
  readonly how: ClosedConflict["how"];
  getEntity(key: string): Entity | undefined;
}

/**
 * Builds the change record that replicates one command's writes to other regions. Stores nothing.
 */
export function makeChange(writes: readonly EntityWrite[], context: WriteContext): Change {
  const closed: ClosedConflict[] = [];
  const entities = writes.map((write) => {
    const entity = context.getEntity(write.key) ?? emptyEntity(write.key);
    for (const conflict of conflictsOf(entity, context.conflictResolver)) {
      if (closesConflict(write, conflict.field)) closed.push({ ...conflict, how: context.how });
    }
    return toEntityChange(write, entity, context);
  });
  const { dot, reading, seen } = context;
  const { ms, counter } = reading;
  return { origin: dot.origin, seq: dot.seq, ms, counter, seen, entities, closed };
}

/**
 * Whether the write resolves a conflict on `field`. Any write resolves an update-delete conflict
 * (field `life`), and a delete resolves all conflicts of the entity.
 */
function closesConflict(write: EntityWrite, field: string): boolean {
  if (!write.existence || field === "life") return true;
  if (field === "shape") return write.shape !== undefined;
  return write.properties?.has(field.slice("property:".length)) ?? false;
}

function toEntityChange(write: EntityWrite, entity: Entity, context: WriteContext): EntityChange {
  const { key, existence } = write;
  if (!existence) return { key, existence, labels: [], properties: [], runs: [] };
  const fresh = write.revive !== true && !context.conflictResolver.isAlive(entity);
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
    ...(fresh ? { fresh } : {}),
    ...(write.guarded ? { guarded: write.guarded } : {}),
    ...(write.shape === undefined ? {} : { shape: write.shape }),
    labels: [...(write.labels ?? [])],
    properties,
    runs,
  };
}

/**
 * Returns property removals that cancel the increments made before the entity was deleted, so that
 * they do not reappear in the recreated entity.
 */
function cancelEarlierRuns(entity: Entity, write: EntityWrite): PropertyWrite[] {
  return [...entity.properties]
    .filter(([name, { runs }]) => runs !== undefined && !write.properties?.has(name))
    .map(([name, { runs }]) => ({ name, value: undefined, contains: runs }));
}

/**
 * Adds `by` to this region's running total of increments for a counter property, and returns the
 * new total. If every concurrently assigned value of the property already includes the old total,
 * the total restarts from zero. Otherwise a region that has garbage-collected the old total would
 * count those increments twice.
 */
function advanceRun(register: Register, by: number, { dot, reading }: WriteContext): CounterRun {
  invariant(Number.isSafeInteger(by), "an increment is a safe integer");
  const { origin, seq } = dot;
  const run = register.runs?.find((known) => known.origin === origin);
  const isFinished =
    run === undefined ||
    (register.versions.length > 0 &&
      register.versions.every((version) => isContained(run, version)));
  if (isFinished) return { origin, seq, ...reading, since: seq, total: by };
  return { origin, seq, ...reading, since: run.since, total: run.total + by };
}

import type { JsonValue } from "../../../base/index.ts";
import { wholeNumberOf } from "../../graph/write-intent.ts";
import { lostIncrements } from "../conflicts/conflict.ts";
import type { ConflictResolver, Image } from "../conflicts/conflict-resolver.ts";
import type { IntentWrite } from "../merge/change.ts";
import { type Entity, emptyEntity, existenceOf, isDetached } from "../merge/entity.ts";
import { Intent, withImpliedRemovals } from "../merge/intents.ts";
import { disagrees, missingRuns, type Register } from "../merge/register.ts";
import { type EntityWrite, type Increment, isSameValue, own } from "../merge/write-change.ts";
import type { Session } from "./materialize.ts";
import type { WrittenFields } from "./written-fields.ts";

/** A command's write to an entity that exists afterwards. */
interface Update {
  readonly before: Image | undefined;
  readonly after: Image;
  readonly fields: WrittenFields;
  /**
   * MR-78: a conflict about the entity's existence is retained, so the update can write that field.
   * Otherwise a concurrent deletion would hide the update without a conflict.
   */
  readonly retains: boolean;
}

type Assignments = Map<string, JsonValue | undefined>;

/** Builds the CRDT write for a created or updated entity. */
export function toUpdate(key: string, update: Update, { state, entities }: Session): EntityWrite {
  const { before, after, fields } = update;
  const stored = entities.get(key);
  const entity = stored === undefined ? emptyEntity(key) : withImpliedRemovals(stored);
  const isWhole = fields.replacesProperties || (fields.isPut && stored !== undefined);
  const properties: Assignments = new Map();
  for (const name of isWhole ? Object.keys(after.properties) : fields.assigned)
    properties.set(name, own(after.properties, name));
  if (isWhole) removeOthers(properties, entity);
  const increments = splitIncrements(properties, update, entity, state.conflictResolver);
  const { labels, rankedLabels } = labelWrites(update, entity);
  return {
    key,
    existence: true,
    fresh: before === undefined && isDetached(entity),
    keepsExistence: update.retains ? undefined : keepsExistence(entity, state.conflictResolver),
    guarded: guardedNames(properties, update, entity, state.self),
    shape: fields.isPut ? after.shape : undefined,
    labels,
    rankedLabels,
    properties,
    increments,
    intents: intentWrites(fields),
  };
}

/** Under `manual`, an update does not decide whether a concurrently deleted entity exists. */
export function keepsExistence(entity: Entity, resolver: ConflictResolver): true | undefined {
  const isOpen = resolver.strategy === "manual" && disagrees(existenceOf(entity));
  return (isOpen && resolver.isAlive(entity)) || undefined;
}

/** Includes the properties whose only values have lost a conflict. */
function removeOthers(properties: Assignments, entity: Entity): void {
  for (const [name, register] of entity.properties) {
    if (properties.has(name)) continue;
    const { versions } = register;
    const isRemoved =
      versions.length > 0 &&
      versions.every((one) => one.value === undefined && missingRuns(register, one).length === 0);
    if (!isRemoved) properties.set(name, undefined);
  }
}

/** Returns the increments that can be replicated as such, and adds the others to `properties`. */
function splitIncrements(
  properties: Assignments,
  { before, after, fields }: Update,
  entity: Entity,
  resolver: ConflictResolver,
): Map<string, Increment> | undefined {
  if (fields.increments === undefined) return undefined;
  const increments = new Map<string, Increment>();
  for (const [name, initial] of fields.increments) {
    if (properties.has(name)) continue;
    const old = before === undefined ? initial : own(before.properties, name);
    const result = own(after.properties, name);
    const by =
      (wholeNumberOf(result) ?? Number.NaN) -
      (wholeNumberOf(old === undefined ? 0 : old) ?? Number.NaN);
    const register = entity.properties.get(name);
    const hasLost = register !== undefined && lostIncrements(register, resolver).length > 0;
    if (!Number.isSafeInteger(by) || hasLost) {
      properties.set(name, result);
      continue;
    }
    if (before === undefined && initial !== undefined) properties.set(name, initial);
    increments.set(name, { by, result: result as JsonValue, wasAbsent: old === undefined });
  }
  return increments;
}

/**
 * Returns the assigned properties whose values may depend on their old ones. An unchanged value is
 * not among them, because such a write can be ordered before a concurrent one with the same result.
 */
function guardedNames(
  properties: Assignments,
  { before, fields }: Update,
  entity: Entity,
  self: string,
): EntityWrite["guarded"] {
  if (before === undefined) return fields.intent?.computed && new Set(fields.intent.computed);
  let names: Set<string> | undefined;
  for (const [name, value] of properties) {
    const isComputed = fields.isGuarded || fields.increments?.has(name);
    const isGuarded =
      (isComputed && !isSameValue(own(before.properties, name), value)) ||
      replacesOwnUpdate(entity.properties.get(name), self);
    if (isGuarded) names = (names ?? new Set<string>()).add(name);
  }
  return names?.size === properties.size ? true : names;
}

/** Whether an assignment hides a read-modify-write that other regions may not have received yet. */
function replacesOwnUpdate(register: Register | undefined, self: string): boolean {
  if (register === undefined || register.versions.length > 1) return false;
  const version = register.versions[0];
  if (version?.guarded && version.origin === self) return true;
  return missingRuns(register, version).some(({ origin }) => origin === self);
}

function labelWrites(
  { before, after, fields }: Update,
  entity: Entity,
): Pick<EntityWrite, "labels" | "rankedLabels"> {
  if (after.shape !== undefined) return {};
  const labels = new Map<string, boolean>();
  let rankedLabels: Set<string> | undefined;
  const write = (label: string, isAssigned: boolean): void => {
    const had = before?.labels.includes(label) ?? false;
    const has = after.labels.includes(label);
    if (had === has && !isAssigned) return;
    labels.set(label, has);
    if (had || !has) rankedLabels = (rankedLabels ?? new Set<string>()).add(label);
  };
  for (const label of after.labels) write(label, fields.replacesLabels);
  for (const label of fields.intent?.labels ?? []) write(label, true);
  for (const [label, { versions }] of entity.labels) {
    if (!labels.has(label))
      write(label, fields.replacesLabels && versions.some(({ value }) => value));
  }
  return { labels, rankedLabels };
}

function intentWrites(fields: WrittenFields): readonly IntentWrite[] | undefined {
  const { intent } = fields;
  const writes: IntentWrite[] = [];
  if (fields.replacesProperties) writes.push([Intent.properties]);
  if (fields.replacesLabels) writes.push([Intent.labels]);
  if (intent?.undirected) writes.push([Intent.undirected]);
  if (intent?.onCreate !== undefined)
    writes.push([Intent.merge, { onCreate: intent.onCreate }, intent.once === true]);
  return writes.length === 0 ? undefined : writes;
}

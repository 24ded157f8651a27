import { type Entity, isDetached } from "./entity.ts";
import { byOrigin, EMPTY_REGISTER, type Register } from "./register.ts";
import { covers, type Dot, isSameDot, type VersionVector, vectorPairs } from "./version-vector.ts";

/** The changes that a region has applied, and those whose tombstones it may have collected. */
export interface CausalContext {
  readonly have: VersionVector;
  readonly collected: VersionVector;
}

export interface JoinContexts {
  readonly own: CausalContext;
  readonly other: CausalContext;
}

type Registers = ReadonlyMap<string, Register>;

const NO_REGISTERS: Registers = new Map();

/**
 * MR-70: joins two regions' states of an entity into the state that all their changes produce.
 * @returns `own` itself if the other state adds nothing
 */
export function joinEntity(
  own: Entity | undefined,
  other: Entity | undefined,
  contexts: JoinContexts,
): Entity | undefined {
  if (own === undefined) return other && joinWithAbsent(other, contexts.other, contexts.own);
  if (other === undefined) return joinWithAbsent(own, contexts.own, contexts.other);
  const intents = joinNamed(own.intents ?? NO_REGISTERS, other.intents ?? NO_REGISTERS, contexts);
  const joined: Required<Entity> = {
    key: own.key,
    existence: joinRegister(own.existence, other.existence, contexts),
    shape: joinRegister(own.shape, other.shape, contexts),
    labels: joinNamed(own.labels, other.labels, contexts),
    properties: joinNamed(own.properties, other.properties, contexts),
    intents: intents.size === 0 ? undefined : intents,
  };
  if (joined.existence.versions.length === 0) return undefined;
  const fields = Object.keys(joined) as (keyof Entity)[];
  return fields.every((field) => joined[field] === own[field]) ? own : joined;
}

function joinNamed(own: Registers, other: Registers, contexts: JoinContexts): Registers {
  let joined: Map<string, Register> | undefined;
  for (const name of new Set([...own.keys(), ...other.keys()])) {
    const before = own.get(name) ?? EMPTY_REGISTER;
    const after = joinRegister(before, other.get(name) ?? EMPTY_REGISTER, contexts);
    if (after === before) continue;
    joined ??= new Map(own);
    if (after.versions.length === 0 && after.runs === undefined) joined.delete(name);
    else joined.set(name, after);
  }
  return joined ?? own;
}

function joinRegister(own: Register, other: Register, contexts: JoinContexts): Register {
  const ownRuns = own.runs ?? [];
  const versions = joinDots(own.versions, other.versions, contexts);
  const runs = joinDots(ownRuns, other.runs ?? [], contexts);
  if (versions === own.versions && runs === ownRuns) return own;
  return runs.length === 0 ? { versions } : { versions, runs };
}

/** A region that has applied a write and no longer holds it has superseded it. */
function joinDots<Item extends Dot>(
  own: readonly Item[],
  other: readonly Item[],
  contexts: JoinContexts,
): readonly Item[] {
  const kept = own.filter(
    (one) => !covers(contexts.other.have, one) || other.some((same) => isSameDot(one, same)),
  );
  const added = other.filter((one) => !covers(contexts.own.have, one));
  return kept.length === own.length && added.length === 0 ? own : byOrigin([...kept, ...added]);
}

/**
 * MR-72: a region that knew the entity and has no state of it has collected its tombstone. If the
 * holder missed that deletion, the tombstone is reconstructed, so that a concurrent update is listed
 * as a conflict. Its timestamp is lost, and counts as earlier than any other.
 */
function joinWithAbsent(
  entity: Entity,
  holder: CausalContext,
  absent: CausalContext,
): Entity | undefined {
  const isKnown = (dot: Dot): boolean => covers(absent.have, dot);
  const { existence, shape, labels, properties } = entity;
  if (isDetached(entity) && existence.versions.every(isKnown)) return undefined;
  const alive = existence.versions.filter(({ value }) => value === true);
  const wasKnown = [existence, shape, ...labels.values(), ...properties.values()].some(
    ({ versions, runs = [] }) => versions.some(isKnown) || runs.some(isKnown),
  );
  const isReconstructed = existence.versions.some(({ value, ms }) => value === false && ms === 0);
  if (alive.length === 0 || !wasKnown || isReconstructed) return entity;
  // Collections below format level 8 were not recorded.
  const deletion =
    firstMissing(holder.have, absent.collected) ??
    (alive.some(isKnown) ? firstMissing(holder.have, absent.have) : undefined);
  if (deletion === undefined) return entity;
  const concurrent = existence.versions.filter((one) => !isKnown(one));
  const versions = byOrigin([...concurrent, { ...deletion, ms: 0, counter: 0, value: false }]);
  return { ...entity, existence: { versions } };
}

/** A change in `wanted` that `have` lacks. It stays the same while `wanted` advances. */
function firstMissing(have: VersionVector, wanted: VersionVector): Dot | undefined {
  return vectorPairs(wanted)
    .map(([origin]) => ({ origin, seq: (have.get(origin) ?? 0) + 1 }))
    .find((dot) => covers(wanted, dot));
}

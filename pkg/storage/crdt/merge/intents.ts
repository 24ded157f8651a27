import type { Entity } from "./entity.ts";
import { byOrigin, type Register, type Version } from "./register.ts";
import { type Dot, isSameDot } from "./version-vector.ts";

/** The names in `Entity.intents`. They are stored with most entities, and therefore short. */
export const Intent = {
  /** The write replaced all properties. */
  properties: "p",
  /** The write replaced all labels. */
  labels: "l",
  /** The write created an edge whose direction does not matter to it. */
  undirected: "u",
  /** A MERGE created the entity. The value names what its ON CREATE wrote. */
  merge: "m",
} as const;

/**
 * From format level 9, the intent `c` claims the entity, and `c:FIELD` one of its fields: the write
 * depended on it and removed or changed it. A version without a value ends the claims that it saw.
 */
export const CLAIM = "c";
/** From format level 14: the write changed the entity under a precondition. */
export const VERSION_CLAIM = "c:version";
/** From format level 14: the write changed the node's edges under a `check` of them. */
export const EDGES_CLAIM = "c:edges";

export const isPreconditionClaim = (name: unknown): boolean =>
  name === VERSION_CLAIM || name === EDGES_CLAIM;

export function isClaim(name: unknown): name is string {
  return typeof name === "string" && /^c($|:property:|:label:|:version$|:edges$)/.test(name);
}

/**
 * From format level 15, the intent `o:SUFFIX` retains the open conflict with the id `KEY/SUFFIX` after
 * a write has superseded its versions. A version without a value resolves it.
 */
export const RETENTION = "o:";

export const isRetention = (name: unknown): boolean =>
  typeof name === "string" && name.startsWith(RETENTION);

/** A resolution wins over a concurrent write that retains the conflict. */
export const isResolved = ({ versions }: Register): boolean =>
  versions.some(({ value }) => value === undefined);

type Registers = ReadonlyMap<string, Register>;

/** Whether concurrent writes have the same intent, so that it can affect the merged entity. */
export function hasConcurrentIntents({ intents }: Entity): boolean {
  if (intents === undefined) return false;
  for (const { versions } of intents.values()) if (versions.length > 1) return true;
  return false;
}

/**
 * Adds the removals that concurrent replacements imply: each removes the fields that only the others
 * have. They are not stored, because a writer cannot name fields that it has not seen.
 */
export function withImpliedRemovals(entity: Entity): Entity {
  if (!hasConcurrentIntents(entity)) return entity;
  const replacements = (name: string): readonly Version[] =>
    entity.intents?.get(name)?.versions ?? [];
  return {
    ...entity,
    labels: withRemovals(entity.labels, replacements(Intent.labels), {
      value: false,
      guarded: true,
    }),
    properties: withRemovals(entity.properties, replacements(Intent.properties), {
      value: undefined,
    }),
  };
}

function withRemovals(
  registers: Registers,
  replacements: readonly Version[],
  removal: Pick<Version, "value" | "guarded">,
): Registers {
  if (replacements.length < 2) return registers;
  const all = new Map(registers);
  for (const [name, register] of registers) {
    const { versions } = register;
    const present = versions.find(({ value }) => value !== removal.value);
    if (present === undefined || !versions.every((one) => hasDot(replacements, one))) continue;
    const implied = replacements
      .filter((one) => !hasDot(versions, one))
      .map((one) => ({ ...one, ...removal, contains: present.contains }));
    all.set(name, { ...register, versions: byOrigin([...versions, ...implied]) });
  }
  return all;
}

/** Whether every version of an edge's endpoints comes from an undirected MERGE. */
export function isUndirected({ shape, intents }: Entity): boolean {
  const undirected = intents?.get(Intent.undirected)?.versions;
  return undirected !== undefined && shape.versions.every((one) => hasDot(undirected, one));
}

function hasDot(versions: readonly Dot[], dot: Dot): boolean {
  return versions.some((one) => isSameDot(one, dot));
}

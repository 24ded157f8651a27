import type { JsonValue, RegionId } from "../../../base/index.ts";
import type { Entity } from "../merge/entity.ts";
import { withImpliedRemovals } from "../merge/intents.ts";
import { missingRuns, type Register } from "../merge/register.ts";
import type { Conflict, ConflictVersion } from "./conflict.ts";
import type { ConflictResolver } from "./conflict-resolver.ts";

/**
 * Lists the entity that opposes a deletion as its own region wrote it. The merged entity may have
 * the values that another region wrote before it deleted the entity.
 */
export function withOwnVersions(
  conflict: Conflict,
  entity: Entity | undefined,
  resolver: ConflictResolver,
): Conflict {
  const { kind, superseded, winner, losers } = conflict;
  if (entity === undefined || superseded || (kind !== "update_delete" && kind !== "edge_end"))
    return conflict;
  const deleting = [winner, ...losers].filter(({ value }) => value === undefined);
  const deletingRegions = new Set(deleting.map(({ origin }) => origin));
  const own = (side: ConflictVersion): ConflictVersion => {
    if (side.value === undefined) return side;
    const written = writtenIn(side.origin, entity);
    const image = resolver.image(written);
    const fields = [
      ...image.labels.map((name) => [`label:${name}`, written.labels.get(name)] as const),
      ...Array.from(written.properties, ([name, one]) => [`property:${name}`, one] as const),
    ];
    const writtenBy = fields.flatMap(([field, register]) => {
      const writer = writersOf(register as Register, resolver).find(
        (origin) => origin !== side.origin && deletingRegions.has(origin),
      );
      return writer === undefined ? [] : [[field, writer] as const];
    });
    // Regions add fields in different orders.
    writtenBy.sort(([a], [b]) => (a < b ? -1 : 1));
    const value = {
      ...image,
      ...(writtenBy.length > 0 && { writtenBy: Object.fromEntries(writtenBy) }),
    };
    return { ...side, value: value as unknown as JsonValue };
  };
  return { ...conflict, winner: own(winner), losers: losers.map(own) };
}

/** Where a field has concurrent versions, keeps only that of the region. */
function writtenIn(region: RegionId, stored: Entity): Entity {
  const { key, existence, shape, labels, properties } = withImpliedRemovals(stored);
  const narrow = (register: Register): Register => {
    const versions = register.versions.filter(({ origin }) => origin === region);
    return versions.length === 0 ? register : { ...register, versions };
  };
  const narrowAll = (registers: ReadonlyMap<string, Register>) =>
    new Map(registers.entries().map(([name, register]) => [name, narrow(register)]));
  return {
    key,
    existence,
    shape: narrow(shape),
    labels: narrowAll(labels),
    properties: narrowAll(properties),
  };
}

/**
 * The regions whose writes make up a field's value. A version does not record who has seen it, so
 * another region's value may be older than the conflict, or concurrent with it. A removal shows nothing.
 */
function writersOf(register: Register, resolver: ConflictResolver): readonly RegionId[] {
  const winner = resolver.winner(register);
  const assigned = winner?.value === undefined ? [] : [winner];
  return [...assigned, ...missingRuns(register, winner)].map(({ origin }) => origin);
}

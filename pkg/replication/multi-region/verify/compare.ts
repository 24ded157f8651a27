import type { EntityDetail, EntitySummary, Vector } from "../../ports/index.ts";
import type { RegionDifference } from "../../region-results.ts";
import { seqOf } from "../core/index.ts";

/** One region's copy of an entity, and the region's version vector when it was read. */
export interface Copy<Entity extends EntitySummary = EntityDetail> {
  readonly entity: Entity;
  readonly have: Vector;
}

/**
 * MR-66: two copies must be equal if each region has applied all changes whose versions the other
 * copy holds. Any other change of the entity precedes one of those, so both have it too.
 */
export function compareCopies(
  own: Copy<EntitySummary>,
  other: Copy<EntitySummary>,
): "equal" | "in_transit" | "different" {
  if (!own.entity.isIntact || !other.entity.isIntact) return "different";
  if (own.entity.hash === other.entity.hash) return "equal";
  return hasSeen(own, other) && hasSeen(other, own) ? "different" : "in_transit";
}

/** Says which of two different copies is wrong, if that can be known. */
export function classify(own: EntityDetail, other: EntityDetail): RegionDifference["kind"] {
  if (!own.isIntact) return other.isIntact ? "corrupt_here" : "corrupt_in_both";
  if (!other.isIntact) return "corrupt_there";
  if (isPartOf(own, other)) return "missing_here";
  return isPartOf(other, own) ? "missing_there" : "different";
}

function hasSeen({ have }: Copy<EntitySummary>, { entity }: Copy<EntitySummary>): boolean {
  return entity.dots.every(([origin, seq]) => seq <= seqOf(have, origin));
}

/** A tombstone has no fields, but lacks nothing. */
function isPartOf({ text, fields }: EntityDetail, whole: EntityDetail): boolean {
  const all = new Set(whole.fields);
  return text === null || (fields.length > 0 && fields.every((field) => all.has(field)));
}

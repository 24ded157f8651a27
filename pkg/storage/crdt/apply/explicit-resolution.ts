/** MR-79: a resolution that ends one conflict, or on request those of its whole entity. */

import { ReplicationError } from "../../../replication/errors.ts";
import { type Conflict, type ConflictVersion, conflictsOf } from "../conflicts/conflict.ts";
import type { Image } from "../conflicts/conflict-resolver.ts";
import { type Choice, chosenVersion, keepVersion } from "../conflicts/resolve-conflict.ts";
import { type Entity, existenceOf, isEdgeKey } from "../merge/entity.ts";
import { disagrees } from "../merge/register.ts";
import { diffImages, type EntityWrite, own } from "../merge/write-change.ts";
import { withDetachedEdges, withEndpointConflicts } from "./command-writes.ts";
import type { Session } from "./materialize.ts";

/** A conflict and the version to keep. Without one, the data stays as it is. */
type Decision = readonly [conflict: Conflict, kept?: Pick<ConflictVersion, "value"> | undefined];

/**
 * @param choice - one that the conflict offers
 * @throws ReplicationError `CONFLICT` if an edge would end at a deleted node
 */
export function explicitResolution(
  conflict: Conflict,
  choice: Choice,
  session: Session,
): { readonly writes: readonly EntityWrite[]; readonly named: readonly Conflict[] } {
  const entity = session.entities.get(conflict.key) as Entity;
  const open = "keep" in choice && choice.entity ? session.state.conflictsOf(entity) : [];
  const others = open.filter(({ id }) => id !== conflict.id);
  const held = heldConflicts(entity, session);
  const asStored = (one: Conflict): Conflict => (one.superseded && held.get(one.id)) || one;
  const decisions = decide(asStored(conflict), others.map(asStored), choice, session);
  const byKey = Map.groupBy(
    decisions.flatMap((decision) => writesOf(decision, session)),
    ({ key }) => key,
  );
  const combined = Array.from(byKey, ([key, writes]) => combine(key, writes, session));
  // The tombstones of a superseded version's nodes may have been collected in some regions.
  if (decisions.some(([{ superseded }, kept]) => superseded && kept))
    for (const write of combined) checkEndpoints(write, combined, session);
  const writes = combined.flatMap((write) => {
    if (write.keepsExistence && write.shape === undefined) return write;
    const whole = withEndpointConflicts(write, session);
    return write.existence ? whole : withDetachedEdges(whole, session);
  });
  return { writes, named: decisions.map(([named]) => named) };
}

/**
 * The conflicts of the entity's fields, even if it is deleted. A deletion only hides their versions,
 * so a resolution must supersede them, or the conflict would return with the entity.
 */
function heldConflicts(entity: Entity, { state }: Session): ReadonlyMap<string, Conflict> {
  const versions = entity.existence.versions.map((one) => ({ ...one, value: true }));
  const restored = { ...entity, existence: { versions } };
  return new Map(conflictsOf(restored, state.conflictResolver).map((one) => [one.id, one]));
}

/** Of several decisions on one field, the last takes effect. */
function decide(
  conflict: Conflict,
  others: readonly Conflict[],
  choice: Choice,
  session: Session,
): readonly Decision[] {
  if ("value" in choice) return [[conflict, { value: choice.value ?? undefined }]];
  const entity = session.entities.get(conflict.key) as Entity;
  if (choice.keep === "current")
    return [...others, conflict].map((one) => [one, currentVersion(one, entity, session)]);
  const chosen = chosenVersion(conflict, choice) as ConflictVersion;
  const sides = others.flatMap((other) => {
    const side = [other.winner, ...other.losers].findLast(({ origin }) => origin === chosen.origin);
    return side === undefined ? [] : [[other, side] as const];
  });
  return [...sides.sort(([, a], [, b]) => a.seq - b.seq), [conflict, chosen]];
}

/** The versions of a live conflict must be superseded, by what readers see now. */
function currentVersion(conflict: Conflict, entity: Entity, { state }: Session): Decision[1] {
  const { field, superseded, winner } = conflict;
  if (superseded) return undefined;
  if (!field.startsWith("property:")) return winner;
  const { properties } = state.conflictResolver.image(entity);
  return { value: own(properties, field.slice("property:".length)) };
}

function writesOf(
  [conflict, kept]: Decision,
  { state, entities }: Session,
): readonly EntityWrite[] {
  if (kept === undefined) return [];
  const { key, field, kind, superseded } = conflict;
  const entity = entities.get(key) as Entity;
  const keepsEntity = (kind === "update_delete" || kind === "edge_end") && kept.value !== undefined;
  if (superseded && keepsEntity) {
    // Later updates have built on a winner, so they stay.
    if (kept === conflict.winner) return [{ key, existence: true, revive: true }];
    const stored = state.conflictResolver.image(entity);
    return [{ ...diffImages(key, stored, kept.value as unknown as Image), revive: true }];
  }
  if (superseded && (field === "merge" || field.startsWith("consumed"))) return [];
  if (superseded && field === "shape" && state.image(key) === undefined) return [];
  // An edge needs both of its nodes.
  const covered =
    kind === "edge_end" && keepsEntity
      ? state.liveConflictsOf(entity).filter((one) => one.kind === "edge_end")
      : [conflict];
  return covered.flatMap((one) => keepVersion(one, kept) ?? []);
}

/** Only the write of a conflict about the entity's existence may delete or restore it. */
function combine(key: string, writes: readonly EntityWrite[], session: Session): EntityWrite {
  const decides = ({ existence, revive, keepsExistence }: EntityWrite): boolean =>
    !existence || (revive === true && !keepsExistence);
  const decisive = writes.findLast(decides);
  const all = writes.flatMap((one) => one.intents ?? []);
  const intents = all.length === 0 ? undefined : all;
  if (decisive?.existence === false && writes.length === 1) return decisive;
  // The version of a field overrides that in a listed entity, which may be another region's.
  const ordered = [...(decisive ? [decisive] : []), ...writes.filter((one) => !decides(one))];
  const labels = new Map(ordered.flatMap((one) => [...(one.labels ?? [])]));
  const isUndecided =
    writes.every(({ keepsExistence }) => keepsExistence) ||
    session.state.image(key) === undefined ||
    disagrees(existenceOf(session.entities.get(key) as Entity));
  return {
    key,
    existence: decisive?.existence ?? true,
    revive: true,
    keepsExistence: (decisive === undefined && isUndecided) || undefined,
    shape: ordered.findLast(({ shape }) => shape !== undefined)?.shape,
    intents,
    labels,
    rankedLabels: labels.size === 0 ? undefined : new Set(labels.keys()),
    properties: new Map(ordered.flatMap((one) => [...(one.properties ?? [])])),
  };
}

function checkEndpoints(
  { key, existence, keepsExistence, shape }: EntityWrite,
  writes: readonly EntityWrite[],
  { state, entities }: Session,
): void {
  if (!isEdgeKey(key) || !existence || (keepsExistence && shape === undefined)) return;
  const stored = state.conflictResolver.image(entities.get(key) as Entity);
  const { from, to } = (shape ?? stored.shape) as { readonly from: string; readonly to: string };
  const missing = [from, to].find(
    (id) => !state.image(`n:${id}`) && !writes.some((write) => write.key === `n:${id}`),
  );
  if (missing === undefined) return;
  throw new ReplicationError(
    "CONFLICT",
    `that version of relationship "${key.slice(2)}" ends at node "${missing}", which is deleted; nothing was changed. Create the node again, or keep the current data`,
  );
}

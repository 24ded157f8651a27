import type { JsonValue } from "../../../base/index.ts";
import { ReplicationError } from "../../../replication/errors.ts";
import { isFeatureEnabled } from "../../apply/format-level.ts";
import { canonicalText } from "../../canonical.ts";
import { type Conflict, registerOf } from "../conflicts/conflict.ts";
import { isViolation } from "../conflicts/constraint-violations.ts";
import { findConflict, noOpenConflict } from "../conflicts/open-conflicts.ts";
import { type Choice, resolveConflict, withRelatedFields } from "../conflicts/resolve-conflict.ts";
import { retainedConflicts } from "../conflicts/retained-conflicts.ts";
import type { Entity } from "../merge/entity.ts";
import type { RegionState } from "../merge/region-state.ts";
import { missingRuns } from "../merge/register.ts";
import { isSameDot } from "../merge/version-vector.ts";
import type { ConflictEnding, EntityWrite } from "../merge/write-change.ts";
import { type CommandResult, encodeLocalChange } from "./command-result.ts";
import { withDetachedEdges, withEndpointConflicts } from "./command-writes.ts";
import { keepsExistence } from "./entity-update.ts";
import { explicitResolution } from "./explicit-resolution.ts";
import type { Session } from "./materialize.ts";

/** MR-78: whether a write leaves the conflicts open that it does not name. */
export function retainsConflicts({ conflictResolver }: RegionState, level: number): boolean {
  return conflictResolver.strategy === "manual" && isFeatureEnabled("explicitResolutions", level);
}

/**
 * Executes an operator's resolution of a conflict.
 * @throws ReplicationError `NOT_FOUND` | `INVALID` | `CONFLICT`
 */
export function resolve(
  { id, choice }: { readonly id: string; readonly choice: Choice },
  session: Session,
  { wallMs, level }: { readonly wallMs: number; readonly level: number },
): CommandResult & { readonly changed: boolean } {
  const { state } = session;
  const { writes, ending } = planResolution(id, choice, session, level);
  const images = (): string =>
    canonicalText(writes.map(({ key }) => state.image(key) ?? null) as unknown as JsonValue);
  const before = images();
  const hasOwnVersions = isFeatureEnabled("ownVersions", level);
  const change = state.write(writes, wallMs, { ...ending, hasOwnVersions });
  const changes = [encodeLocalChange(change, level)];
  const changed = images() !== before;
  const value = { op: "resolve", id, outcome: "updated" };
  const isReported = isFeatureEnabled("explicitResolutions", level);
  return { ...session, changes, changed, value: isReported ? { ...value, changed } : value };
}

function planResolution(
  id: string,
  choice: Choice,
  session: Session,
  level: number,
): { readonly writes: readonly EntityWrite[]; readonly ending: ConflictEnding } {
  const { state, entities } = session;
  const open = findConflict(id, session);
  const conflict = open ?? findResolvedWithAnother(id, session);
  if (conflict === undefined) throw noOpenConflict(id);
  if (isViolation(conflict)) {
    const entity = conflict.key.startsWith("e:") ? "relationship" : "node";
    throw new ReplicationError(
      "INVALID",
      `conflict "${id}" is a constraint violation and has no side to keep; nothing was changed. Update or delete ${entity} "${conflict.key.slice(2)}", or drop the constraint`,
    );
  }
  let write = resolveConflict(conflict, choice);
  if (write === undefined)
    throw new ReplicationError("INVALID", `conflict "${id}" does not offer that choice`);
  if (Object(choice).value === null && isFeatureEnabled("nullResolutions", level))
    write = {
      ...write,
      properties: new Map([[conflict.field.slice("property:".length), undefined]]),
    };
  const entity = entities.get(write.key) as Entity;
  const isEntityWide = "keep" in choice && choice.entity === true;
  const needsEntity = write.existence && !write.revive && !conflict.superseded && !isEntityWide;
  if (needsEntity && !state.conflictResolver.isAlive(entity))
    throw new ReplicationError(
      "CONFLICT",
      `"${write.key}" is deleted for now; first resolve whether it is`,
    );
  if (!isFeatureEnabled("writeIntents", level))
    return { writes: [write], ending: { how: "resolved" } };
  const ending = { how: "resolved", resolves: id } as const;
  const retains = retainsConflicts(state, level);
  // Another strategy may have followed `manual`, and left retained conflicts.
  const isRetained = retainedConflicts(entities.get(conflict.key) as Entity).length > 0;
  if (!retains && !isRetained && !isEntityWide && Object(choice).keep !== "current")
    return { writes: wholeSide(write, conflict, choice, session), ending };
  const { writes, named } = explicitResolution(conflict, choice, session);
  const ended = open ? named : named.filter((one) => one.id !== id);
  return { writes, ending: { ...ending, named: ended, retains } };
}

/** MR-59: the writes of a resolution that also covers the related conflicts. */
function wholeSide(
  write: EntityWrite,
  conflict: Conflict,
  choice: Choice,
  session: Session,
): readonly EntityWrite[] {
  const { state, entities } = session;
  let writes = [write];
  if (conflict.kind === "edge_end" && write.existence) {
    // The edge needs both of its nodes.
    const ends = state
      .liveConflictsOf(entities.get(conflict.key) as Entity)
      .filter(({ kind }) => kind === "edge_end");
    writes = ends.flatMap((end) => resolveConflict(end, choice) ?? []);
  }
  if (conflict.kind !== "value") writes = writes.map((one) => withEndpointConflicts(one, session));
  return writes.flatMap((one) => wholeEntity(one, conflict, choice, session));
}

/** Extends the write of one field to all that the chosen side wrote to the entity. */
function wholeEntity(
  write: EntityWrite,
  conflict: Conflict,
  choice: Choice,
  session: Session,
): readonly EntityWrite[] {
  if (!write.existence) return withDetachedEdges(write, session);
  const { state, entities } = session;
  const entity = entities.get(write.key) as Entity;
  const whole = withRelatedFields(write, conflict, choice, state.liveConflictsOf(entity));
  if (write.revive) return [whole];
  return [{ ...whole, keepsExistence: keepsExistence(entity, state.conflictResolver) }];
}

/**
 * Finds a conflict that ended with the resolution of a related one, unless its field has been written
 * since. A client can thus resolve every conflict of a listing in turn, each for any side.
 */
function findResolvedWithAnother(id: string, { state, entities }: Session): Conflict | undefined {
  return state.meta.closed.find(({ by, conflict }) => {
    if (conflict.id !== id || conflict.resolvedWith === undefined) return false;
    const entity = state.image(conflict.key) && entities.get(conflict.key);
    const register = entity && registerOf(entity, conflict.field);
    const [version, other] = register?.versions ?? [];
    if (register === undefined || version === undefined || other !== undefined) return false;
    return isSameDot(version, by) && missingRuns(register, version).length === 0;
  })?.conflict;
}

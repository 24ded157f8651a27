import { ReplicationError } from "../../../replication/errors.js";
import { isFeatureEnabled } from "../../apply/format-level.js";
import { type Conflict, registerOf } from "../conflicts/conflict.js";
import { isViolation } from "../conflicts/constraint-violations.js";
import { findConflict } from "../conflicts/open-conflicts.js";
import { type Choice, resolveConflict, withRelatedFields } from "../conflicts/resolve-conflict.js";
import { type Entity, isDetached, isNodeKey } from "../merge/entity.js";
import { missingRuns } from "../merge/register.js";
import { isSameDot } from "../merge/version-vector.js";
import type { EntityWrite } from "../merge/write-change.js";
import { type CommandResult, encodeLocalChange } from "./command-result.js";
import { detach, withEndpointConflicts } from "./command-writes.js";
import { keepsExistence } from "./entity-update.js";
import { hasEnd } from "./images.js";
import type { Session } from "./materialize.js";

/**
 * Executes an operator's resolution of a conflict.
 * @throws ReplicationError `NOT_FOUND` | `INVALID` | `CONFLICT`
 */
export function resolve(
  { id, choice }: { readonly id: string; readonly choice: Choice },
  session: Session,
  { wallMs, level }: { readonly wallMs: number; readonly level: number },
): CommandResult {
  const { state, entities } = session;
  const conflict = findConflict(id, session) ?? findResolvedWithAnother(id, session);
  if (conflict === undefined)
    throw new ReplicationError("NOT_FOUND", `there is no open conflict "${id}"`);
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
  if (write.existence && write.revive !== true && !state.conflictResolver.isAlive(entity))
    throw new ReplicationError(
      "CONFLICT",
      `"${write.key}" is deleted for now; first resolve whether it is`,
    );
  const change = isFeatureEnabled("writeIntents", level)
    ? state.write(wholeSide(write, conflict, choice, session), wallMs, "resolved", id)
    : state.write([write], wallMs, "resolved");
  const changes = [encodeLocalChange(change, level)];
  return { ...session, changes, value: { op: "resolve", id, outcome: "updated" } };
}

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
      .conflictsOf(entities.get(conflict.key) as Entity)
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
  { state, entities }: Session,
): readonly EntityWrite[] {
  const { key } = write;
  if (write.existence) {
    const entity = entities.get(key) as Entity;
    const whole = withRelatedFields(write, conflict, choice, state.conflictsOf(entity));
    if (write.revive) return [whole];
    return [{ ...whole, keepsExistence: keepsExistence(entity, state.conflictResolver) }];
  }
  const id = key.slice(2);
  const edges = isNodeKey(key) ? [...entities.edgesAt(id)] : [];
  const attached = edges.filter(
    (edge) => !isDetached(edge) && hasEnd(state.image(edge.key)?.shape, id),
  );
  return [write, ...attached.map(detach)];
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

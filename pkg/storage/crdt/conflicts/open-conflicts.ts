import { ReplicationError } from "../../../replication/errors.ts";
import type { Session } from "../apply/materialize.ts";
import { Mark } from "../store/region-store.ts";
import type { Conflict } from "./conflict.ts";
import { violationsOf } from "./constraint-violations.ts";

/** Every entity with an unresolved conflict has at least one of these flags. */
export const CONFLICT_MARKS = Mark.conflicted | Mark.hidden | Mark.violating;

/** Conflicts between concurrent writes come first, then constraint violations. */
export function openConflictsOf(key: string, session: Session): readonly Conflict[] {
  const entity = session.entities.get(key);
  if (entity === undefined) return [];
  return [...session.state.conflictsOf(entity), ...violationsOf(key, session)];
}

export function noOpenConflict(id: string): ReplicationError {
  return new ReplicationError("NOT_FOUND", `there is no open conflict "${id}"`);
}

/** An id is an entity key, a slash and a suffix. Keys may contain slashes, so each is tried. */
export function findConflict(id: string, session: Session): Conflict | undefined {
  for (let at = id.indexOf("/", 3); at > 0; at = id.indexOf("/", at + 1)) {
    const found = openConflictsOf(id.slice(0, at), session).find((conflict) => conflict.id === id);
    if (found !== undefined) return found;
  }
  return undefined;
}

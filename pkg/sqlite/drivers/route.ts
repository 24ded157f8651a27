import { parseControl } from "../session/control.ts";
import { hasWritingCall } from "../sql/writing-call.ts";
import { isConditional, type Plan } from "./plan.ts";
import type { SessionState } from "./protocol.ts";

export type Route = "copy" | "refuse" | "ignore" | "check" | "end" | "file" | "snapshot" | "node";

export interface HandleView {
  readonly state: SessionState;
  readonly isReadOnly: boolean;
  readonly isDefensive: boolean;
  /** The local reader has a snapshot of the open transaction. */
  readonly isPinned: boolean;
  /** The application has defined some, which only the local reader has. */
  readonly hasFunctions: boolean;
}

/**
 * The first row that applies gives the route.
 *
 * | statement           | handle                      | route      | reason                                  |
 * |---------------------|-----------------------------|------------|-----------------------------------------|
 * | `VACUUM INTO`       | any                         | `copy`     | it only reads the replica               |
 * | edits the schema    | defensive                   | `refuse`   | as in SQLite                            |
 * | `writable_schema`   | defensive                   | `ignore`   | as in SQLite                            |
 * | `IF [NOT] EXISTS`   | read-only                   | `check`    | it succeeds if it changes nothing       |
 * | COMMIT, ROLLBACK    | has only read its snapshot  | `end`      | WG-11: it cannot fail                   |
 * | a local query       | autocommit                  | `file`     |                                         |
 * | a local query       | yieldable, or is pinned     | `snapshot` | no writer is involved                   |
 * | a local query       | deferred, with functions    | `snapshot` | the node lacks them                     |
 * | a local query       | deferred, and read-only     | `snapshot` | a long one would block the node         |
 * | any other           | deferred                    | `node`     | its first write repeats the reads       |
 * | any other           | any                         | `node`     | on a writer, a long query is not idle   |
 */
export function routeOf(plan: Plan, isLocal: boolean, handle: HandleView): Route {
  const { transaction } = handle.state;
  if (plan.destination !== undefined) return "copy";
  if (handle.isDefensive && plan.schemaAccess === "write") return "refuse";
  if (handle.isDefensive && plan.schemaAccess === "enable") return "ignore";
  if (handle.isReadOnly && plan.kind === "ddl" && isConditional(plan)) return "check";
  if (plan.endsTransaction && handle.isPinned && transaction !== "locked") return "end";
  if (isLocal && transaction === "none") return "file";
  const needsReader = transaction === "reading" && (handle.hasFunctions || handle.isReadOnly);
  const hasSnapshot = transaction === "yieldable" || needsReader || handle.isPinned;
  return isLocal && hasSnapshot && !hasWritingCall(plan.sql) ? "snapshot" : "node";
}

/** Whether a statement commits if it succeeds. */
export function mayCommit({ kind, sql }: Plan, { transaction, savepoints }: SessionState): boolean {
  if (transaction === "none") return kind === "dml" || kind === "ddl";
  const control = kind === "control" ? parseControl(sql) : undefined;
  if (control?.kind !== "release") return control?.kind === "commit";
  return savepoints?.lastIndexOf(control.name) === 0;
}

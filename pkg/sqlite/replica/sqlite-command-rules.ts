/** The `CommandRules` of a replicated SQLite file. */

import type { Envelope } from "../../replication/command-envelope.ts";
import type { GateHost, WriteGate, WriterGateDeps } from "../../replication/mode/write-gate.ts";
import { decodeCommand, loggedStatements } from "../format/command.ts";
import { ExecutionGate } from "../gate/execution-gate.ts";
import { statementsOf, verbOf } from "../sql/classify.ts";

export { commandToSql } from "./command-sql.ts";

const DELETES = ["delete", "drop", "vacuum"];
const NEUTRAL = ["select", "values", "savepoint", "release", "rollback"];
/** The entry of a write that has changed nothing still takes space in the log. */
const UNCHANGED_BYTES_MAX = 256 * 1024;

/** Also true for a write that has failed or changed nothing, which SQLite runs on a full disk. */
export function onlyDeletes({ type, data }: Envelope): boolean {
  const command = decodeCommand(Number(type), data);
  if (command === undefined) return false;
  const { body, chunk } = command;
  // Without bytes, it deletes or renames.
  if (body[0] === "files") return !chunk;
  const { unchanged, error } = command.execution ?? {};
  if ((unchanged || error !== undefined) && data.length <= UNCHANGED_BYTES_MAX) return true;
  // The next instance may be the one that frees space.
  if (body[0] === "served") return true;
  const verbs = loggedStatements(command).flatMap(([sql]) => Array.from(statementsOf(sql), verbOf));
  const writes = verbs.filter((verb) => !NEUTRAL.includes(verb));
  return writes.length > 0 && writes.every((verb) => DELETES.includes(verb));
}

export function openWriterGate(host: GateHost, deps: WriterGateDeps): WriteGate {
  return new ExecutionGate(host, deps);
}

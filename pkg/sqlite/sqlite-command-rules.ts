/** The `CommandRules` of a replicated SQLite file. */

import type { Envelope } from "../replication/command-envelope.js";
import { decodeCommand } from "./command.js";
import { statementsOf, verbOf } from "./sql/classify.js";

const DELETES = ["delete", "drop"];
const READS = ["select", "values"];

/** A transaction function does not qualify, because its statements are not known in advance. */
export function onlyDeletes({ type, data }: Envelope): boolean {
  const body = decodeCommand(Number(type), data)?.body;
  if (body?.[0] !== "sql") return false;
  const verbs = body[1].flatMap(([sql]) => statementsOf(sql).map(verbOf));
  const writes = verbs.filter((verb) => !READS.includes(verb));
  return writes.length > 0 && writes.every((verb) => DELETES.includes(verb));
}

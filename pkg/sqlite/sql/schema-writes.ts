/** Recognizes the statements that `PRAGMA writable_schema` permits. */

import { notReplicable } from "../errors.ts";
import { closingParenthesis, type Token } from "./tokens.ts";

/** The first format level at which `sqlite_schema.sql` can be updated. */
export const SCHEMA_EDIT_LEVEL = 12;

/** Replaces the pragma that turns `writable_schema` off. To earlier releases, it is only a query. */
export const END_SCHEMA_EDITS = "SELECT 1 WHERE 0 /* writable_schema = OFF */";

/** @param tokens - those of an INSERT, REPLACE, UPDATE or DELETE */
export function writesSchemaTable(tokens: readonly Token[]): boolean {
  let at = 0;
  for (; at < tokens.length && !/^(into|update|from)$/.test(tokens[at]?.word ?? ""); at += 1)
    if (tokens[at]?.word === "(") at = closingParenthesis(tokens, at);
  at += tokens[at + 1]?.word === "or" ? 3 : 1;
  if (tokens[at]?.name === "main" && tokens[at + 1]?.word === ".") at += 2;
  return /^sqlite_(master|schema)$/.test(tokens[at]?.name ?? "");
}

export function schemaRowsError(verb: string): Error {
  return notReplicable(
    `${verb.toUpperCase()} on sqlite_schema`,
    verb === "delete"
      ? "use DROP"
      : "use CREATE, or run the script on a plain file (sqlite3 new.db < dump.sql), and start a new database from that file with nornicd sqlite --from new.db",
  );
}

import { QUOTED } from "../query/cypher-syntax.ts";

/** Not a property, label or parameter of that name. */
const WRITING_KEYWORD =
  /(?<![\p{L}_.:$])(?:CREATE|INSERT|MERGE|SET|REMOVE|DELETE|DROP|ALTER|RENAME|GRANT|REVOKE|DENY|TERMINATE)(?![\p{L}\d_])/iu;
/** A subquery has no name. */
const PROCEDURE_CALL = /(?<![\p{L}_.:$])CALL(?![\p{L}\d_])(?!\s*[({])\s*([\w.]*)/giu;

/**
 * False only if the statement certainly changes nothing.
 * @param readProcedures - the procedures that are known not to write
 */
export function mayWrite(statement: string, readProcedures: readonly string[] = []): boolean {
  const code = statement.replace(QUOTED, (text) => (text.startsWith("/") ? " " : "''"));
  if (/^\s*EXPLAIN\b/i.test(code)) return false;
  const calls = [...code.matchAll(PROCEDURE_CALL)];
  return WRITING_KEYWORD.test(code) || calls.some(([, name]) => !readProcedures.includes(name!));
}

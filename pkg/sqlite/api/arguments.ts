/** Checks of the arguments of a handle. They run in the caller's thread, wherever the node runs. */

import { READ_RULES, WRITE_RULES } from "../../replication/options/call-options.ts";
import { OptionChecker } from "../../replication/options/checker.ts";
import { BOOLEAN, OBJECT, oneOf } from "../../replication/options/rules.ts";
import { invalid } from "../errors.ts";
import { classifyWrite } from "../sql/classify.ts";
import { copyParams, type SqlParams } from "../values.ts";
import type { ConnectionOptions } from "./connection.ts";
import type { ExecuteOptions, QueryOptions, SqlStatement } from "./types.ts";

const rowMode = oneOf(["object", "array"]);
export const EXECUTE_OPTIONS = new OptionChecker<ExecuteOptions>({ ...WRITE_RULES, rowMode });
export const QUERY_OPTIONS = new OptionChecker<QueryOptions>({ ...READ_RULES, rowMode });
export const CONNECTION_OPTIONS = new OptionChecker<ConnectionOptions>({
  isReadOnly: { ...BOOLEAN, aliases: ["readOnly", "readonly"] },
  read: OBJECT,
  write: OBJECT,
});

export function checkStatements(
  statements: readonly (SqlStatement | string)[],
): (readonly [string, SqlParams])[] {
  if (!Array.isArray(statements)) throw invalid("batch() takes an array of { sql, params }");
  return statements.map(checkStatement);
}

function checkStatement(statement: SqlStatement | string): readonly [string, SqlParams] {
  if (typeof statement === "string") return [classifyWrite(statement).sql, []];
  checkKeys(statement, ["sql", "params"]);
  return [classifyWrite(statement.sql).sql, copyParams(statement.params)];
}

function checkKeys(object: object, keys: readonly string[]): void {
  if (typeof object !== "object" || object === null)
    throw invalid(`expected an object with ${keys.join(", ")}`);
  for (const key in object) {
    if (!keys.includes(key)) throw invalid(`${key} is not one of ${keys.join(", ")}`);
  }
}

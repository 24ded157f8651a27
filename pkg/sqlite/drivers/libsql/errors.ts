import { notReplicable } from "../../errors.ts";
import { resultNumberOf } from "../adapter/result-codes.ts";
import { additionBehind, OWN_SQL_REMEDY } from "./own-sql.ts";

/** The codes that are newer than the addon's list of names. */
const UNNAMED = /^SQLITE_(CONSTRAINT_(PINNED|DATATYPE)|ERROR_|LOCKED_VTAB)/;

/** An error as the addon throws it. The package's JavaScript makes a `SqliteError` of it. */
export function addonError(message: string, code: string): Error {
  const addition = additionBehind(message);
  const rawCode = resultNumberOf(code);
  const text = addition === undefined ? message : notReplicable(addition, OWN_SQL_REMEDY).message;
  const name = UNNAMED.test(code) ? `UNKNOWN_SQLITE_ERROR_${rawCode}` : code;
  return Object.assign(new Error(text), { rawCode, code: name, libsqlError: true });
}

import { SqlError } from "../errors.ts";
import { isText, type SqlType, typeInfo } from "../types/types.ts";
import { type CastContext, cast } from "./casts.ts";
import { commonType } from "./operators.ts";
import type { Sql } from "./tree.ts";
import type { Typed } from "./typed.ts";

/** `text` converts implicitly to `varchar`, `char(n)` and `name`, and back, so the first one wins. */
export function resolvedType(first: SqlType, second: SqlType): SqlType | undefined {
  if (first === "name" && isText(second)) return first;
  if ((first === "varchar" || first === "bpchar") && isText(second))
    return second === "name" ? second : first;
  return commonType(first, second);
}

/**
 * Casts the alternatives of a construct such as CASE to their common type.
 * @throws SqlError `42804` if they have none
 */
export function unified(
  values: readonly Typed[],
  construct: string,
  context: CastContext,
  position: number,
): readonly [SqlType, readonly Sql[]] {
  const type = values.reduce<SqlType>((known, value) => {
    const common = resolvedType(known, value.type);
    if (common !== undefined) return common;
    const titles = [known, value.type].map((one) => typeInfo(one).displayName).join(" and ");
    throw new SqlError("42804", `${construct} types ${titles} cannot be matched`, { position });
  }, "unknown");
  const wanted = type === "unknown" ? "text" : type;
  return [wanted, values.map((value) => cast(value, wanted, context).sql)];
}

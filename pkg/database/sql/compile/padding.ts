/**
 * A `char(n)` value is stored without trailing spaces, and has them in every expression. Comparisons
 * and casts remove them again, which for a column leaves the expression that its index has.
 */
import { SqlError } from "../errors.ts";
import { withoutPadding } from "../types/characters.ts";
import { call, literal, type Sql } from "./tree.ts";

const WIDTH_MAX = 10_485_760;

/** @param value - has no trailing spaces, and at most `width` characters */
export function padded(value: Sql, width: number): Sql {
  if (width >= 1 && width <= WIDTH_MAX) return call("_padded", value, width);
  throw new SqlError("22023", `length for type char must be between 1 and ${WIDTH_MAX}`);
}

export function unpadded(value: Sql): Sql {
  if (value.kind === "call" && value.value === "_padded") return value.children[0] as Sql;
  if (value.kind === "literal" && typeof value.value === "string")
    return literal(withoutPadding(value.value));
  return call("rtrim", value, literal(" "));
}

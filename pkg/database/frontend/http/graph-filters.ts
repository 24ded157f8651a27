import { booleanParam, type Query, stringParam } from "../../../admin/http/query-string.ts";
import { invalid } from "../../../admin/invalid-field.ts";
import { findRoundedInteger } from "../../../base/index.ts";
import { storedName } from "../../../storage/values/stored.ts";
import type { NodeQuery, PropertyRange, PropertyValue } from "../../service/index.ts";

/** One `where.KEY=VALUE` filter. A property matches the parsed `value`, or its text `or`. */
export interface Condition {
  readonly property: string;
  readonly value: PropertyValue;
  readonly or?: string;
}

/**
 * Parses the `where.KEY=VALUE` filters. A value that looks like a number, `true`, `false` or `null`
 * matches that value or the string, because a zip code looks like a number. A quoted value (`"1"`)
 * matches only the string. A repeated key must match all its values.
 */
export function conditions(query: Query, max: number): readonly Condition[] {
  const found: Condition[] = [];
  for (const key in query) {
    if (!key.startsWith("where.")) continue;
    const given = query[key]!;
    const property = storedName(key.slice("where.".length));
    for (const value of typeof given === "string" ? [given] : given) {
      found.push({ property, ...toValue(value) });
    }
  }
  if (found.length > max) throw invalid("where", `at most ${max} conditions are accepted`);
  return found;
}

const BOUNDS = ["gt", "gte", "lt", "lte"] as const;

/**
 * Parses the range filters, such as `gte.KEY=VALUE`. The value is interpreted as the type of the
 * property it is compared with.
 */
export function ranges(query: Query, max: number): readonly PropertyRange[] {
  const found: PropertyRange[] = [];
  for (const key in query) {
    const bound = BOUNDS.find((name) => key.startsWith(`${name}.`));
    if (bound === undefined) continue;
    const property = storedName(key.slice(bound.length + 1));
    found.push({ property, isUntyped: true, [bound]: stringParam(query, key) });
  }
  if (found.length > max) throw invalid("gte", `at most ${max} bounds are accepted`);
  return found;
}

/** Parses `orderBy=KEY` and `descending`. */
export function order(query: Query): NodeQuery["orderBy"] {
  const property = stringParam(query, "orderBy");
  const descending = booleanParam(query, "descending");
  if (property !== undefined) return { property: storedName(property), descending };
  if (descending) throw invalid("descending", "requires orderBy");
  return undefined;
}

function toValue(text: string): Omit<Condition, "property"> {
  let scalar: unknown;
  try {
    scalar = JSON.parse(text);
  } catch {
    return { value: text };
  }
  if (typeof scalar === "string") return { value: scalar };
  if (typeof scalar === "object" && scalar !== null) return { value: text };
  if (typeof scalar === "number" && !Number.isFinite(scalar)) return { value: text };
  // A large integer would be rounded as a double, and the filter would match a different value.
  if (findRoundedInteger(text) !== undefined) {
    const exact = BigInt(text);
    const isInt64 = BigInt.asIntN(64, exact) === exact;
    return isInt64 ? { value: { $int: String(exact) }, or: text } : { value: text };
  }
  return { value: scalar as PropertyValue, or: text };
}

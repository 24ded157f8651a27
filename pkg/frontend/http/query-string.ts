import { distance } from "fastest-levenshtein";
import { findRoundedInteger } from "../../base/index.js";
import { ReplicationError } from "../../replication/errors.js";
import { READ_LEVELS, type ReadLevel } from "../../replication/replicator.js";
import type { NodeQuery, PropertyRange, PropertyValue } from "../../service/index.js";
import { parseTimeoutMs } from "../../service/timeout.js";
import type { JsonFormat } from "../../values/index.js";
import { storedName } from "../../values/stored.js";

/**
 * Matches consecutive percent-encoded bytes. A `%` without two hex digits is a literal character.
 */
const ENCODED = /(?:%[0-9a-f]{2})+/gi;

/** The parsed query string of a request, with keys already validated against the route. */
export type Query = Readonly<Record<string, string | readonly string[]>>;

/**
 * Checks that the percent-encoded bytes of a query string are valid UTF-8. Otherwise a filter would
 * silently match a different string.
 * @throws ReplicationError `INVALID`
 */
export function checkEncoding(query: string): void {
  const encoded = query.match(ENCODED);
  if (encoded === null) return;
  try {
    decodeURIComponent(encoded.join(" "));
  } catch {
    throw new ReplicationError("INVALID", "query: invalid percent-encoding", {
      field: "query",
      hint: "percent-encode the query string as UTF-8",
    });
  }
}

/**
 * Rejects query parameters that the route does not accept.
 * @param known - the route's parameters; a name that ends in a dot, such as `where.`, is a prefix
 * @throws ReplicationError `INVALID`, naming the unknown parameter and the closest known one
 */
export function checkQuery(query: Query, known: readonly string[]): void {
  for (const key in query) {
    if (known.includes(key)) continue;
    if (known.some((name) => name.endsWith(".") && key.startsWith(name) && key !== name)) continue;
    throw unknownParameter(key, known);
  }
}

function unknownParameter(key: string, known: readonly string[]): ReplicationError {
  const nearest = known.toSorted((a, b) => distance(key, a) - distance(key, b))[0];
  return new ReplicationError("INVALID", `${key.slice(0, 64)}: unknown query parameter`, {
    field: key.slice(0, 64),
    hint:
      nearest === undefined ? "this route takes no query parameters" : `did you mean ${nearest}?`,
  });
}

/** @throws ReplicationError `INVALID` if the parameter is repeated */
export function stringParam(query: Query, name: string): string | undefined {
  const value = query[name];
  if (value === undefined || typeof value === "string") return value;
  throw invalid(name, "must not be repeated");
}

export function integerParam(
  query: Query,
  name: string,
  range: { readonly min: number; readonly max: number },
): number | undefined {
  const value = stringParam(query, name);
  if (value === undefined) return undefined;
  const number = /^\d{1,16}$/.test(value) ? Number(value) : Number.NaN;
  if (number >= range.min && number <= range.max) return number;
  throw invalid(name, `must be an integer from ${range.min} to ${range.max}`);
}

/** Parses a boolean parameter, case-insensitively. A bare `?flag` is true. */
export function booleanParam(query: Query, name: string): boolean | undefined {
  const value = stringParam(query, name)?.toLowerCase();
  if (value === undefined) return undefined;
  if (value === "" || value === "true" || value === "1") return true;
  if (value === "false" || value === "0") return false;
  throw invalid(name, "must be true or false");
}

export function enumParam<T extends string>(
  query: Query,
  name: string,
  allowed: readonly T[],
): T | undefined {
  const value = stringParam(query, name);
  if (value === undefined) return undefined;
  const found = allowed.find((one) => one === value);
  if (found !== undefined) return found;
  throw invalid(name, `must be one of ${allowed.join(", ")}`);
}

/**
 * Parses `?types=`, which selects how values that JSON lacks, such as dates, are encoded: as plain
 * JSON (`readable`, the default) or with type tags (`exact`).
 */
export function jsonFormatParam(query: Query): JsonFormat {
  return enumParam(query, "types", ["readable", "exact"] as const) ?? "readable";
}

export function timeout(query: Query, maxMs: number): number | undefined {
  const value = stringParam(query, "timeout");
  return value === undefined ? undefined : parseTimeoutMs(value, { field: "timeout", maxMs });
}

/** Parses `?consistency=`, case-insensitively. */
export function consistency(query: Query): ReadLevel | undefined {
  const value = stringParam(query, "consistency");
  if (value === undefined) return undefined;
  return enumParam({ consistency: value.toUpperCase() }, "consistency", READ_LEVELS);
}

/**
 * One `where.KEY=VALUE` filter. `value` is the parsed VALUE. The optional field `or` is the same
 * VALUE as a string; a property matches if it equals either field.
 */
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

export function invalid(field: string, what: string): ReplicationError {
  return new ReplicationError("INVALID", `${field}: ${what}`, { field });
}

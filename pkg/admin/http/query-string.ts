import { distance } from "fastest-levenshtein";
import type { ReplicationError } from "../../replication/errors.ts";
import { invalid } from "../invalid-field.ts";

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
    throw invalid("query", "invalid percent-encoding", "percent-encode the query string as UTF-8");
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
  return invalid(
    key.slice(0, 64),
    "unknown query parameter",
    nearest === undefined ? "this route takes no query parameters" : `did you mean ${nearest}?`,
  );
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

import { invalid } from "../../../../admin/invalid-field.ts";
import {
  constructPoint,
  float,
  integer,
  isList,
  isMap,
  kindOf,
  parseTemporal,
  toJson,
  toNumber,
  type Value,
  type ValueMap,
} from "../../../../storage/values/index.ts";
import { isNumeric } from "../../../../storage/values/numbers.ts";

/** Returns undefined if `_value` does not have the form that the type requires. */
type Decoder = (value: Value) => Value | undefined;

const DECIMAL = /^[+-]?(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?$/i;
const NON_FINITE = /^(NaN|[+-]?Infinity)$/;
const BASE_64 = /^[\w+/-]*={0,2}$/;
const POINT = /^SRID=(\d+);POINT(?: Z)? ?\(([^)]*)\)$/;

const fromString =
  (decode: (text: string) => Value | undefined): Decoder =>
  (value) =>
    typeof value === "string" ? decode(value) : undefined;

const temporal = (kind: Parameters<typeof parseTemporal>[0]): Decoder =>
  fromString((text) => parseTemporal(kind, text));

const DECODERS = new Map<Value | undefined, Decoder>([
  ["Null", (value) => (value === null ? null : undefined)],
  ["Boolean", (value) => (typeof value === "boolean" ? value : undefined)],
  ["String", fromString((text) => text)],
  ["Integer", toInteger],
  ["Float", toFloat],
  ["Base64", fromString(toBytes)],
  ["List", (value) => (isList(value) ? value.map(fromTyped) : undefined)],
  ["Map", (value) => (isMap(value) ? fromTypedMap(value) : undefined)],
  ["Point", toPoint],
  ["Date", temporal("date")],
  ["Time", temporal("time")],
  ["LocalTime", temporal("localtime")],
  ["LocalDateTime", temporal("localdatetime")],
  ["OffsetDateTime", temporal("datetime")],
  ["ZonedDateTime", temporal("datetime")],
  ["Duration", temporal("duration")],
]);

/**
 * Decodes a map of values such as `{"$type": "Integer", "_value": "1"}`.
 * @throws ReplicationError `INVALID` for a malformed one; ValueError for one that is out of range
 */
export function fromTypedMap(map: ValueMap): ValueMap {
  return new Map([...map].map(([key, item]) => [key, fromTyped(item)]));
}

function fromTyped(typed: Value): Value {
  const value = isMap(typed)
    ? DECODERS.get(typed.get("$type"))?.(typed.get("_value") ?? null)
    : undefined;
  if (value !== undefined) return value;
  const shown = JSON.stringify(toJson(typed, "readable")).slice(0, 100);
  throw invalid(
    "parameters",
    `${shown} is not a valid typed value`,
    'write {"$type": "Integer", "_value": "1"}, or send Content-Type: application/json',
  );
}

function toInteger(value: Value): Value | undefined {
  if (kindOf(value) === "integer") return value;
  const isDigits = typeof value === "string" && /^[+-]?\d{1,64}$/.test(value);
  return isDigits ? integer(BigInt(value)) : undefined;
}

function toFloat(value: Value): Value | undefined {
  if (typeof value !== "string") return isNumeric(value) ? float(toNumber(value)) : undefined;
  const number = Number(value);
  return (Number.isFinite(number) ? DECIMAL : NON_FINITE).test(value) ? float(number) : undefined;
}

function toBytes(text: string): Value | undefined {
  const isWhole = text.replace(/={1,2}$/, "").length % 4 !== 1;
  return isWhole && BASE_64.test(text) ? Buffer.from(text, "base64") : undefined;
}

/** Neo4j has used two forms: well-known text, and a map of `coordinates` and `crs`. */
function toPoint(value: Value): Value | undefined {
  if (typeof value === "string") {
    const [, srid, coordinates] = POINT.exec(value) ?? [];
    return coordinates === undefined ? undefined : pointOf(Number(srid), coordinates.split(" "));
  }
  if (!isMap(value)) return undefined;
  const [crs, coordinates] = [value.get("crs") ?? null, value.get("coordinates") ?? null];
  const srid = isMap(crs) ? crs.get("srid") : undefined;
  return srid !== undefined && isList(coordinates) ? pointOf(srid, coordinates) : undefined;
}

function pointOf(srid: Value, coordinates: readonly Value[]): Value | undefined {
  const fields = new Map<string, Value>([["srid", srid]]);
  for (const [at, coordinate] of coordinates.entries()) {
    const number = toFloat(coordinate);
    if (number === undefined || at > 2) return undefined;
    fields.set("xyz".charAt(at), number);
  }
  return constructPoint(fields);
}

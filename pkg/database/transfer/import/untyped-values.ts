/** Reads values whose type the file does not declare as the type of stored values. */
import type { JsonObject, JsonValue } from "../../../base/index.ts";
import { canonicalText } from "../../../storage/canonical.ts";
import { ValueError } from "../../../storage/values/error.ts";
import { toStored } from "../../../storage/values/stored.ts";
import { TEMPORAL_KINDS } from "../../../storage/values/value.ts";
import { isNumber, NULL_MARKER, normalizeNumber } from "../csv/numbers.ts";
import { RecordError } from "../errors.ts";
import { plainJson } from "../export/apoc-writer.ts";
import { resultCell } from "../export/csv-writer.ts";
import { tagOf } from "../export/graph-data.ts";
import { parseText, type TextStyle, type TextType, toText, typeName } from "../typed-text.ts";
import { fromApoc, isMap, withTypedNumbers } from "./apoc-values.ts";

export type ValueType = Exclude<TextType, "json"> | "list" | "map" | "bytes";

export function typeOf(value: JsonValue): ValueType {
  if (typeof value === "string") return "string";
  if (Array.isArray(value)) return "list";
  const [type] = toText(value);
  if (type !== "json") return type;
  return tagOf(value as JsonObject)?.[0] === "$bytes" ? "bytes" : "map";
}

/** The name of a value's type, such as `integer`, or `date[]` for a list of dates. */
export function describeType(value: JsonValue): string {
  if (!Array.isArray(value)) return typeName(typeOf(value));
  const types = new Set(value.filter((item) => item !== null).map(describeType));
  if (types.has("float")) types.delete("integer");
  return types.size === 0
    ? "list"
    : [...types]
        .sort()
        .map((type) => `${type}[]`)
        .join(" and ");
}

export const isNumeric = (type: string): boolean => type === "long" || type === "double";

export const isTemporal = (value: JsonValue): boolean =>
  TEMPORAL_KINDS.some((kind) => kind === typeOf(value));

/** The text of a value in the export of a query's result. */
export function exportedText(value: JsonValue): string {
  const cell = resultCell(value) ?? "";
  return typeof cell === "string" ? cell : cell.number;
}

/** @returns undefined if the type of the example cannot hold the text */
export function readLike(
  text: string,
  example: JsonValue,
  style: TextStyle,
): JsonValue | undefined {
  const type = typeOf(example);
  if (type === "string") return text;
  const trimmed = text.trim();
  if (trimmed === "" || NULL_MARKER.test(trimmed)) return null;
  try {
    if (type === "long" || type === "double") return readNumber(trimmed, type, style);
    if (type === "bytes")
      return Buffer.from(text, "base64").toString("base64") === text ? { $bytes: text } : undefined;
    if (type !== "list" && type !== "map") return parseText(text, type, style);
    const value = toStored(fromApoc(JSON.parse(withTypedNumbers(text))));
    return typeOf(value) === type ? restoreTypes(value, example, style.onAssumedUtc) : undefined;
  } catch (error) {
    if (error instanceof RecordError || error instanceof ValueError || error instanceof SyntaxError)
      return undefined;
    throw error;
  }
}

/** A postal code or a telephone number, whose first character a number would lose. */
const CODE = /^(-?0\d|\+\d+$)/;

function readNumber(text: string, type: TextType, { decimal }: TextStyle): JsonValue | undefined {
  const isAmbiguous = !decimal && /[.,]/.test(text) && isNumber(text, ".") && isNumber(text, ",");
  if (isAmbiguous || CODE.test(text)) return undefined;
  const digits = type === "double" && normalizeNumber(text, decimal ?? ".");
  if (digits && /^-?\d{16,}$/.test(digits) && String(Number(digits)) !== digits) return undefined;
  return parseText(text, type, { decimal });
}

/** Plain JSON has strings for temporal values and bytes, and many programs rewrite 7.0 as 7. */
export function restoreTypes(
  value: JsonValue,
  stored: JsonValue,
  onAssumedUtc?: TextStyle["onAssumedUtc"],
): JsonValue {
  if (value === null || stored === null) return value;
  if (plainJson(value) === plainJson(stored)) return stored;
  const type = typeOf(stored);
  if (Array.isArray(value) && Array.isArray(stored)) {
    const isUniform = new Set(stored.map((item) => item !== null && typeOf(item))).size === 1;
    return value.map((item, at) =>
      restoreTypes(item, stored[isUniform ? 0 : at] ?? null, onAssumedUtc),
    );
  }
  if (type === "map" && typeOf(value) === type && isMap(value) && isMap(stored))
    return restoreProperties(value, stored, (_, zoned) => onAssumedUtc?.(zoned));
  const isLost =
    typeof value === "string"
      ? type === "bytes" || isTemporal(stored)
      : type === "double" && Number.isSafeInteger(value);
  return (isLost && readLike(String(value), stored, { onAssumedUtc })) || value;
}

export const ownValue = (properties: JsonObject, key: string): JsonValue =>
  Object.hasOwn(properties, key) ? (properties[key] ?? null) : null;

export const restoreProperties = (
  given: JsonObject,
  stored: JsonObject,
  onAssumedUtc?: (key: string, type: "datetime" | "time") => void,
): JsonObject =>
  Object.keys(stored).length === 0
    ? given
    : Object.fromEntries(
        Object.entries(given).map(([key, value]) => [
          key,
          restoreTypes(value, ownValue(stored, key), (type) => onAssumedUtc?.(key, type)),
        ]),
      );

/** The distinct values that a text has in the types of the examples. */
export function readingsOf(
  text: string,
  examples: readonly JsonValue[],
  style: TextStyle,
): readonly JsonValue[] {
  const readings = examples
    .map((example) => readLike(text, example, style))
    .filter((value) => value !== undefined);
  if (readings.length < 2) return readings;
  return [...new Map(readings.map((value) => [canonicalText(value), value])).values()];
}

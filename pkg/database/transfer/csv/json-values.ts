/** The values of JSON records. They keep their types, unless a header or an option converts them. */
import type { JsonObject, JsonValue } from "../../../base/index.ts";
import { withTypesOf } from "../../../storage/graph/kept-types.ts";
import { ValueError } from "../../../storage/values/error.ts";
import { fromJson } from "../../../storage/values/json.ts";
import { setOwn, storedName, toStored } from "../../../storage/values/stored.ts";
import { RecordError } from "../errors.ts";
import { plainJson } from "../export/apoc-writer.ts";
import { tagOf } from "../export/graph-data.ts";
import { isMap } from "../import/apoc-values.ts";
import { ownValue } from "../import/untyped-values.ts";
import { parseText, type TextStyle, type TextType } from "../typed-text.ts";

/** The tag and the text of a number that `withTypedNumbers` or an export has tagged. */
export function taggedNumber(value: JsonValue): readonly [tag: string, text: string] | undefined {
  const [tag, content] = (isMap(value) && tagOf(value)) || [];
  if (tag === "$int") return /^-?\d+$/.test(`${content}`) ? [tag, `${content}`] : undefined;
  const isFloat =
    tag === "$float" &&
    typeof content !== "object" &&
    /^(NaN|-?(Infinity|\d+(\.\d+)?(e[-+]?\d+)?))$/i.test(`${content}`);
  return isFloat ? [tag, `${content}`] : undefined;
}

/** The text of an id, a label or a type. The ids `1` and `1.0` are equal. */
export function textOf(value: JsonValue): string {
  if (typeof value !== "object" || value === null) return String(value ?? "");
  const [tag, text = JSON.stringify(value)] = taggedNumber(value) ?? [];
  return tag === "$float" ? String(Number(text)) : text;
}

/** Unlike `textOf`, keeps the fraction of `1.0`. */
export const spellingOf = (value: JsonValue): string => taggedNumber(value)?.[1] ?? textOf(value);

/**
 * Converts a value to the stored form. An object is a map, unless it is a valid type tag.
 * @throws RecordError if a number is out of range
 */
export function storedValue(value: JsonValue): JsonValue {
  if (typeof value === "number") {
    if (Number.isFinite(value)) return value + 0;
    throw new RecordError("the number is too large for a float");
  }
  if (typeof value !== "object" || value === null) return value;
  if (!isMap(value)) return value.map(storedValue);
  try {
    if (tagOf(value)) return toStored(fromJson(value, "exact"));
  } catch (error) {
    if (!(error instanceof ValueError)) throw error;
    const [tag, digits] = taggedNumber(value) ?? [];
    if (tag === "$int")
      throw new RecordError(
        `the integer ${digits} has more than 64 bits; --header declares the field as a string or a float`,
      );
  }
  const map: Record<string, JsonValue> = {};
  for (const [key, item] of Object.entries(value)) setOwn(map, storedName(key), storedValue(item));
  return map;
}

/**
 * Converts a value to a declared type. Only a string is read in the notation that `style` describes.
 * @throws RecordError
 */
export function convertValue(value: JsonValue, type: TextType, style: TextStyle): JsonValue {
  if (typeof value === "string") return parseText(value, type, style);
  if (value === null || type === "json") return storedValue(value);
  const isStructured = typeof value === "object" && taggedNumber(value) === undefined;
  const text = isStructured ? plainText(storedValue(value)) : spellingOf(value);
  return parseText(text, type, { ...style, decimal: "." });
}

function plainText(stored: JsonValue): string {
  const text = plainJson(stored);
  return text.startsWith('"') ? JSON.parse(text) : text;
}

/**
 * Plain JSON has no dates, and many programs write 7.0 as 7. A value that is the stored one, as an
 * export or HTTP shows it, therefore keeps its type.
 * @param keys - the stored names of the properties that nothing converts
 * @returns the `retype` of the records
 */
export const keepUnchanged =
  (keys: readonly string[]) =>
  (given: JsonObject, stored: JsonObject): JsonObject => {
    let properties = given;
    for (const key of keys) {
      const old = ownValue(stored, key);
      const value = ownValue(given, key);
      if (typeof old !== "object" || old === null || value === null) continue;
      const isExported = plainJson(old) === plainJson(value);
      const kept = isExported ? { [key]: old } : withTypesOf(stored, { [key]: value });
      properties = { ...properties, ...kept };
    }
    return properties;
  };

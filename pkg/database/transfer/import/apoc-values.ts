/** Property values in the JSON that APOC writes. */
import type { JsonObject, JsonValue } from "../../../base/index.ts";
import { ValueError } from "../../../storage/values/error.ts";
import { constructPoint } from "../../../storage/values/geometry.ts";
import type { Value } from "../../../storage/values/index.ts";
import { PointValue } from "../../../storage/values/point.ts";
import { fromStored, toStored } from "../../../storage/values/stored.ts";

export const isMap = (value: unknown): value is JsonObject =>
  typeof value === "object" && value !== null && !Array.isArray(value);

const STRING_OR_NUMBER = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d+(?:\.\d+)?(?:[eE][-+]?\d+)?/g;

/** Tags the numbers whose type or digits `JSON.parse` would lose, such as `1.0` and `2^63 - 1`. */
export function withTypedNumbers(text: string): string {
  if (!/\.0+(?!\d)|\d{16}|\d[eE]/.test(text)) return text;
  return text.replace(STRING_OR_NUMBER, (token: string, at: number) => {
    if (token.startsWith('"') || /"\$float":\s*$/.test(text.slice(Math.max(0, at - 12), at)))
      return token;
    const isSafe = Number.isSafeInteger(Number(token));
    if (/[.eE]/.test(token)) return isSafe ? `{"$float":"${token}"}` : token;
    return isSafe ? token : `{"$int":"${token}"}`;
  });
}

const TAG = /^\$(float|int|date|time|localtime|datetime|localdatetime|duration|point|bytes)$/;

/** APOC writes a point as a map. Tags are honoured too, for lines cut from a lossless file. */
export function fromApoc(value: JsonValue): Value {
  if (Array.isArray(value)) return value.map(fromApoc);
  if (!isMap(value)) return fromStored(value);
  const entries = Object.entries(value);
  if (entries.length === 1 && TAG.test(entries[0]?.[0] ?? "")) return fromStored(value);
  const map = new Map(entries.map(([key, item]) => [key, fromApoc(item)]));
  const isPoint =
    /^(wgs-84|cartesian)(-3d)?$/.test(String(value.crs)) &&
    entries.length >= 3 &&
    entries.every(([key]) => /^(crs|[xyz]|latitude|longitude|height)$/.test(key));
  return isPoint ? constructPoint(new Map([...map].filter(([, item]) => item !== null))) : map;
}

/** @returns the list or point in a cell of APOC's CSV; undefined if the cell is other text */
export function parseApocCell(text: string): JsonValue | undefined {
  if (!/^(\[|\{"crs")/.test(text)) return undefined;
  try {
    const value = fromApoc(JSON.parse(withTypedNumbers(text)));
    // Neo4j cannot store other lists or maps, so these were strings.
    const isScalar = (item: Value) =>
      item !== null && !Array.isArray(item) && !(item instanceof Map);
    return (Array.isArray(value) ? value.every(isScalar) : value instanceof PointValue)
      ? toStored(value)
      : undefined;
  } catch (error) {
    if (error instanceof ValueError || error instanceof SyntaxError) return undefined;
    throw error;
  }
}

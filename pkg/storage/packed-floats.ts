/** The binary form of a property that is a list of floats, in commands and in a region's changes. */

import type { JsonValue } from "../base/index.ts";

/**
 * The number is the bits of each little-endian element. An element without a fraction stands for a
 * FLOAT after `f`, and for an INTEGER after `n`, as in a list that a client wrote as JSON.
 */
const FORMS = ["f32", "f64", "n32", "n64"] as const;

export interface PackedFloats {
  readonly form: (typeof FORMS)[number];
  readonly bytes: Buffer;
}

const LENGTH_MIN = 16;

/** A cheap test that every value passes which `packFloats` packs. */
export function mayBeFloats(value: JsonValue | undefined): value is JsonValue[] {
  return Array.isArray(value) && value.length >= LENGTH_MIN && typeof value[0] !== "string";
}

/** @returns undefined unless the value is a long list of numbers, most of them floats */
export function packFloats(value: JsonValue | undefined): PackedFloats | undefined {
  if (!mayBeFloats(value)) return undefined;
  const numbers = new Float64Array(value.length);
  let [integers, tagged, isNarrow] = [0, 0, true];
  for (let at = 0; at < value.length; at += 1) {
    const item = value[at] as JsonValue;
    const number = typeof item === "number" ? item + 0 : taggedFloat(item);
    if (!Number.isFinite(number)) return undefined;
    if (typeof item !== "number") tagged += 1;
    else if (Number.isSafeInteger(item)) integers += 1;
    isNarrow &&= Math.fround(number) === number;
    numbers[at] = number;
  }
  if (integers > (tagged > 0 ? 0 : value.length / 2)) return undefined;
  const bytes = Buffer.allocUnsafe(value.length * (isNarrow ? 4 : 8));
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  for (let at = 0; at < numbers.length; at += 1) {
    if (isNarrow) view.setFloat32(4 * at, numbers[at] as number, true);
    else view.setFloat64(8 * at, numbers[at] as number, true);
  }
  return { form: `${integers > 0 ? "n" : "f"}${isNarrow ? 32 : 64}`, bytes };
}

/** NaN unless the value is the stored form of a FLOAT without a fraction. */
function taggedFloat(value: JsonValue): number {
  if (typeof value !== "object" || value === null || Object.keys(value).length !== 1)
    return Number.NaN;
  const { $float: content } = value as { readonly $float?: unknown };
  if (content === "-0") return -0;
  return Number.isSafeInteger(content) ? (content as number) + 0 : Number.NaN;
}

/** The inverse of `packFloats`. @returns undefined if the arguments are malformed */
export function unpackFloats(form: unknown, bytes: Buffer): JsonValue[] | undefined {
  const known = FORMS.find((one) => one === form);
  const width = known?.endsWith("32") ? 4 : 8;
  if (known === undefined || bytes.length % width !== 0) return undefined;
  const tagsIntegers = known.startsWith("f");
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const items: JsonValue[] = [];
  for (let at = 0; at < bytes.length; at += width) {
    const number = width === 4 ? view.getFloat32(at, true) : view.getFloat64(at, true);
    if (!Number.isFinite(number)) return undefined;
    if (!tagsIntegers || !Number.isSafeInteger(number)) items.push(number);
    else items.push({ $float: Object.is(number, -0) ? "-0" : number });
  }
  return items;
}

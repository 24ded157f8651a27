import { cellBytes, type StatementMemory } from "../statement-memory.ts";
import type { Cell } from "../types/arrays.ts";
import type { Aggregate, SqlFunction } from "./function.ts";
import { TEXT_MAX } from "./strings.ts";

/** Smaller values are not worth counting. */
const COUNTED_BYTES_MIN = 64 * 1024;
/** Most functions split or parse their arguments, which takes this many bytes per character. */
const PARSED_BYTES = 16;
const COPIED_BYTES = 2;
const JSON_VALUE_BYTES = 64;
/** SQLite holds the operands, the result and its copy in a row; counting it takes two more copies. */
const CONCATENATED_BYTES = 6;

const lengthOf = (value: Cell): number =>
  typeof value === "string" || value instanceof Uint8Array ? value.length : 0;

/** Functions that only read or copy their arguments, apart from their `GROWTH`. */
const COPYING: ReadonlySet<string> = new Set(
  "lower upper md5 sha256 encode decode repeat replace only_one stored_jsonb property".split(" "),
);

type Growth = (...args: readonly never[]) => number;

const padded: Growth = (_text: string, length: bigint) =>
  length > TEXT_MAX ? 0 : PARSED_BYTES * Number(length);

/** The further bytes that a function needs whose result can be far larger than its arguments. */
const GROWTH: Readonly<Record<string, Growth>> = {
  lpad: padded,
  rpad: padded,
  padded,
  property: parsedJsonBytes,
  replace: (text: string, from: string, to: string) =>
    to.length <= from.length ? 0 : COPIED_BYTES * occurrences(text, from) * to.length,
  items_text: (json: string, _type: string, separator: string) =>
    separator.length <= 1 ? 0 : COPIED_BYTES * occurrences(json, ",") * separator.length,
};

/** A long string is only copied when it is parsed, so the number of values decides. */
function parsedJsonBytes(json: string): number {
  const bytesMax = (PARSED_BYTES - COPIED_BYTES) * lengthOf(json);
  if (lengthOf(json) < COUNTED_BYTES_MIN) return bytesMax;
  const values = occurrences(json, ",") + occurrences(json, "[") + occurrences(json, "{");
  return Math.min(bytesMax, COPIED_BYTES * json.length + JSON_VALUE_BYTES * values);
}

function occurrences(text: string, part: string): number {
  if (part === "") return 0;
  let count = 0;
  for (let at = text.indexOf(part); at >= 0; at = text.indexOf(part, at + part.length)) count += 1;
  return count;
}

/** Makes a function fail before it would exceed the statement's memory, and counts its result. */
export function metered<Result>(
  name: string,
  call: (...args: readonly Cell[]) => Result,
  memory: StatementMemory,
): (args: readonly Cell[]) => Result {
  const bytesPerChar = COPYING.has(name) ? COPIED_BYTES : PARSED_BYTES;
  const growth = GROWTH[name] as ((...args: readonly Cell[]) => number) | undefined;
  return (args) => {
    let peak = growth?.(...args) ?? 0;
    for (const one of args) if (typeof one === "string") peak += bytesPerChar * one.length;
    if (peak >= COUNTED_BYTES_MIN) memory.checkPeak(peak);
    const result = call(...args);
    const bytes = typeof result === "string" ? COPIED_BYTES * result.length : 0;
    if (bytes >= COUNTED_BYTES_MIN && result !== args[0]) memory.holdForRow(bytes);
    return result;
  };
}

/** The scalar functions of `compile/metering.ts`. Unlike all others, they are called with NULL too. */
export function meteringFunctions(memory: StatementMemory): Readonly<Record<string, SqlFunction>> {
  return {
    input: (value: Cell) => {
      memory.holdInput(cellBytes(value));
      return value;
    },
    concatenated: (value: Cell) => {
      const bytes = CONCATENATED_BYTES * lengthOf(value);
      if (bytes >= COUNTED_BYTES_MIN) memory.checkPeak(bytes);
      return value;
    },
    operand: (value: Cell) => {
      const bytes = CONCATENATED_BYTES * lengthOf(value);
      if (bytes >= COUNTED_BYTES_MIN) memory.holdForRow(bytes);
      return value;
    },
    window_row: () => {
      memory.release(memory.takeInput());
      return null;
    },
  };
}

/** Its state is the number of bytes that the group holds. */
export function groupMeter(memory: StatementMemory): Aggregate<number> {
  return {
    start: () => 0,
    step: (bytes, distinctValue) => {
      if (distinctValue !== null) memory.holdInput(cellBytes(distinctValue));
      return bytes + memory.takeInput();
    },
    result: (bytes) => {
      memory.release(bytes + memory.takeInput());
      return null;
    },
  };
}

import { SqlError } from "../errors.ts";
import {
  type Cell,
  DIMENSIONS_MAX,
  dimensionsOf,
  elementsOf,
  type Item,
  isList,
  isRectangular,
  mapElements,
  packItems,
  tooManyDimensions,
  unpackItems,
} from "../types/arrays.ts";
import { arrayKey, elementKey } from "../types/sort-key.ts";
import type { BaseType } from "../types/types.ts";
import type { SqlFunction } from "./function.ts";

/** PostgreSQL allows 134,217,727; this many keep a result within a statement's usual memory. */
const FILLED_ELEMENTS_MAX = 2 ** 22;

const dimensions = (json: string): readonly number[] => dimensionsOf(JSON.parse(json));

/** Equal elements have the same key; NULL has the key null. */
const keyOf = (cell: Cell, type: BaseType): string | null =>
  cell === null ? null : elementKey(cell, type);

const keysOf = (json: string, type: BaseType): readonly (string | null)[] =>
  elementsOf(unpackItems(json, type)).map((cell) => keyOf(cell, type));

function oneDimensional(json: string | null, type: BaseType, error: () => SqlError): Cell[] {
  const items = json === null ? [] : unpackItems(json, type);
  if (isList(items[0])) throw error();
  return items as Cell[];
}

const notAppendable = (): SqlError =>
  new SqlError("22000", "argument must be empty or one-dimensional array");
const notSearchable = (): SqlError =>
  new SqlError(
    "0A000",
    "searching or removing elements of multidimensional arrays is not supported",
  );

function positionsOf(json: string, wanted: Cell, type: BaseType): bigint[] {
  const key = keyOf(wanted, type);
  return oneDimensional(json, type, notSearchable).flatMap((cell, at) =>
    keyOf(cell, type) === key ? BigInt(at + 1) : [],
  );
}

function concatenated(a: readonly Item[], b: readonly Item[]): readonly Item[] {
  if (a.length === 0 || b.length === 0) return [...a, ...b];
  const deeper = dimensionsOf(a).length - dimensionsOf(b).length;
  const items = [...(deeper < 0 ? [a] : a), ...(deeper > 0 ? [b] : b)];
  if (isRectangular(items)) return items;
  throw new SqlError("2202E", "cannot concatenate incompatible arrays");
}

/** `ARRAY[a, b]` and `array_agg` of arrays. */
function stacked(arrays: readonly (string | null)[], type: BaseType): string {
  const items = arrays.map((json) => (json === null ? [] : unpackItems(json, type)));
  if (items.every((item) => item.length === 0)) return "[]";
  if (dimensionsOf(items).length > DIMENSIONS_MAX) throw tooManyDimensions();
  if (isRectangular(items)) return packItems(items);
  const message = "multidimensional arrays must have array expressions with matching dimensions";
  throw new SqlError("2202E", message);
}

function filled(cell: Cell, json: string | null): string {
  const lengths = json === null ? [null] : (JSON.parse(json) as readonly unknown[]);
  if (lengths.some(Array.isArray)) throw new SqlError("2202E", "wrong number of array subscripts");
  if (lengths.includes(null)) throw new SqlError("22004", "dimension values cannot be null");
  if (lengths.length > DIMENSIONS_MAX) throw tooManyDimensions();
  const count = (lengths as number[]).reduce((product, length) => product * length, 1);
  const chars = count * (typeof cell === "string" ? Math.ceil(cell.length / 16) : 1);
  if (chars > FILLED_ELEMENTS_MAX || lengths.some((length) => (length as number) < 0))
    throw new SqlError("54000", `array size exceeds the maximum allowed (${FILLED_ELEMENTS_MAX})`);
  if (count === 0 || lengths.length === 0) return "[]";
  const items = (lengths as number[]).reduceRight<Item>(
    (inner, length) => Array(length).fill(inner),
    cell,
  );
  return packItems(items as Item[]);
}

/** The functions of arrays. `type` is always that of the elements. */
export const ARRAY_FUNCTIONS: Readonly<Record<string, SqlFunction>> = {
  array_key: arrayKey,
  array_length: (json: string, dimension: bigint) => {
    const length = dimensions(json)[Number(dimension) - 1];
    return length === undefined ? null : BigInt(length);
  },
  array_ndims: (json: string) => BigInt(dimensions(json).length) || null,
  array_dims: (json: string) =>
    dimensions(json)
      .map((length) => `[1:${length}]`)
      .join("") || null,
  cardinality: (json: string) => BigInt(elementsOf(JSON.parse(json)).length),
  /** The elements as an array of one dimension. */
  array_elements: (json: string, type: BaseType) =>
    /^\[\s*\[/.test(json) ? packItems(elementsOf(unpackItems(json, type))) : json,
  array_element: (json: string, type: BaseType, ...subscripts: readonly bigint[]) => {
    let item: Item | undefined = unpackItems(json, type);
    for (const subscript of subscripts) item = isList(item) ? item[Number(subscript) - 1] : null;
    return isList(item) ? null : item;
  },
  /** @param list - an array of text, whose elements are arrays */
  array_stack: (list: string, type: BaseType) => stacked(JSON.parse(list), type),
  /** The inputs of `array_agg` and `ARRAY(SELECT …)`, if they are arrays. */
  array_inputs: (list: string) => {
    const arrays = JSON.parse(list) as readonly (string | null)[];
    if (arrays.includes(null)) throw new SqlError("22004", "cannot accumulate null arrays");
    if (arrays[0] === "[]") throw new SqlError("2202E", "cannot accumulate empty arrays");
    return list;
  },
  trim_array: (json: string, count: bigint, type: BaseType) => {
    const items = unpackItems(json, type);
    if (count >= 0n && count <= items.length)
      return packItems(items.slice(0, items.length - Number(count)));
    throw new SqlError("2202E", `number of elements to trim must be between 0 and ${items.length}`);
  },
  vector_items: (text: string) => `[${text.trim().split(/\s+/).filter(Boolean).join(",")}]`,
  array_contains: (outer: string, inner: string, type: BaseType) => {
    const known = new Set(keysOf(outer, type));
    return keysOf(inner, type).every((key) => key !== null && known.has(key));
  },
  arrays_overlap: (a: string, b: string, type: BaseType) => {
    const known = new Set(keysOf(a, type));
    return keysOf(b, type).some((key) => key !== null && known.has(key));
  },
};

/** The functions of arrays that are called with NULL arguments too. */
export const LENIENT_ARRAY_FUNCTIONS: Readonly<Record<string, SqlFunction>> = {
  array_append: (json: string | null, cell: Cell, type: BaseType) =>
    packItems([...oneDimensional(json, type, notAppendable), cell]),
  array_prepend: (cell: Cell, json: string | null, type: BaseType) =>
    packItems([cell, ...oneDimensional(json, type, notAppendable)]),
  array_cat: (a: string | null, b: string | null, type: BaseType) =>
    a === null || b === null
      ? (a ?? b)
      : packItems(concatenated(unpackItems(a, type), unpackItems(b, type))),
  array_remove: (json: string | null, unwanted: Cell, type: BaseType) => {
    const key = keyOf(unwanted, type);
    const items = oneDimensional(json, type, notSearchable);
    return json && packItems(items.filter((cell) => keyOf(cell, type) !== key));
  },
  array_replace: (json: string | null, from: Cell, to: Cell, type: BaseType) => {
    const key = keyOf(from, type);
    const replace = (cell: Cell): Cell => (keyOf(cell, type) === key ? to : cell);
    return json && packItems(mapElements(unpackItems(json, type), replace));
  },
  array_position: (json: string | null, wanted: Cell, start: bigint | null, type: BaseType) => {
    if (json === null) return null;
    if (start === null) throw new SqlError("22004", "initial position must not be null");
    return positionsOf(json, wanted, type).find((position) => position >= start);
  },
  array_positions: (json: string | null, wanted: Cell, type: BaseType) =>
    json && packItems(positionsOf(json, wanted, type)),
  array_fill: filled,
  /** `string_to_array`. Without a separator, each character is an element. */
  split_text: (text: string | null, separator: string | null, nullText: string | null) => {
    if (text === null || text === "") return text === null ? null : "[]";
    const parts =
      separator === null ? [...text] : separator === "" ? [text] : text.split(separator);
    return packItems(parts.map((part) => (part === nullText ? null : part)));
  },
};

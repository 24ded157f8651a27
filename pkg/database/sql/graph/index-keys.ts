import { integer, SORT_KEY_BYTES_KEPT, sortKey } from "../../../storage/values/index.ts";
import type { SqlFunction } from "../functions/function.ts";
import type { Cell } from "../types/arrays.ts";
import type { SqlType } from "../types/types.ts";

/** The column types whose comparisons agree with the order of a property index. */
export const INDEXED_TYPES: ReadonlySet<SqlType> = new Set(["int8", "float8", "text"]);

const AFTER_ALL = Buffer.alloc(SORT_KEY_BYTES_KEPT, 0xff);

const typeByte = (type: string): number => sortKey(type === "text" ? "" : 0)[0] as number;

/** All keys of the property values that a column of this type holds unconverted. */
export const typeRange = (type: SqlType): readonly [from: Buffer, to: Buffer] => [
  Buffer.of(typeByte(type)),
  Buffer.of(typeByte(type) + 1),
];

/** The keys of all other values. A `text` column shows them as text; another must be widened. */
export function otherRanges(type: SqlType): readonly (readonly [from: Buffer, to: Buffer])[] {
  const [from, to] = typeRange(type);
  return [
    [Buffer.of(0), from],
    [to, AFTER_ALL],
  ];
}

/** The prefix of the keys of a value, or of its whole type if the value is of another kind. */
function prefixOf(value: Cell, type: string): Buffer {
  if (type === "text" ? typeof value === "string" : typeof value === "number")
    return sortKey(value).subarray(0, SORT_KEY_BYTES_KEPT);
  return type !== "text" && typeof value === "bigint"
    ? sortKey(integer(value))
    : Buffer.of(typeByte(type));
}

/** The inclusive bounds of a value's index entries. */
export const INDEX_KEY_FUNCTIONS: Readonly<Record<string, SqlFunction>> = {
  index_from: (value: Cell, type: string) => prefixOf(value, type),
  index_to: (value: Cell, type: string) => Buffer.concat([prefixOf(value, type), AFTER_ALL]),
};

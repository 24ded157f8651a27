import { types } from "node:util";
import { deserialize, serialize } from "node:v8";
import { emptyContainer, fill, isObject, kindOf } from "./containers.ts";
import { OBJECTS_PER_STEP, type Steps } from "./steps.ts";

/**
 * A state is stored in V8's serialization format, or from format level 8 as an object table. V8
 * recurses into nested objects and loses null prototypes; the table does neither.
 */

/** The first byte of an object table. V8's format begins with 0xff. */
const TABLE_TAG = 0x01;

interface ObjectTable {
  /** Every container, the root first. A container within another is replaced by `[its index]`. */
  readonly rows: object[];
  /** The indexes of the rows without a prototype. */
  readonly bare: number[];
}

export function* encodeTable(root: object): Steps<Buffer> {
  const table: ObjectTable = { rows: [], bare: [] };
  const indexes = new Map([[root, 0]]);
  const toReference = (child: object): unknown => {
    if (kindOf(child) === "leaf") return child;
    if (!indexes.has(child)) indexes.set(child, indexes.size);
    return [indexes.get(child)];
  };
  for (const [value, index] of indexes) {
    const row = emptyContainer(kindOf(value));
    fill(row, value, toReference);
    table.rows.push(row);
    if (Object.getPrototypeOf(value) === null) table.bare.push(index);
    if (index % OBJECTS_PER_STEP === 0) yield;
  }
  return Buffer.concat([Buffer.of(TABLE_TAG), serialize(table)]);
}

export function decodeState(stored: Uint8Array): unknown {
  // Typed arrays in the result share the buffer's memory, and `apply` must not modify the snapshot.
  const bytes = Buffer.from(stored);
  if (bytes[0] !== TABLE_TAG) return deserialize(bytes);
  const { rows, bare } = deserialize(bytes.subarray(1)) as ObjectTable;
  const objects = rows.map((row) => emptyContainer(kindOf(row)));
  for (const index of bare) objects[index] = Object.create(null);
  const resolve = (child: object): unknown => (Array.isArray(child) ? objects[child[0]] : child);
  for (const [index, row] of rows.entries()) fill(objects[index] as object, row, resolve);
  return objects[0];
}

/**
 * Returns what `decodeState` would return for the encoded value. `v8.deserialize` takes three times
 * as long as `v8.serialize`, and cannot be interrupted.
 */
export function* copyAsDecoded(root: unknown): Steps<unknown> {
  if (!isObject(root)) return root;
  const copies = new Map<object, object>();
  const toCopy = (value: object): object => {
    let copy = copies.get(value);
    if (copy === undefined) {
      copy = emptyCopy(value);
      copies.set(value, copy);
    }
    return copy;
  };
  const result = toCopy(root);
  let count = 0;
  for (const [value, copy] of copies) {
    if (kindOf(value) !== "leaf") fill(copy, value, toCopy);
    if (++count % OBJECTS_PER_STEP === 0) yield;
  }
  return result;
}

function emptyCopy(value: object): object {
  if (Object.getPrototypeOf(value) === null) return Object.create(null);
  const kind = kindOf(value);
  if (kind !== "leaf") return emptyContainer(kind);
  return types.isDate(value) ? new Date(value.getTime()) : deserialize(serialize(value));
}

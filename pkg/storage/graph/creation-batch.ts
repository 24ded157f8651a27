/**
 * The compact form of a list of operations that only create entities, from format level 8. `values`
 * holds for each entity the position of its shape, its id, the ends of a relationship, and one value
 * for each key of the shape.
 */

import type { JsonValue } from "../../base/index.ts";
import { CommandType } from "../../replication/command.ts";
import {
  asText,
  type Envelope,
  type Fields,
  invalid,
  parseObject,
} from "../../replication/command-envelope.ts";
import { isFeatureEnabled, LEVEL_NEWEST } from "../apply/format-level.ts";
import { operationsMaxAt, STORAGE_LIMITS } from "../limits.ts";
import { mayBeFloats } from "../packed-floats.ts";
import {
  ABSENT,
  type Creation,
  type CreationRows,
  type CreationShape,
  isCreation,
  widthOf,
} from "./creations.ts";
import type { Operation } from "./graph.ts";
import { areValidCreations } from "./validate.ts";

/** A command whose result is an empty list. */
export interface CreationBatch {
  readonly type: number;
  readonly data: Uint8Array;
  /** The number of entities. */
  readonly length: number;
  /** The number of their labels and properties. */
  readonly fields: number;
  /** An upper bound of the size of the same operations as a list. Memory limits apply to it. */
  readonly listBytes: number;
}

export const CREATION_BATCH_MIN = 256;
/** Bounds `listBytes`, and with it the memory in which every replica expands and applies a batch. */
export const CREATION_LIST_BYTES_MAX = 48 * 1024 * 1024;
/** The field names and the precondition of a creation in a list. */
const OPERATION_BYTES = 72;
const NONE: readonly string[] = [];

/**
 * @param operations - validated
 * @returns undefined if they are few, are not all creations, have vectors, or may be too large
 */
export function encodeCreations(operations: readonly Operation[]): CreationBatch | undefined {
  if (operations.length < CREATION_BATCH_MIN) return undefined;
  const shapes = new ShapeTable();
  const values: JsonValue[] = [];
  for (const operation of operations) {
    if (!isCreation(operation) || "intent" in operation) return undefined;
    const { position, shape } = shapes.of(operation);
    values.push(position, operation.id);
    if (operation.op === "put_edge") values.push(operation.from, operation.to);
    for (const key of shape.keys) {
      const value = operation.properties?.[key] as JsonValue;
      if (mayBeFloats(value)) return undefined;
      values.push(value);
    }
  }
  return encodeCreationRows({ shapes: shapes.list(), values });
}

/**
 * @param rows - validated
 * @returns undefined if they may be too large
 */
export function encodeCreationRows({ shapes, values }: CreationRows): CreationBatch | undefined {
  const data = Buffer.from(JSON.stringify({ ops: { shapes, values } }));
  const shapeBytes = shapes.map((shape) => Buffer.byteLength(JSON.stringify(shape)));
  const shapeFields = shapes.map((shape) => shape.keys.length + (shape.labels?.length ?? 0));
  let listBytes = data.length;
  let length = 0;
  let fields = 0;
  for (let at = 0; at < values.length; at += widthOf(shapes[values[at] as number]!)) {
    listBytes += OPERATION_BYTES + shapeBytes[values[at] as number]!;
    length += 1;
    fields += shapeFields[values[at] as number]!;
  }
  if (data.length > STORAGE_LIMITS.commandBytesMax || listBytes > CREATION_LIST_BYTES_MAX)
    return undefined;
  return { type: CommandType.batchWrite, data, length, fields, listBytes };
}

interface NumberedShape {
  readonly shape: CreationShape;
  readonly position: number;
}

class ShapeTable {
  readonly #byText = new Map<string, NumberedShape>();
  #last: NumberedShape | undefined;

  of(creation: Creation): NumberedShape {
    const keys = Object.keys(creation.properties ?? {});
    const shape: CreationShape =
      creation.op === "put_edge"
        ? { type: creation.type, keys }
        : { labels: creation.labels ?? NONE, keys };
    if (this.#last !== undefined && isSameShape(this.#last.shape, shape)) return this.#last;
    const text = JSON.stringify(shape);
    const position = this.#byText.size;
    this.#last = this.#byText.get(text) ?? { shape, position };
    this.#byText.set(text, this.#last);
    return this.#last;
  }

  list(): readonly CreationShape[] {
    return [...this.#byText.values()].map(({ shape }) => shape);
  }
}

function isSameShape(a: CreationShape, b: CreationShape): boolean {
  return a.type === b.type && isSameList(a.keys, b.keys) && isSameList(a.labels, b.labels);
}

function isSameList(a: readonly string[] = NONE, b: readonly string[] = NONE): boolean {
  return a.length === b.length && a.every((item, at) => item === b[at]);
}

const PREFIX = Buffer.from('{"ops":{"shapes":');

/** Decodes a valid creation batch without expanding it. @returns undefined for any other command */
export function readCreationRows(
  { type, data, refusal }: Envelope,
  level: number,
): CreationRows | undefined {
  if (refusal !== undefined || type !== CommandType.batchWrite) return undefined;
  for (let at = 0; at < PREFIX.length; at += 1) if (data[at] !== PREFIX[at]) return undefined;
  if (!isFeatureEnabled("creationBatches", level)) return undefined;
  const { shapes, values } = Object(parseObject(asText(data))?.ops);
  if (!Array.isArray(shapes) || !Array.isArray(values) || !shapes.every(isShape)) return undefined;
  const rows = { shapes, values };
  return areValidCreations(rows, level) ? rows : undefined;
}

/** Whether the field `ops` of a command is in the compact form. */
export function isCreationBatch(ops: unknown): ops is Fields {
  return typeof ops === "object" && ops !== null && "shapes" in ops;
}

/**
 * @returns the operations, not yet validated
 * @throws ReplicationError `INVALID`
 */
export function expandCreations(
  { shapes, values }: Fields,
  level: number = LEVEL_NEWEST,
): Operation[] {
  const malformed = (): Error => invalid("the command's values do not match its shapes");
  if (!Array.isArray(shapes) || !Array.isArray(values) || !shapes.every(isShape)) throw malformed();
  const operations: Operation[] = [];
  const lengthMax = operationsMaxAt(level);
  let at = 0;
  while (at < values.length && operations.length <= lengthMax) {
    const shape = Number.isInteger(values[at]) ? shapes[values[at++]] : undefined;
    if (shape === undefined) throw malformed();
    const { labels = NONE, type, keys } = shape;
    const id = values[at++];
    const properties: Record<string, JsonValue> = {};
    operations.push(
      type === undefined
        ? { op: "put_node", id, labels, properties, if: ABSENT }
        : {
            op: "put_edge",
            id,
            from: values[at++],
            to: values[at++],
            type,
            properties,
            if: ABSENT,
          },
    );
    for (const key of keys) properties[key] = values[at++];
  }
  if (at > values.length) throw malformed();
  return operations;
}

function isShape(value: unknown): value is CreationShape {
  const { labels, type, keys } = Object(value);
  return (
    (labels === undefined) !== (type === undefined) &&
    Array.isArray(keys) &&
    keys.every((key) => typeof key === "string" && key !== "__proto__")
  );
}

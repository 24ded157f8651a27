/**
 * Moves the properties that are lists of floats out of a command's JSON. Each leaves a null, and an
 * item in the command's `floats`: the operation's position, the property, the form and the bytes.
 */

import { invalid, toObject } from "../../replication/command-envelope.ts";
import type { PackedCommand } from "../apply/packed-command.ts";
import { mayBeFloats, packFloats, unpackFloats } from "../packed-floats.ts";
import type { Operation, Properties } from "./graph.ts";

type Part = readonly [position: number, property: string, form: string, bytes: number];

function propertiesOf(operation: Operation): Properties | undefined {
  return operation.op === "create_schema" || !("properties" in operation)
    ? undefined
    : operation.properties;
}

/** A cheap test of whether `packOperations` may find something to pack. */
export function mayHaveFloats(operations: readonly Operation[]): boolean {
  for (const operation of operations) {
    const properties = propertiesOf(operation);
    for (const name in properties) if (mayBeFloats(properties[name])) return true;
  }
  return false;
}

/** @returns undefined if no property is a list of floats */
export function packOperations(
  operations: readonly Operation[],
): { readonly fields: object; readonly binary: Buffer } | undefined {
  const floats: Part[] = [];
  const parts: Buffer[] = [];
  const ops = operations.map((operation, position) => {
    let properties = propertiesOf(operation);
    const before = floats.length;
    for (const [name, value] of Object.entries(properties ?? {})) {
      const packed = packFloats(value);
      if (packed === undefined) continue;
      floats.push([position, name, packed.form, packed.bytes.length]);
      parts.push(packed.bytes);
      properties = { ...properties, [name]: null };
    }
    return floats.length === before ? operation : { ...operation, properties };
  });
  return floats.length === 0
    ? undefined
    : { fields: { ops, floats }, binary: Buffer.concat(parts) };
}

/**
 * @returns the operations, not yet validated
 * @throws ReplicationError `INVALID`
 */
export function unpackOperations({ json, binary }: PackedCommand): unknown {
  const { ops, floats } = toObject(json);
  const malformed = () => invalid("the command's floats do not match its operations");
  if (!Array.isArray(ops) || !Array.isArray(floats)) throw malformed();
  let start = 0;
  for (const part of floats) {
    const [position, name, form, bytes] = Array.isArray(part) ? part : [];
    const properties = Number.isSafeInteger(position) ? ops[position]?.properties : undefined;
    const isPlaced = typeof name === "string" && properties?.[name] === null;
    if (!isPlaced || !Number.isSafeInteger(bytes) || bytes < 0) throw malformed();
    properties[name] = unpackFloats(form, binary.subarray(start, start + bytes));
    if (properties[name] === undefined) throw malformed();
    start += bytes;
  }
  if (start !== binary.length) throw malformed();
  return ops;
}

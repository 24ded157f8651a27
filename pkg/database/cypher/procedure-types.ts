import { float, kindOf, type Value } from "../../storage/values/index.ts";
import { TEMPORAL_KINDS } from "../../storage/values/value.ts";
import type { ProcedureField } from "./context.ts";
import { runtimeError } from "./errors.ts";
import { canBe, type StaticType, typeOfValue } from "./types.ts";

const KINDS: Readonly<Record<string, readonly StaticType["kind"][]>> = {
  BOOLEAN: ["boolean"],
  STRING: ["string"],
  INTEGER: ["integer"],
  FLOAT: ["number"],
  NUMBER: ["number"],
  MAP: ["map", "node", "edge"],
  NODE: ["node"],
  RELATIONSHIP: ["edge"],
  PATH: ["path"],
  LIST: ["list"],
};

export const plainType = (type: string): string => type.replace("?", "").trim().toUpperCase();

export function kindsOf(type: string): readonly StaticType["kind"][] {
  return KINDS[plainType(type).replace(/[< ].*$/, "")] ?? EVERYTHING;
}

const EVERYTHING = [
  "boolean",
  "string",
  "number",
  "list",
  "map",
  "bytes",
  "node",
  "edge",
  "path",
  ...TEMPORAL_KINDS,
  "point",
] as const;

/** An INTEGER is welcome where a FLOAT is wanted. */
export function toArgument(value: Value, field: ProcedureField, at: number): Value {
  if (value === null) return null;
  if (!canBe(typeOfValue(value), kindsOf(field.type))) {
    const message = `The argument ${field.name} is a ${kindOf(value)}, but must be ${plainType(field.type)}`;
    throw runtimeError("TypeError", "InvalidArgumentType", message, at);
  }
  return plainType(field.type) === "FLOAT" && kindOf(value) === "integer"
    ? float(Number(value))
    : value;
}

/** Declares APOC's functions and procedures from their signatures, and checks their arguments. */

import {
  EdgeValue,
  type Float,
  type Integer,
  isMap,
  NodeValue,
  type PathValue,
  typeName,
  type Value,
  type ValueMap,
} from "../../../storage/values/index.ts";
import type { ProcedureField } from "../context.ts";
import type { ExecutionState } from "../executor/state.ts";
import type { FunctionDefinition } from "../functions/definition.ts";
import type { Procedure } from "../procedure.ts";
import { kindsOf } from "../procedure-types.ts";
import { canBe, type StaticType, typeOfValue } from "../types.ts";
import { badArgument, fields } from "./config.ts";

export type List = readonly Value[];
/** The rows of a procedure; null is a pause. */
export type Rows = Iterable<List | null>;

interface Types {
  ANY: Value;
  BOOLEAN: boolean;
  INTEGER: number;
  NUMBER: Integer | Float;
  STRING: string;
  MAP: ValueMap;
  NODE: NodeValue;
  RELATIONSHIP: EdgeValue;
  PATH: PathValue;
  LIST: List;
}

type Nullable<Name extends string> = Name | `${Name}?`;
type TypeText = Nullable<keyof Types | `LIST<${Nullable<keyof Types>}>`>;

/**
 * A type, with a default if the argument is optional. Unless the type ends in `?`, a null argument
 * makes a function return null, and a procedure fail.
 */
type Parameter = TypeText | readonly [type: TypeText, otherwise: Value];
export type Signature = Readonly<Record<string, Parameter>>;

type TypeOf<P> = P extends readonly [infer Text, Value]
  ? TypeOf<Text>
  : P extends `${infer Text}?`
    ? TypeOf<Text> | null
    : P extends `LIST<${infer Item}>`
      ? readonly TypeOf<Item>[]
      : Types[P & keyof Types];

type Arguments<S extends Signature> = { readonly [Name in keyof S]: TypeOf<S[Name]> };

export const NO_ENTRIES: ValueMap = new Map();

export const mapOf = (entries: Readonly<Record<string, Value>>): ValueMap =>
  new Map(Object.entries(entries));

/** Undefined for a value that is neither an entity nor a map. */
export function propertiesOf(value: Value, run: ExecutionState): ValueMap | undefined {
  if (value instanceof NodeValue || value instanceof EdgeValue)
    return run.graph.living(value).properties;
  return isMap(value) ? value : undefined;
}

const fieldsOf = (signature: Signature): ProcedureField[] =>
  Object.entries(signature).map(([name, one]) =>
    typeof one === "string" ? { name, type: one } : { name, type: one[0], default: one[1] },
  );

/** The engine has checked the type of the value, but not those of a list's items. */
function convert(value: Value, type: string, subject: string, run: ExecutionState): unknown {
  if (value === null) return null;
  if (type.startsWith("INTEGER")) return Number(value);
  if (type.startsWith("MAP")) return propertiesOf(value, run);
  if (!type.startsWith("LIST<")) return value;
  const itemType = type.slice("LIST<".length, type.lastIndexOf(">"));
  const kinds = kindsOf(itemType);
  return (value as List).map((item) => {
    if (item === null ? itemType.endsWith("?") : canBe(typeOfValue(item), kinds))
      return convert(item, itemType, subject, run);
    throw badArgument(
      `${subject} must be a ${type.replaceAll("?", "")}, but contains ${typeName(item)}`,
    );
  });
}

/** @returns the arguments by name, or the name of the first that must not be null and is */
function bind(
  owner: string,
  parameters: readonly ProcedureField[],
  values: List,
  run: ExecutionState,
): Record<string, unknown> | string {
  const bound: Record<string, unknown> = {};
  for (const [at, { name, type, default: otherwise = null }] of parameters.entries()) {
    const value = at < values.length ? (values[at] as Value) : otherwise;
    if (value === null && !type.endsWith("?")) return name;
    bound[name] = convert(value, type, `The argument ${name} of ${owner}`, run);
  }
  return bound;
}

/** @param shortName - without the prefix `apoc.` */
export function apocFunction<const S extends Signature>(
  shortName: string,
  description: string,
  signature: S,
  returns: StaticType,
  call: (values: Arguments<S>, run: ExecutionState) => Value,
): FunctionDefinition {
  const name = `apoc.${shortName}`;
  const parameters = fieldsOf(signature);
  return {
    name,
    category: "APOC",
    description,
    parameters: parameters.map((one) => ({
      name: one.name,
      optional: "default" in one,
      ...(one.type.startsWith("ANY") ? {} : { kinds: kindsOf(one.type) }),
    })),
    returns,
    takesNull: true,
    call(values, run) {
      const bound = bind(name, parameters, values, run);
      return typeof bound === "string" ? null : call(bound as Arguments<S>, run);
    },
  };
}

/** @param shortName - without the prefix `apoc.` */
export function apocProcedure<const S extends Signature>(
  shortName: string,
  description: string,
  signature: S,
  columns: Readonly<Record<string, string>>,
  call: (values: Arguments<S>, run: ExecutionState) => Rows,
): Procedure {
  const name = `apoc.${shortName}`;
  const parameters = fieldsOf(signature);
  return {
    name,
    description,
    arguments: parameters.map((one) => ({ ...one, type: one.type.replaceAll("?", "") })),
    columns: fields(columns),
    call(values, _context, _counters, run) {
      const bound = bind(name, parameters, values, run);
      if (typeof bound !== "string") return call(bound as Arguments<S>, run);
      throw badArgument(`The argument ${bound} of ${name} must not be null`);
    },
  };
}

export const writing = (procedure: Procedure): Procedure => ({ ...procedure, mode: "write" });

export const takingHandles = (procedure: Procedure): Procedure => ({
  ...procedure,
  takesHandles: true,
});

/** Marks a function whose result is random, or depends on the graph. */
export const volatile = (one: FunctionDefinition): FunctionDefinition => ({
  ...one,
  volatile: true,
});

export const withAlias = (one: FunctionDefinition, shortName: string): FunctionDefinition[] => [
  one,
  { ...one, name: `apoc.${shortName}` },
];

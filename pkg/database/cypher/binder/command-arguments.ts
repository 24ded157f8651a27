import { isMap, type Value, type ValueMap } from "../../../storage/values/index.ts";
import { CypherError } from "../errors.ts";
import { wrongType } from "../failures.ts";
import type { CommandArguments, SchemaCommand } from "../parser/ast.ts";
import type { Binder, BoundClauses } from "./binder.ts";
import type { Scope } from "./scope.ts";

/** The plan of a schema command: one row with the value of its OPTIONS, or no steps. */
export function bindOptions(b: Binder, { options }: CommandArguments, scope: Scope): BoundClauses {
  if (options === undefined) return { steps: [], columns: [], scope };
  const value = b.expression(options, scope);
  const variable = scope.declare("options", value.type);
  return {
    steps: [{ op: "projection", assignments: [{ variable, value }] }],
    columns: [{ name: variable.name, variable }],
    scope,
  };
}

/** Fills in the name and the options of an index or constraint command. */
export function withArguments(
  command: SchemaCommand,
  given: CommandArguments,
  parameters: ValueMap,
  options: Value | undefined,
): SchemaCommand {
  if (options !== undefined && !isMap(options))
    throw wrongType("Map for OPTIONS", options, given.options?.at ?? 0);
  return {
    ...command,
    ...(given.name !== undefined && { name: nameFrom(parameters, given.name) }),
    ...(options !== undefined && { options }),
  };
}

function nameFrom(parameters: ValueMap, key: string): string {
  const value = parameters.get(key);
  if (value === undefined)
    throw new CypherError("ParameterMissing", "MissingParameter", `Expected parameter(s): ${key}`);
  if (typeof value === "string" && value !== "") return value;
  throw wrongType(`a non-empty String for $${key}`, value, 0);
}

import { isMap, type Value, type ValueMap } from "../../values/index.js";
import { CypherError } from "../errors.js";
import { wrongType } from "../failures.js";
import type { SchemaCommand, Statement } from "../parser/ast.js";

/** Fills in the name and the options that an index or constraint command takes from parameters. */
export function bindCommand(
  command: SchemaCommand,
  { name, options }: NonNullable<Statement["commandParameters"]>,
  parameters: ValueMap,
): SchemaCommand {
  const parameter = (key: string, type: string, hasType: (value: Value) => boolean): Value => {
    const value = parameters.get(key);
    if (value === undefined)
      throw new CypherError(
        "ParameterMissing",
        "MissingParameter",
        `Expected parameter(s): ${key}`,
      );
    if (!hasType(value)) throw wrongType(`${type} for $${key}`, value, 0);
    return value;
  };
  const isName = (value: Value): boolean => typeof value === "string" && value !== "";
  return {
    ...command,
    ...(name !== undefined && { name: parameter(name, "a non-empty String", isName) as string }),
    ...(options !== undefined && { options: parameter(options, "Map", isMap) }),
  };
}

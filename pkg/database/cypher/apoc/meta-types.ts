import { isList, typeName, type Value } from "../../../storage/values/index.ts";
import type { FunctionDefinition } from "../functions/definition.ts";
import { BOOLEAN, MAP, STRING } from "../types.ts";
import { apocFunction, propertiesOf } from "./define.ts";

/** APOC's names of the types that Cypher names differently. */
const NAMES: Readonly<Record<string, string>> = {
  "ZONED DATETIME": "DATE_TIME",
  "LOCAL DATETIME": "LOCAL_DATE_TIME",
  "ZONED TIME": "TIME",
  "LOCAL TIME": "LOCAL_TIME",
  BYTES: "LIST",
};

export const metaType = (value: Value): string => NAMES[typeName(value)] ?? typeName(value);

/** Like `metaType`, with the type of a list's items: `LIST OF STRING`. */
function detailedMetaType(value: Value): string {
  if (value instanceof Uint8Array) return "LIST OF INTEGER";
  if (!isList(value)) return metaType(value);
  const [type, other] = new Set(value.map(metaType));
  return `LIST OF ${type === undefined || other !== undefined ? "ANY" : type}`;
}

export const TYPE_FUNCTIONS: readonly FunctionDefinition[] = [
  apocFunction(
    "meta.cypher.type",
    "The name of a value's type.",
    { value: "ANY?" },
    STRING,
    ({ value }) => detailedMetaType(value),
  ),
  apocFunction(
    "meta.cypher.isType",
    "Whether a value has the named type.",
    { value: "ANY?", type: "STRING" },
    BOOLEAN,
    ({ value, type }) => detailedMetaType(value) === type.toUpperCase(),
  ),
  apocFunction(
    "meta.cypher.types",
    "The type name of each property of a node, a relationship or a map.",
    { props: "ANY?" },
    MAP,
    ({ props }, run) =>
      new Map(
        [...(propertiesOf(props, run) ?? [])].map(([key, value]) => [key, detailedMetaType(value)]),
      ),
  ),
];

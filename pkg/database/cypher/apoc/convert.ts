/** `apoc.convert`. */

import {
  EdgeValue,
  isList,
  NodeValue,
  PathValue,
  typeName,
  type Value,
} from "../../../storage/values/index.ts";
import type { ExecutionState } from "../executor/state.ts";
import type { FunctionDefinition } from "../functions/definition.ts";
import type { Procedure } from "../procedure.ts";
import { ANY, EDGE, LIST, MAP, NODE, STRING, type StaticType } from "../types.ts";
import { distinct } from "./coll-sets.ts";
import { badArgument } from "./config.ts";
import { patched } from "./create.ts";
import { apocFunction, apocProcedure, type List, propertiesOf, writing } from "./define.ts";
import { selectPath } from "./json-path.ts";
import { readJson, writeJson } from "./json-text.ts";
import { elementsOf, sortedEntries } from "./value-text.ts";

function toList(value: Value): List {
  if (value instanceof PathValue) return elementsOf(value);
  return isList(value) ? value : value instanceof Uint8Array ? [...value] : [value];
}

const toNode = (value: Value): Value => (value instanceof NodeValue ? value : null);
const toEdge = (value: Value): Value => (value instanceof EdgeValue ? value : null);

const cast = (
  name: string,
  result: string,
  returns: StaticType,
  convert: (value: Value, run: ExecutionState) => Value,
): FunctionDefinition =>
  apocFunction(
    `convert.${name}`,
    `A value as ${result}.`,
    { value: "ANY" },
    returns,
    ({ value }, run) => convert(value, run),
  );

interface Selection {
  readonly path: string | null;
  readonly pathOptions: readonly string[] | null;
}

function fromJson(
  text: Value,
  { path, pathOptions }: Selection,
  { kind }: StaticType,
  run: ExecutionState,
): Value {
  if (text === null || text === "") return null;
  if (typeof text !== "string") throw badArgument(`JSON must be a STRING, not ${typeName(text)}`);
  const value = selectPath(readJson(text, run), path ?? "", pathOptions, run);
  if (value === null || kind === "any" || typeName(value) === kind.toUpperCase()) return value;
  throw badArgument(`Expected JSON for a ${kind.toUpperCase()}, but got ${typeName(value)}`);
}

const SELECTION = { path: ["STRING?", ""], pathOptions: ["LIST<STRING>?", null] } as const;

const parser = (name: string, returns: StaticType): FunctionDefinition =>
  apocFunction(
    name,
    "Parses JSON, and selects by a JSON path.",
    { json: "STRING", ...SELECTION },
    returns,
    (values, run) => fromJson(values.json, values, returns, run),
  );

const propertyParser = (name: string, returns: StaticType): FunctionDefinition =>
  apocFunction(
    name,
    "Parses the JSON in a property.",
    { node: "MAP", key: "STRING", ...SELECTION },
    returns,
    (values, run) => fromJson(values.node.get(values.key) ?? null, values, returns, run),
  );

export const CONVERT_FUNCTIONS: readonly FunctionDefinition[] = [
  cast("toMap", "a map, or null", MAP, (value, run) => propertiesOf(value, run) ?? null),
  cast("toList", "a list", LIST, toList),
  cast("toSet", "a list of distinct items", LIST, (value) => distinct(toList(value))),
  cast("toNode", "a node, or null", NODE, toNode),
  cast("toRelationship", "a relationship, or null", EDGE, toEdge),
  cast("toNodeList", "a list of nodes", LIST, (value) => toList(value).map(toNode)),
  cast("toRelationshipList", "a list of relationships", LIST, (value) => toList(value).map(toEdge)),
  apocFunction("convert.toJson", "A value as JSON.", { value: "ANY?" }, STRING, ({ value }, run) =>
    writeJson(value, run),
  ),
  apocFunction(
    "convert.toSortedJsonMap",
    "A map as JSON, ordered by key.",
    { value: "MAP", ignoreCase: ["BOOLEAN", true] },
    STRING,
    ({ value, ignoreCase }, run) => writeJson(new Map(sortedEntries(value, ignoreCase)), run),
  ),
  parser("convert.fromJsonMap", MAP),
  parser("convert.fromJsonList", LIST),
  parser("json.path", ANY),
  propertyParser("convert.getJsonProperty", ANY),
  propertyParser("convert.getJsonPropertyMap", MAP),
];

export const SET_JSON_PROPERTY: Procedure = writing(
  apocProcedure(
    "convert.setJsonProperty",
    "Stores a value as JSON in a property.",
    { node: "NODE", key: "STRING", value: "ANY?" },
    {},
    function* ({ node, key, value }, run) {
      for (const _ of patched("node", node, new Map([[key, writeJson(value, run)]]), run))
        yield null;
    },
  ),
);

import { APOC_FUNCTIONS } from "../apoc/functions.js";
import { AGGREGATING_FUNCTIONS } from "./aggregates.js";
import { CONVERSION_FUNCTIONS } from "./conversions.js";
import type { FunctionDefinition, FunctionSet } from "./definition.js";
import { GRAPH_FUNCTIONS } from "./graph.js";
import { LIST_FUNCTIONS } from "./lists.js";
import { LOAD_CSV_FUNCTIONS } from "./load-csv.js";
import { MATHEMATICAL_FUNCTIONS } from "./mathematics.js";
import { SPATIAL_FUNCTIONS } from "./spatial.js";
import { STRING_FUNCTIONS } from "./strings.js";
import { TEMPORAL_FUNCTIONS } from "./temporal.js";
import { VECTOR_FUNCTIONS } from "./vectors.js";

const ALL = [
  ...AGGREGATING_FUNCTIONS,
  ...APOC_FUNCTIONS,
  ...CONVERSION_FUNCTIONS,
  ...GRAPH_FUNCTIONS,
  ...LIST_FUNCTIONS,
  ...LOAD_CSV_FUNCTIONS,
  ...MATHEMATICAL_FUNCTIONS,
  ...SPATIAL_FUNCTIONS,
  ...TEMPORAL_FUNCTIONS,
  ...STRING_FUNCTIONS,
  ...VECTOR_FUNCTIONS,
];

/** The functions that every query can call. */
export const BUILT_IN_FUNCTIONS: FunctionSet = functionSet(ALL);

function functionSet(definitions: readonly FunctionDefinition[]): FunctionSet {
  const byName = new Map(definitions.map((one) => [one.name.toLowerCase(), one]));
  return {
    find: (name) => byName.get(name.toLowerCase()),
    names: definitions.map(({ name }) => name).sort(),
  };
}

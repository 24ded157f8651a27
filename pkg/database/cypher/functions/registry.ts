import { APOC_FUNCTIONS } from "../apoc/functions.ts";
import { AGGREGATING_FUNCTIONS } from "./aggregates.ts";
import { CONVERSION_FUNCTIONS } from "./conversions.ts";
import type { FunctionDefinition, FunctionSet } from "./definition.ts";
import { GRAPH_FUNCTIONS } from "./graph.ts";
import { LIST_FUNCTIONS } from "./lists.ts";
import { LOAD_CSV_FUNCTIONS } from "./load-csv.ts";
import { MATHEMATICAL_FUNCTIONS } from "./mathematics.ts";
import { SPATIAL_FUNCTIONS } from "./spatial.ts";
import { STRING_FUNCTIONS } from "./strings.ts";
import { TEMPORAL_FUNCTIONS } from "./temporal.ts";
import { VECTOR_FUNCTIONS } from "./vectors.ts";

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

/**
 * Validates the OPTIONS of an index or constraint. The `indexConfig` of a vector or full-text index
 * is stored. Neo4j's other options choose or tune a data structure and cannot change a result, so
 * they are accepted as hints and not stored.
 */

import {
  canonicalConfig,
  configProblem,
  type IndexConfig,
  isSearchIndexType,
  type SearchIndexType,
} from "../../../storage/index/index-config.ts";
import { hasEntries, type SchemaDefinition } from "../../../storage/index/schema-definition.ts";
import { Float, isList, isMap, type Value } from "../../../storage/values/index.ts";
import { isNumeric } from "../../../storage/values/numbers.ts";
import { CypherError } from "../../cypher/errors.ts";

/** By index type, with the current provider first. Neo4j 4's BTREE indexes are range indexes. */
export const INDEX_PROVIDERS = {
  range: ["range-1.0", "native-btree-1.0", "lucene+native-3.0"],
  text: ["text-2.0", "text-1.0"],
  point: ["point-1.0"],
  lookup: ["token-lookup-1.0"],
  vector: ["vector-2.0", "vector-1.0"],
  fulltext: ["fulltext-1.0"],
} as const;

type IndexType = keyof typeof INDEX_PROVIDERS;

const SPATIAL_BOUND = /^spatial\.(cartesian|wgs-84)(-3d)?\.(min|max)$/i;

/** @throws CypherError naming the option that is unknown or has an invalid value */
export function checkOptions(options: Value | undefined, definition: SchemaDefinition): void {
  if (options === undefined || !isMap(options)) return;
  const type = definition.indexType ?? "range";
  for (const [name, value] of options) {
    if (definition.type !== "index" && !hasEntries(definition))
      throw invalid(`Unknown option ${name}: this constraint has no index; remove OPTIONS`);
    if (name.toLowerCase() === "indexprovider") checkProvider(value, type);
    else if (name.toLowerCase() === "indexconfig") checkConfig(value, type);
    else throw invalid(`Unknown option ${name}: the options are indexProvider and indexConfig`);
  }
}

/**
 * The settings of a vector or full-text index, with their defaults. An integral FLOAT counts as an
 * INTEGER, because the JavaScript driver sends every number as a FLOAT.
 */
export function indexConfigOf(options: Value | undefined, type: SearchIndexType): IndexConfig {
  const all = options !== undefined && isMap(options) ? [...options] : [];
  const [, given = new Map()] = all.find(([name]) => name.toLowerCase() === "indexconfig") ?? [];
  if (!isMap(given)) throw invalid("The option indexConfig must be a map");
  const config = Object.fromEntries(
    [...given].map(([name, value]) => [
      name.toLowerCase(),
      value instanceof Float ? value.value : value,
    ]),
  );
  const problem = configProblem(type, config);
  if (problem !== undefined) throw invalid(`The indexConfig ${problem}`);
  return canonicalConfig(type, config as IndexConfig);
}

function checkProvider(provider: Value, type: IndexType): void {
  const known: readonly string[] = INDEX_PROVIDERS[type];
  if (typeof provider === "string" && known.includes(provider.toLowerCase())) return;
  throw invalid(`The indexProvider of a ${type} index must be one of ${known.join(", ")}`);
}

function checkConfig(config: Value, type: IndexType): void {
  if (!isMap(config)) throw invalid("The option indexConfig must be a map");
  if (isSearchIndexType(type)) return;
  const isSpatial = type === "point" || type === "range";
  for (const [name, value] of config) {
    if (!isSpatial || !SPATIAL_BOUND.test(name)) {
      const known = isSpatial ? "only bounds such as spatial.cartesian.min" : "no settings";
      throw invalid(`Unknown indexConfig setting ${name}: a ${type} index has ${known}`);
    }
    if (!isList(value) || !value.every(isNumeric))
      throw invalid(`The indexConfig setting ${name} must be a list of numbers`);
  }
}

function invalid(message: string): CypherError {
  return new CypherError("ArgumentError", "InvalidArgumentValue", message, { phase: "runtime" });
}

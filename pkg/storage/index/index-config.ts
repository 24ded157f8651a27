/** The settings of vector and full-text indexes, under the names of Neo4j's `indexConfig`. */

import type { Similarity } from "../values/index.ts";

export const SEARCH_INDEX_TYPES = ["vector", "fulltext"] as const;
export const ANALYZER_NAMES = ["standard-no-stop-words", "english", "cjk"] as const;
export const VECTOR_DIMENSIONS_MAX = 4_096;

export type SearchIndexType = (typeof SEARCH_INDEX_TYPES)[number];
export type AnalyzerName = (typeof ANALYZER_NAMES)[number];
export type IndexConfig = Readonly<Record<string, string | number | boolean>>;

interface Setting {
  readonly default?: string | number | boolean;
  readonly expected: string;
  /** @returns the stored form; undefined if the value is invalid */
  canonical(value: unknown): string | number | boolean | undefined;
}

const integerUpTo = (max: number): Setting => ({
  expected: `an integer from 1 to ${max}`,
  canonical: (value) =>
    typeof value === "number" && Number.isInteger(value) && value >= 1 && value <= max
      ? value
      : undefined,
});

/** The first name is the default. Case is ignored. */
const oneOf = (names: readonly string[]): Setting => ({
  default: names[0] as string,
  expected: `one of ${names.join(", ")}`,
  canonical: (value) =>
    names.find((name) => typeof value === "string" && name.toLowerCase() === value.toLowerCase()),
});

const flag = (byDefault: boolean): Setting => ({
  default: byDefault,
  expected: "true or false",
  canonical: (value) => (typeof value === "boolean" ? value : undefined),
});

/**
 * In the order of their names. This table is a format. Searches are exact and see every committed
 * write, so the settings for HNSW, quantization and eventual consistency are only listed.
 */
const SETTINGS: Readonly<Record<SearchIndexType, ReadonlyMap<string, Setting>>> = {
  vector: new Map([
    ["vector.dimensions", integerUpTo(VECTOR_DIMENSIONS_MAX)],
    ["vector.hnsw.ef_construction", { ...integerUpTo(3_200), default: 100 }],
    ["vector.hnsw.m", { ...integerUpTo(512), default: 16 }],
    ["vector.quantization.enabled", flag(true)],
    ["vector.similarity_function", oneOf(["COSINE", "EUCLIDEAN"])],
  ]),
  fulltext: new Map([
    ["fulltext.analyzer", oneOf(ANALYZER_NAMES)],
    ["fulltext.eventually_consistent", flag(false)],
  ]),
};

export function isSearchIndexType(type: unknown): type is SearchIndexType {
  return SEARCH_INDEX_TYPES.some((known) => known === type);
}

/** Validates an untrusted `indexConfig`. The result continues a sentence that names the field. */
export function configProblem(type: SearchIndexType, config: unknown): string | undefined {
  if (typeof config !== "object" || config === null || Array.isArray(config))
    return "must be a map";
  const settings = SETTINGS[type];
  for (const [name, value] of Object.entries(config)) {
    const setting = settings.get(name);
    if (setting === undefined)
      return `has the unknown setting ${name.slice(0, 64)}; a ${type} index has ${[...settings.keys()].join(", ")}`;
    if (setting.canonical(value) === undefined)
      return `setting ${name} must be ${setting.expected}`;
  }
  return undefined;
}

/** A valid configuration with its defaults, in its stored form. */
export function canonicalConfig(type: SearchIndexType, config: IndexConfig = {}): IndexConfig {
  const entries = [...SETTINGS[type]].flatMap(([name, setting]) => {
    const value = setting.canonical(config[name]) ?? setting.default;
    return value === undefined ? [] : [[name, value]];
  });
  return Object.fromEntries(entries);
}

type Configured = { readonly indexConfig?: IndexConfig };

export function analyzerOf({ indexConfig }: Configured): AnalyzerName {
  return (indexConfig?.["fulltext.analyzer"] as AnalyzerName | undefined) ?? ANALYZER_NAMES[0];
}

export function similarityOf({ indexConfig }: Configured): Similarity {
  return indexConfig?.["vector.similarity_function"] === "EUCLIDEAN" ? "euclidean" : "cosine";
}

/** Undefined if the index accepts vectors of any length. */
export function dimensionsOf({ indexConfig }: Configured): number | undefined {
  return indexConfig?.["vector.dimensions"] as number | undefined;
}

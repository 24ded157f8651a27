import {
  canonicalConfig,
  configProblem,
  type IndexConfig,
  isSearchIndexType,
  SEARCH_INDEX_TYPES,
} from "./index-config.ts";
import { canonicalPropertyType, PROPERTY_TYPES_TEXT } from "./property-types.ts";

export const DEFINITION_TYPES = ["index", "unique", "exists", "key", "property_type"] as const;
const LEVEL_5_INDEX_TYPES = ["text", "point", "lookup"] as const;
export const INDEX_TYPES = [...LEVEL_5_INDEX_TYPES, ...SEARCH_INDEX_TYPES] as const;

/** The most labels, and the most properties, of a full-text index. */
export const FULLTEXT_NAMES_MAX = 64;

/** A named index or constraint. */
export interface SchemaDefinition {
  readonly name: string;
  /**
   * `unique`: no two entities have the same values. `exists`: every entity has the properties.
   * `key`: both. `property_type`: the property is absent or has the type `propertyType`.
   */
  readonly type: (typeof DEFINITION_TYPES)[number];
  /** The label of the nodes or the type of the relationships. Empty for a lookup index. */
  readonly label: string;
  /** Empty for a lookup index. */
  readonly properties: readonly string[];
  /** Absent for nodes. */
  readonly entity?: "relationship";
  /** Absent for a range index and for a constraint. */
  readonly indexType?: (typeof INDEX_TYPES)[number];
  /** A union such as `INTEGER | LIST<STRING NOT NULL>`. */
  readonly propertyType?: string;
  /** The labels or types that a full-text index covers besides `label`. Absent if there are none. */
  readonly otherLabels?: readonly string[];
  /** The settings of a vector or full-text index. */
  readonly indexConfig?: IndexConfig;
}

/** The fields of a definition that need format level 5. */
export const EXTENDED_FIELDS: readonly string[] = ["entity", "indexType", "propertyType"];

/** The fields of a definition that need format level 6. */
export const SEARCH_FIELDS: readonly string[] = ["otherLabels", "indexConfig"];

type Fields = { readonly [field in keyof SchemaDefinition]?: unknown };

/** Whether the definition needs format level 5. */
export function isExtended({ type, entity, indexType, propertyType }: Fields): boolean {
  return (
    type === "property_type" ||
    entity !== undefined ||
    indexType !== undefined ||
    propertyType !== undefined
  );
}

/**
 * Whether the definition has equality and range entries. False for existence and type constraints,
 * for lookup indexes, which name a plain scan, and for vector and full-text indexes.
 */
export function hasEntries({ type, indexType }: SchemaDefinition): boolean {
  if (indexType === "lookup" || isSearchIndexType(indexType)) return false;
  return type !== "exists" && type !== "property_type";
}

/** All labels or relationship types that the definition covers. */
export function labelsOf({ label, otherLabels = [] }: SchemaDefinition): readonly string[] {
  return [label, ...otherLabels];
}

export function entityOf({ entity }: Pick<SchemaDefinition, "entity">): "node" | "relationship" {
  return entity ?? "node";
}

/** Copies the fields of a definition, and no others, in their canonical order and form. */
export function toDefinition(source: SchemaDefinition): SchemaDefinition {
  const { name, type, label, properties, entity, indexType, propertyType } = source;
  const { otherLabels = [], indexConfig } = source;
  return {
    name,
    type,
    label,
    properties,
    ...(entity && { entity }),
    ...(indexType && { indexType }),
    ...(propertyType && { propertyType: canonicalPropertyType(propertyType) ?? propertyType }),
    ...(indexType === "fulltext" && otherLabels.length > 0 && { otherLabels }),
    ...(isSearchIndexType(indexType) && { indexConfig: canonicalConfig(indexType, indexConfig) }),
  };
}

type Problem = readonly [field: string, problem: string];

/**
 * Validates the fields of format levels 5 and 6 in an untrusted definition.
 * @param hasSearchIndexes - whether the format level permits vector and full-text indexes
 */
export function extensionProblem(fields: Fields, hasSearchIndexes: boolean): Problem | undefined {
  if (!hasSearchIndexes) return level5Problem(fields, LEVEL_5_INDEX_TYPES);
  return level5Problem(fields, INDEX_TYPES) ?? searchProblem(fields);
}

function searchProblem(fields: Fields): Problem | undefined {
  const { indexType, label, otherLabels, properties, indexConfig } = fields;
  if (otherLabels !== undefined) {
    if (indexType !== "fulltext") return ["otherLabels", "needs the index type fulltext"];
    if (!Array.isArray(otherLabels) || !isNameSet([label, ...otherLabels]))
      return ["otherLabels", `must be a list of up to ${FULLTEXT_NAMES_MAX - 1} further names`];
  }
  if (!isSearchIndexType(indexType)) {
    if (indexConfig === undefined) return undefined;
    return ["indexConfig", "needs the index type vector or fulltext"];
  }
  if (indexType === "vector" && !(Array.isArray(properties) && properties.length === 1))
    return ["properties", "must be one name for a vector index"];
  if (!Array.isArray(properties) || !isNameSet(properties))
    return ["properties", `must be a list of 1 to ${FULLTEXT_NAMES_MAX} distinct names`];
  const problem = indexConfig === undefined ? undefined : configProblem(indexType, indexConfig);
  return problem === undefined ? undefined : ["indexConfig", problem];
}

function isNameSet(names: readonly unknown[]): boolean {
  return (
    names.length > 0 &&
    names.length <= FULLTEXT_NAMES_MAX &&
    new Set(names).size === names.length &&
    names.every((name) => typeof name === "string" && name !== "")
  );
}

function level5Problem(fields: Fields, indexTypes: readonly string[]): Problem | undefined {
  const { type, label, properties, entity, indexType, propertyType } = fields;
  const count = Array.isArray(properties) ? properties.length : undefined;
  if (entity !== undefined && entity !== "relationship")
    return ["entity", "must be relationship, or absent for nodes"];
  if (indexType !== undefined && type !== "index") return ["indexType", "needs the type index"];
  if (indexType !== undefined && !indexTypes.some((known) => known === indexType))
    return ["indexType", `must be one of ${indexTypes.join(", ")}, or absent for a range index`];
  if (indexType === "lookup" && label !== "") return ["label", "must be empty for a lookup index"];
  if (indexType === "lookup" && count !== 0)
    return ["properties", "must be an empty list for a lookup index"];
  if (type !== "property_type")
    return propertyType === undefined
      ? undefined
      : ["propertyType", "needs the type property_type"];
  if (typeof propertyType !== "string" || canonicalPropertyType(propertyType) === undefined)
    return ["propertyType", `must be ${PROPERTY_TYPES_TEXT}`];
  return count === 1 ? undefined : ["properties", "must be one name for the type property_type"];
}

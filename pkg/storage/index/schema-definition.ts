import { canonicalPropertyType, PROPERTY_TYPES_TEXT } from "./property-types.js";

export const DEFINITION_TYPES = ["index", "unique", "exists", "key", "property_type"] as const;
export const INDEX_TYPES = ["text", "point", "lookup"] as const;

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
}

/** The fields of a definition that need format level 5. */
export const EXTENDED_FIELDS: readonly string[] = ["entity", "indexType", "propertyType"];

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

/** False for existence and type constraints, and for lookup indexes, which name a plain scan. */
export function hasEntries({ type, indexType }: SchemaDefinition): boolean {
  return type !== "exists" && type !== "property_type" && indexType !== "lookup";
}

export function entityOf({ entity }: Pick<SchemaDefinition, "entity">): "node" | "relationship" {
  return entity ?? "node";
}

/** Copies the fields of a definition, and no others, in their canonical order and form. */
export function toDefinition(source: SchemaDefinition): SchemaDefinition {
  const { name, type, label, properties, entity, indexType, propertyType } = source;
  return {
    name,
    type,
    label,
    properties,
    ...(entity && { entity }),
    ...(indexType && { indexType }),
    ...(propertyType && { propertyType: canonicalPropertyType(propertyType) ?? propertyType }),
  };
}

/** Validates the fields of format level 5 in an untrusted definition. */
export function extensionProblem(
  fields: Fields,
): readonly [field: string, problem: string] | undefined {
  const { type, label, properties, entity, indexType, propertyType } = fields;
  const count = Array.isArray(properties) ? properties.length : undefined;
  if (entity !== undefined && entity !== "relationship")
    return ["entity", "must be relationship, or absent for nodes"];
  if (indexType !== undefined && type !== "index") return ["indexType", "needs the type index"];
  if (indexType !== undefined && !INDEX_TYPES.some((known) => known === indexType))
    return ["indexType", `must be one of ${INDEX_TYPES.join(", ")}, or absent for a range index`];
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

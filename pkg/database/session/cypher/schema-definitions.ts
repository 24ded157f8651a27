/** Translates a parsed CREATE INDEX or CREATE CONSTRAINT into the definition that it asks for. */

import { isSearchIndexType } from "../../../storage/index/index-config.ts";
import {
  canonicalPropertyType,
  PROPERTY_TYPES_TEXT,
} from "../../../storage/index/property-types.ts";
import {
  FULLTEXT_NAMES_MAX,
  type SchemaDefinition,
} from "../../../storage/index/schema-definition.ts";
import { storedName } from "../../../storage/values/index.ts";
import { CypherError, type SchemaCommand, type TypeName } from "../../cypher/index.ts";
import { indexConfigOf } from "./schema-options.ts";

export type CreateIndex = Extract<SchemaCommand, { readonly kind: "create-index" }>;
export type CreateConstraint = Extract<SchemaCommand, { readonly kind: "create-constraint" }>;

const INDEX_TYPES = {
  RANGE: undefined,
  TEXT: "text",
  POINT: "point",
  LOOKUP: "lookup",
  VECTOR: "vector",
  FULLTEXT: "fulltext",
} as const;

const CONSTRAINT_TYPES = {
  UNIQUENESS: "unique",
  EXISTENCE: "exists",
  NODE_KEY: "key",
  RELATIONSHIP_KEY: "key",
  PROPERTY_TYPE: "property_type",
} as const;

const TYPE_SYNONYMS: ReadonlyMap<string, string> = new Map([
  ["BOOL", "BOOLEAN"],
  ["VARCHAR", "STRING"],
  ["INT", "INTEGER"],
  ["INT64", "INTEGER"],
  ["INTEGER64", "INTEGER"],
  ["SIGNED INTEGER", "INTEGER"],
  ["FLOAT64", "FLOAT"],
  ["LOCALTIME", "LOCAL TIME"],
  ["TIME", "ZONED TIME"],
  ["LOCALDATETIME", "LOCAL DATETIME"],
  ["LOCAL TIMESTAMP", "LOCAL DATETIME"],
  ["DATETIME", "ZONED DATETIME"],
  ["ZONED TIMESTAMP", "ZONED DATETIME"],
  ["ARRAY", "LIST"],
  ["ANY VALUE", "ANY"],
]);

/** The name is derived from the definition if the statement gives none. */
export function indexDefinition(command: CreateIndex): SchemaDefinition {
  const { type, entity, labels, properties, options } = command;
  if (type === "FULLTEXT") {
    checkDistinct(labels, entity === "node" ? "label" : "relationship type");
    checkDistinct(properties, "property");
  }
  const indexType = INDEX_TYPES[type];
  return {
    name: command.name ?? derivedName(command, [indexType, "index", ...labels, ...properties]),
    type: "index",
    label: labels[0] ?? "",
    properties: properties.map(storedName),
    ...(entity === "relationship" && { entity }),
    ...(indexType && { indexType }),
    ...(labels.length > 1 && { otherLabels: labels.slice(1) }),
    ...(isSearchIndexType(indexType) && { indexConfig: indexConfigOf(options, indexType) }),
  };
}

function checkDistinct(names: readonly string[], what: string): void {
  const repeated = names.find((name, at) => names.indexOf(name) !== at);
  if (repeated === undefined && names.length <= FULLTEXT_NAMES_MAX) return;
  const message =
    repeated === undefined
      ? `A FULLTEXT index can have up to ${FULLTEXT_NAMES_MAX} ${what} names, and this one has ${names.length}`
      : `The FULLTEXT index names the ${what} \`${repeated}\` twice`;
  throw new CypherError("ArgumentError", "InvalidArgumentValue", message, { phase: "runtime" });
}

export function constraintDefinition(command: CreateConstraint): SchemaDefinition {
  const { entity, label, properties, propertyType } = command;
  const type = CONSTRAINT_TYPES[command.type];
  return {
    name: command.name ?? derivedName(command, ["constraint", label, ...properties, type]),
    type,
    label,
    properties: properties.map(storedName),
    ...(entity === "relationship" && { entity }),
    ...(propertyType && { propertyType: requiredType(propertyType) }),
  };
}

function derivedName(
  { entity }: CreateIndex | CreateConstraint,
  parts: readonly (string | undefined)[],
): string {
  const name = parts.filter((part) => part !== undefined).join("_");
  return entity === "node" ? name : `rel_${name}`;
}

function requiredType(type: TypeName): string {
  const text = typeText(type);
  const canonical = canonicalPropertyType(text);
  if (canonical !== undefined) return canonical;
  const message = `A property type constraint cannot require ${text}. The type must be ${PROPERTY_TYPES_TEXT}. To require the property, add a constraint with IS NOT NULL`;
  throw new CypherError("SyntaxError", "InvalidArgumentType", message, { phase: "runtime" });
}

function typeText({ name, item, notNull, alternatives }: TypeName): string {
  if (alternatives !== undefined) return alternatives.map(typeText).join(" | ");
  const base = TYPE_SYNONYMS.get(name) ?? name;
  const suffix = notNull ? " NOT NULL" : "";
  if (item === undefined) return base + suffix;
  return base === "ANY" && !notNull ? typeText(item) : `${base}<${typeText(item)}>${suffix}`;
}

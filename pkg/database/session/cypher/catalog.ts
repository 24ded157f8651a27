import type { QuerySource } from "../../../storage/graph-source.ts";
import {
  entityOf,
  hasEntries,
  labelsOf,
  type SchemaDefinition,
} from "../../../storage/index/schema-definition.ts";
import { plainName, type Value, type ValueMap } from "../../../storage/values/index.ts";
import type { Catalog, CatalogRow } from "../../cypher/index.ts";
import { INDEX_PROVIDERS } from "./schema-options.ts";
import { hasSameSchema, isIneffective, type SchemaRule, schemaRules } from "./schema-rules.ts";

const CONSTRAINT_TYPES = {
  unique: "UNIQUENESS",
  exists: "PROPERTY_EXISTENCE",
  key: "KEY",
  property_type: "PROPERTY_TYPE",
} as const;

type ConstraintType = keyof typeof CONSTRAINT_TYPES;

/** What SHOW INDEXES and its relatives list. */
export function catalogOf(source: QuerySource): Catalog {
  return {
    indexes: () => {
      const rules = schemaRules(source).filter((rule) => rule.type === "index" || hasEntries(rule));
      const filling = source.filling();
      const isShown = (rule: SchemaRule) =>
        rule.isNamed || !rules.some((other) => other.isNamed && hasSameSchema(rule, other));
      return rules.filter(isShown).map((rule, at) => {
        const part = filling.find(({ name, label, property }) =>
          rule.isNamed
            ? name === rule.name
            : label === rule.label && property === rule.properties[0],
        );
        const row = indexRow(shown(rule), rule.type === "index" ? null : rule.name, part?.percent);
        return { id: at + 1, ...row, ...(isIneffective(rule) ? FAILED : {}) };
      });
    },
    constraints: () =>
      source
        .definitions()
        .flatMap((one, at) =>
          one.type === "index" ? [] : [constraintRow(shown(one), one.type, at + 1)],
        ),
  };
}

/** The Cypher statement that creates an index or constraint. */
export function createStatementOf(definition: SchemaDefinition): string {
  const { type } = definition;
  const row =
    type === "index"
      ? indexRow(shown(definition), null)
      : constraintRow(shown(definition), type, 0);
  return row.createStatement as string;
}

const shown = (definition: SchemaDefinition): SchemaDefinition => ({
  ...definition,
  properties: definition.properties.map(plainName),
});

const FAILED = {
  state: "FAILED",
  failureMessage:
    "An earlier version created it on a property whose name begins with $, and it has no effect. Remove any duplicates and run its CREATE statement again",
};

/** @param percent - the progress of the backfill; undefined if it is complete */
function indexRow(
  index: SchemaDefinition,
  owningConstraint: string | null,
  percent?: number,
): CatalogRow {
  const { name, indexType = "range" } = index;
  const isLookup = indexType === "lookup";
  const type = indexType.toUpperCase();
  const each = index.entity === undefined ? "EACH labels(n)" : "EACH type(r)";
  const target = `${pattern(index)} ON ${isLookup ? each : fields(index)}${optionsText(index)}`;
  return {
    name,
    state: percent === undefined ? "ONLINE" : "POPULATING",
    populationPercent: percent ?? 100,
    type,
    entityType: entityType(index),
    labelsOrTypes: isLookup ? null : labelsOf(index),
    properties: isLookup ? null : index.properties,
    indexProvider: INDEX_PROVIDERS[indexType][0],
    owningConstraint,
    options: optionsOf(index),
    failureMessage: "",
    createStatement:
      owningConstraint === null ? `CREATE ${type} INDEX ${quoted(name)} FOR ${target}` : null,
  };
}

function constraintRow(constraint: SchemaDefinition, type: ConstraintType, id: number): CatalogRow {
  const { name, label, properties, propertyType = null } = constraint;
  const entity = entityType(constraint);
  const hasIndex = hasEntries(constraint);
  const requirement = {
    unique: "UNIQUE",
    exists: "NOT NULL",
    key: `${entity} KEY`,
    property_type: `:: ${propertyType}`,
  }[type];
  const rule = `${pattern(constraint)} REQUIRE ${fields(constraint)} IS ${requirement}`;
  const prefix = type === "unique" && entity === "NODE" ? "" : `${entity}_`;
  return {
    id,
    name,
    type: prefix + CONSTRAINT_TYPES[type],
    entityType: entity,
    labelsOrTypes: [label],
    properties,
    ownedIndex: hasIndex ? name : null,
    propertyType,
    options: hasIndex ? optionsOf(constraint) : null,
    createStatement: `CREATE CONSTRAINT ${quoted(name)} FOR ${rule}`,
  };
}

function optionsOf({ indexType, indexConfig = {} }: SchemaDefinition): ValueMap {
  return new Map<string, Value>([
    ["indexProvider", INDEX_PROVIDERS[indexType ?? "range"][0]],
    ["indexConfig", new Map(Object.entries(indexConfig))],
  ]);
}

function optionsText({ indexConfig }: SchemaDefinition): string {
  if (indexConfig === undefined) return "";
  const settings = Object.entries(indexConfig).map(
    ([name, value]) => `${quoted(name)}: ${typeof value === "string" ? `'${value}'` : value}`,
  );
  return ` OPTIONS {indexConfig: {${settings.join(", ")}}}`;
}

const entityType = (definition: SchemaDefinition): string => entityOf(definition).toUpperCase();
const quoted = (name: string): string => `\`${name.replaceAll("`", "``")}\``;

function pattern(definition: SchemaDefinition): string {
  const { entity, label } = definition;
  const filter = label === "" ? "" : `:${labelsOf(definition).map(quoted).join("|")}`;
  return entity === undefined ? `(n${filter})` : `()-[r${filter}]-()`;
}

function fields({ entity, indexType, properties }: SchemaDefinition): string {
  const variable = entity === undefined ? "n" : "r";
  const list = properties.map((name) => `${variable}.${quoted(name)}`).join(", ");
  return indexType === "fulltext" ? `EACH [${list}]` : `(${list})`;
}

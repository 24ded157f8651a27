import type { Catalog, CatalogRow } from "../cypher/index.js";
import type { GraphSource } from "../storage/graph-source.js";
import { plainName, type Value, type ValueMap } from "../values/index.js";
import { hasSameSchema, isIneffective, type SchemaRule, schemaRules } from "./schema-rules.js";

const CONSTRAINT_TYPES = {
  unique: "UNIQUENESS",
  exists: "NODE_PROPERTY_EXISTENCE",
  key: "NODE_KEY",
} as const;

const CONSTRAINT_TEXTS = {
  unique: "IS UNIQUE",
  exists: "IS NOT NULL",
  key: "IS NODE KEY",
} as const;

const PROVIDER = "range-1.0";
const OPTIONS: ValueMap = new Map<string, Value>([
  ["indexProvider", PROVIDER],
  ["indexConfig", new Map()],
]);

/** What SHOW INDEXES and its relatives list. */
export function catalogOf(source: GraphSource): Catalog {
  return {
    indexes: () => {
      const rules = schemaRules(source).filter(({ type }) => type !== "exists");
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
    databases: () => [
      {
        name: "neo4j",
        type: "standard",
        access: "read-write",
        currentStatus: "online",
        default: true,
        home: true,
      },
    ],
  };
}

interface Named {
  readonly name: string;
  readonly label: string;
  readonly properties: readonly string[];
}

const shown = ({ name, label, properties }: Named): Named => ({
  name,
  label,
  properties: properties.map(plainName),
});

const FAILED = {
  state: "FAILED",
  failureMessage:
    "An earlier version created it on a property whose name begins with $, and it has no effect. Remove any duplicates and run its CREATE statement again",
};

/** @param percent - of its nodes that it has; missing: all */
function indexRow(index: Named, owningConstraint: string | null, percent?: number): CatalogRow {
  return {
    name: index.name,
    state: percent === undefined ? "ONLINE" : "POPULATING",
    populationPercent: percent ?? 100,
    type: "RANGE",
    entityType: "NODE",
    labelsOrTypes: [index.label],
    properties: index.properties,
    indexProvider: PROVIDER,
    owningConstraint,
    options: OPTIONS,
    failureMessage: "",
    createStatement:
      owningConstraint === null
        ? `CREATE RANGE INDEX ${quoted(index.name)} FOR ${node(index)} ON (${fields(index)})`
        : null,
  };
}

function constraintRow(
  constraint: Named,
  type: keyof typeof CONSTRAINT_TYPES,
  id: number,
): CatalogRow {
  const { name, label, properties } = constraint;
  const hasIndex = type !== "exists";
  const rule = `(${fields(constraint)}) ${CONSTRAINT_TEXTS[type]}`;
  return {
    id,
    name,
    type: CONSTRAINT_TYPES[type],
    entityType: "NODE",
    labelsOrTypes: [label],
    properties,
    ownedIndex: hasIndex ? name : null,
    propertyType: null,
    options: hasIndex ? OPTIONS : null,
    createStatement: `CREATE CONSTRAINT ${quoted(name)} FOR ${node(constraint)} REQUIRE ${rule}`,
  };
}

const quoted = (name: string) => `\`${name.replaceAll("`", "``")}\``;
const node = ({ label }: Named) => `(n:${quoted(label)})`;
const fields = ({ properties }: Named) => properties.map((one) => `n.${quoted(one)}`).join(", ");

import type { QuerySource } from "../../../storage/graph-source.ts";
import {
  labelsOf,
  type SchemaDefinition,
  toDefinition,
} from "../../../storage/index/schema-definition.ts";
import type { Operation } from "../../../storage/index.ts";
import { isUnescaped, plainName, storedName } from "../../../storage/values/index.ts";

/** An index or constraint. Its `properties` are stored names. */
export interface SchemaRule extends SchemaDefinition {
  /** False for an index that the log identifies by label and property; its name is derived. */
  readonly isNamed: boolean;
}

/** The name of an index that was created without one. */
export const indexName = (label: string, property: string): string =>
  `index_${label}_${plainName(property)}`;

export function schemaRules(source: QuerySource): readonly SchemaRule[] {
  return [
    ...source.unnamedIndexes().map(({ label, property }) => unnamedIndex(label, property)),
    ...source.definitions().map((definition) => ({ ...definition, isNamed: true })),
  ];
}

export function unnamedIndex(label: string, property: string): SchemaRule {
  const name = indexName(label, property);
  return { name, type: "index", label, properties: [property], isNamed: false };
}

/** The rules as they will be after the operations of an open transaction. */
export function withPending(
  rules: readonly SchemaRule[],
  pending: readonly Operation[],
): readonly SchemaRule[] {
  let all = [...rules];
  for (const one of pending) {
    if (one.op === "create_index") all.push(unnamedIndex(one.label, one.property));
    else if (one.op === "create_schema") all.push({ ...one, isNamed: true });
    else if (one.op === "drop_schema") {
      all = all.filter((rule) => !rule.isNamed || rule.name !== one.name);
    } else if (one.op === "drop_index") {
      const dropped = unnamedIndex(one.label, one.property);
      all = all.filter((rule) => rule.isNamed || !hasSameSchema(rule, dropped));
    }
  }
  return all;
}

/** Whether two definitions cover the same entities and properties, with the same index type. */
export function hasSameSchema(one: SchemaDefinition, other: SchemaDefinition): boolean {
  const keyOf = (definition: SchemaDefinition): string => {
    const { entity, indexType } = definition;
    const properties = definition.properties.map(plainName);
    if (indexType === "fulltext") properties.sort();
    return JSON.stringify([entity, indexType, labelsOf(definition).toSorted(), properties]);
  };
  return keyOf(one) === keyOf(other);
}

/**
 * Earlier versions stored a property name such as `$id` in a rule without the escape that it has
 * in the data. Such a rule matches no property.
 */
export function isIneffective({ properties }: SchemaDefinition): boolean {
  return properties.some(isUnescaped);
}

/** Replaces an ineffective rule by the one that was meant. */
export function rebuildOperations(rule: SchemaRule): readonly Operation[] {
  const properties = rule.properties.map((name) => storedName(plainName(name)));
  return [dropOperation(rule), createOperation({ ...rule, properties })];
}

export function createOperation(rule: SchemaRule): Operation {
  const { isNamed, label, properties } = rule;
  return isNamed
    ? { op: "create_schema", ...toDefinition(rule) }
    : { op: "create_index", label, property: properties[0] as string };
}

export function dropOperation({ isNamed, name, label, properties }: SchemaRule): Operation {
  return isNamed
    ? { op: "drop_schema", name }
    : { op: "drop_index", label, property: properties[0] as string };
}

import { hasEntries, type SchemaDefinition } from "../../../storage/index/schema-definition.ts";
import type { Operation } from "../../../storage/index.ts";
import { CypherError, type SchemaCommand } from "../../cypher/index.ts";
import type { SchemaCounters } from "./protocol.ts";
import {
  type CreateConstraint,
  type CreateIndex,
  constraintDefinition,
  indexDefinition,
} from "./schema-definitions.ts";
import { checkOptions } from "./schema-options.ts";
import {
  createOperation,
  dropOperation,
  hasSameSchema,
  isIneffective,
  rebuildOperations,
  type SchemaRule,
} from "./schema-rules.ts";

type Rules = readonly SchemaRule[];

/**
 * An index or constraint as operations for the log; none when there is nothing to do.
 * @throws CypherError naming what is not there
 */
export function schemaOperations(command: SchemaCommand, rules: Rules): readonly Operation[] {
  if (command.kind === "create-index") return createIndex(command, rules);
  if (command.kind === "create-constraint") return createConstraint(command, rules);
  if (command.kind === "drop-described") return dropDescribed(command.described, rules);
  const { name, ifExists } = command;
  const wantsIndex = command.kind === "drop-index";
  const named = rules.filter((rule) => rule.name === name);
  const rule = named.findLast(({ type }) => (type === "index") === wantsIndex);
  if (rule !== undefined) return [dropOperation(rule)];
  const owner = wantsIndex ? named.find(hasEntries) : undefined;
  if (owner !== undefined) throw belongsToConstraint(owner);
  if (ifExists) return [];
  const [what, other] = wantsIndex ? ["index", "CONSTRAINT"] : ["constraint", "INDEX"];
  const hint =
    named.length === 0 ? "" : `: use DROP ${other} for the ${other.toLowerCase()} of that name`;
  const message = `Unable to drop ${what}: There is no such ${what} called "${name}"${hint}`;
  throw refused(wantsIndex ? "IndexDropFailed" : "ConstraintDropFailed", message);
}

function dropDescribed(described: CreateIndex | CreateConstraint, rules: Rules): Operation[] {
  const { properties } = described;
  const isIndex = described.kind === "create-index";
  const schema = isIndex ? indexDefinition(described) : constraintDefinition(described);
  const { type, label } = schema;
  const onSchema = rules.filter((rule) => hasSameSchema(rule, schema));
  const rule = onSchema.findLast((one) => one.type === type);
  if (rule !== undefined) return [dropOperation(rule)];
  const owner = isIndex ? onSchema.find(hasEntries) : undefined;
  if (owner !== undefined) throw belongsToConstraint(owner);
  const what = isIndex ? "index" : "such constraint";
  const message = `There is no ${what} on :${label}(${properties.join(", ")})`;
  throw refused(isIndex ? "IndexDropFailed" : "ConstraintDropFailed", message);
}

/** The counters that drivers report for the operations of one statement. */
export function schemaCounters(
  operations: readonly Operation[],
  rules: Rules,
): Partial<SchemaCounters> {
  const operation = operations.at(-1);
  switch (operation?.op) {
    case "create_index":
      return { indexesAdded: 1 };
    case "drop_index":
      return { indexesRemoved: 1 };
    case "create_schema":
      return operation.type === "index" ? { indexesAdded: 1 } : { constraintsAdded: 1 };
    case "drop_schema": {
      const dropped = rules.find(({ name, isNamed }) => isNamed && name === operation.name);
      return dropped?.type === "index" ? { indexesRemoved: 1 } : { constraintsRemoved: 1 };
    }
    default:
      return {};
  }
}

function createIndex(command: CreateIndex, rules: Rules): readonly Operation[] {
  const { name, ifNotExists } = command;
  const asked = indexDefinition(command);
  checkOptions(command.options, asked);
  const wanted = toIndexRule(asked, name);
  const equal = rules.filter(
    (rule) => (rule.type === "index" || hasEntries(rule)) && hasSameSchema(rule, wanted),
  );
  const own = equal.find((rule) => rule.name === wanted.name && rule.type === "index");
  if (own !== undefined && isIneffective(own)) return rebuildOperations(own);
  const existing = own ?? equal.find((rule) => !isIneffective(rule));
  if (existing !== undefined) {
    if (ifNotExists) return [];
    if (!(own && isRepeatable(command))) throw equivalentIndex(existing, wanted, name);
    if (wanted.isNamed) return [];
  }
  if (!wanted.isNamed) return [createOperation(wanted)];
  return define(name === undefined ? withFreeName(wanted, rules) : wanted, ifNotExists, rules);
}

/** `create_index` can express only a range index on one property of nodes, without a name. */
function toIndexRule(definition: SchemaDefinition, name: string | undefined): SchemaRule {
  const { entity, indexType, properties } = definition;
  const isPlain = entity === undefined && indexType === undefined && properties.length === 1;
  return { ...definition, isNamed: name !== undefined || !isPlain };
}

/** Applications send these at every start, because all releases have accepted a repetition. */
function isRepeatable({ name, type, entity, properties }: CreateIndex): boolean {
  if (type === "VECTOR" || type === "FULLTEXT") return false;
  return (
    name === undefined && (type === "LOOKUP" || (entity === "node" && properties.length === 1))
  );
}

function equivalentIndex(
  existing: SchemaRule,
  wanted: SchemaRule,
  name: string | undefined,
): CypherError {
  if (existing.type !== "index") {
    const message = `The constraint "${existing.name}" already has an equivalent index; add IF NOT EXISTS to accept it`;
    return refused("ConstraintExists", message);
  }
  if (JSON.stringify(existing.indexConfig) !== JSON.stringify(wanted.indexConfig)) {
    const message = `There already exists an index called "${existing.name}" on these properties, with other options; drop it first`;
    return refused("IndexExists", message);
  }
  const isSame = name === undefined || name === existing.name;
  // Object mappers match on the first words, which are Neo4j's.
  const message = `There already exists an index called "${existing.name}" with this definition; add IF NOT EXISTS to accept an equivalent index`;
  return refused(isSame ? "SchemaExists" : "IndexExists", message);
}

function createConstraint(command: CreateConstraint, rules: Rules): readonly Operation[] {
  const { name, ifNotExists } = command;
  const wanted = { ...constraintDefinition(command), isNamed: true };
  checkOptions(command.options, wanted);
  const equal = rules.find((rule) => rule.type === wanted.type && hasSameSchema(rule, wanted));
  if (equal === undefined) {
    return define(name === undefined ? withFreeName(wanted, rules) : wanted, ifNotExists, rules);
  }
  if (equal.propertyType !== wanted.propertyType) {
    const message = `The constraint "${equal.name}" already requires the type ${equal.propertyType} of this property; drop it first`;
    throw refused("ConstraintExists", message);
  }
  if (isIneffective(equal)) return rebuildOperations(equal);
  if (ifNotExists) return [];
  const isSame = name === undefined || name === equal.name;
  const message = `There is already an equivalent constraint called "${equal.name}"; add IF NOT EXISTS to accept it`;
  throw refused(isSame ? "SchemaExists" : "ConstraintExists", message);
}

/** Derived names can collide: `A_b` with `c`, and `A` with `b_c`. */
function withFreeName(wanted: SchemaRule, rules: Rules): SchemaRule {
  const isTaken = (name: string) =>
    rules.some(
      (rule) => rule.name === name && !(rule.type === wanted.type && hasSameSchema(rule, wanted)),
    );
  let { name } = wanted;
  for (let suffix = 2; isTaken(name); suffix += 1) name = `${wanted.name}_${suffix}`;
  return { ...wanted, name };
}

function define(wanted: SchemaRule, ifNotExists: boolean, rules: Rules): readonly Operation[] {
  const owner = rules.find(({ name, isNamed }) => isNamed && name === wanted.name);
  if (owner === undefined) return [createOperation(wanted)];
  if (ifNotExists) return [];
  const message = `There is already an index or constraint called "${wanted.name}", with another definition; choose another name, or drop it first`;
  throw refused(owner.type === "index" ? "IndexNameExists" : "ConstraintNameExists", message);
}

function belongsToConstraint({ name }: SchemaRule): CypherError {
  const message = `Unable to drop index: Index belongs to constraint: \`${name}\`. DROP CONSTRAINT removes both`;
  return refused("IndexDropFailed", message);
}

function refused(detail: string, message: string): CypherError {
  return new CypherError("ArgumentError", detail, message, { phase: "runtime" });
}

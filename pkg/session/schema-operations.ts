import { CypherError, type SchemaCommand } from "../cypher/index.js";
import type { Operation } from "../storage/index.js";
import { storedName } from "../values/index.js";
import type { SchemaCounters } from "./protocol.js";
import {
  createOperation,
  dropOperation,
  hasSameSchema,
  isIneffective,
  rebuildOperations,
  type SchemaRule,
  unnamedIndex,
} from "./schema-rules.js";

type Rules = readonly SchemaRule[];
type CreateIndex = Extract<SchemaCommand, { readonly kind: "create-index" }>;
type CreateConstraint = Extract<SchemaCommand, { readonly kind: "create-constraint" }>;

/** Kinds that only make the same answers quicker: an index by equal values serves them all. */
const PLAIN_INDEXES: readonly string[] = ["RANGE", "TEXT", "POINT"];
const CONSTRAINTS: Readonly<Record<string, "unique" | "exists" | "key">> = {
  UNIQUENESS: "unique",
  EXISTENCE: "exists",
  NODE_KEY: "key",
};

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
  const owner = wantsIndex ? named.find(hasIndex) : undefined;
  if (owner !== undefined) throw belongsToConstraint(owner);
  if (ifExists) return [];
  const [what, other] = wantsIndex ? ["index", "CONSTRAINT"] : ["constraint", "INDEX"];
  const hint =
    named.length === 0 ? "" : `: use DROP ${other} for the ${other.toLowerCase()} of that name`;
  throw refused("SchemaNotFound", `There is no ${what} called "${name}"${hint}`);
}

const hasIndex = ({ type }: SchemaRule): boolean => type !== "exists";

function dropDescribed(described: CreateIndex | CreateConstraint, rules: Rules): Operation[] {
  const { properties } = described;
  const isIndex = described.kind === "create-index";
  const label = (isIndex ? described.labels[0] : described.label) ?? "";
  const type = isIndex ? "index" : CONSTRAINTS[described.type];
  const schema = {
    name: "",
    type: "index",
    label,
    properties: properties.map(storedName),
  } as const;
  const onSchema = rules.filter((rule) => hasSameSchema(rule, schema));
  const rule = onSchema.findLast((one) => one.type === type);
  if (rule !== undefined) return [dropOperation(rule)];
  const owner = isIndex ? onSchema.find(hasIndex) : undefined;
  if (owner !== undefined) throw belongsToConstraint(owner);
  const what = isIndex ? "index" : "such constraint";
  throw refused("SchemaNotFound", `There is no ${what} on :${label}(${properties.join(", ")})`);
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

/**
 * The kind of an index is not stored, and a TEXT index beside a RANGE index is legal. An equivalent
 * index is therefore skipped with IF NOT EXISTS, but not rejected without it.
 */
function createIndex(command: CreateIndex, rules: Rules): readonly Operation[] {
  const { entity, type, labels, name, ifNotExists } = command;
  if (type === "LOOKUP") return [];
  if (entity !== "node" || !PLAIN_INDEXES.includes(type))
    throw unsupported(`${type} index on ${entity}s`);
  const [label = ""] = labels;
  const properties = command.properties.map(storedName);
  const derived = unnamedIndex(label, command.properties.join("_")).name;
  const isNamed = name !== undefined || properties.length > 1;
  const wanted = { name: name ?? derived, type: "index", label, properties, isNamed } as const;
  const equal = rules.filter((rule) => hasIndex(rule) && hasSameSchema(rule, wanted));
  const broken = equal.find((rule) => rule.name === wanted.name && isIneffective(rule));
  if (broken?.type === "index") return rebuildOperations(broken);
  if (ifNotExists && type === "RANGE" && !equal.every(isIneffective)) return [];
  if (!isNamed) return [createOperation(wanted)];
  return define(name === undefined ? withFreeName(wanted, rules) : wanted, ifNotExists, rules);
}

function createConstraint(command: CreateConstraint, rules: Rules): readonly Operation[] {
  const { entity, label, name, ifNotExists } = command;
  const type = CONSTRAINTS[command.type];
  if (entity !== "node" || type === undefined)
    throw unsupported(`${command.type} constraint on ${entity}s`);
  const derived = `constraint_${label}_${command.properties.join("_")}_${type}`;
  const properties = command.properties.map(storedName);
  const wanted = { name: name ?? derived, type, label, properties, isNamed: true };
  const equal = rules.find((rule) => rule.type === type && hasSameSchema(rule, wanted));
  if (equal === undefined) {
    return define(name === undefined ? withFreeName(wanted, rules) : wanted, ifNotExists, rules);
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
  const isTaken = rules.some(({ name, isNamed }) => isNamed && name === wanted.name);
  if (!isTaken) return [createOperation(wanted)];
  if (ifNotExists) return [];
  const message = `There is already an index or constraint called "${wanted.name}"; add IF NOT EXISTS to go on then`;
  throw refused("SchemaExists", message);
}

function belongsToConstraint({ name }: SchemaRule): CypherError {
  const message = `Unable to drop index: Index belongs to constraint: \`${name}\`. DROP CONSTRAINT removes both`;
  return refused("IndexDropFailed", message);
}

function unsupported(what: string): CypherError {
  const message = `Not supported: ${what}. There are indexes on nodes, and the constraints IS UNIQUE, IS NOT NULL and IS NODE KEY`;
  return refused("UnsupportedSchema", message);
}

function refused(detail: string, message: string): CypherError {
  return new CypherError("ArgumentError", detail, message, { phase: "runtime" });
}

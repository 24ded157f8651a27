import { type JsonValue, unreachable } from "../../base/index.ts";
import type { Refusal } from "../../replication/command-envelope.ts";
import { isFeatureEnabled } from "../apply/format-level.ts";
import { SLICE_STEPS, type Slices } from "../apply/slices.ts";
import { canonicalText, labelsText } from "../canonical.ts";
import { findConstraintViolation } from "../index/constraint-check.ts";
import { definitionOf, definitionText, isDefinition } from "../index/definitions.ts";
import { STORAGE_LIMITS } from "../limits.ts";
import { edgeKey, nodeKey } from "./command-keys.ts";
import type { DecodedCommand } from "./commands.ts";
import { areCreationsNew, isCreation } from "./creations.ts";
import type { Operation, OperationResult, Precondition, Properties } from "./graph.ts";
import { withTypesOf } from "./kept-types.ts";
import { edgeRecord, type IndexRecord, indexRecord, nodeRecord, resolvedEdge } from "./records.ts";
import type { WriteSet } from "./write-set.ts";

type Step<Op extends Operation["op"]> = Extract<Operation, { readonly op: Op }>;
type Outcome = OperationResult["outcome"];

/** Rejects the command. `applyOperations` catches it and returns it as its result. */
class Refused extends Error {
  readonly refusal: Refusal;

  constructor(refusal: Refusal) {
    super(refusal.message);
    this.refusal = refusal;
  }
}

/**
 * The write set size limit at older format levels. They had no explicit limit, but no write set
 * could exceed the 4 GiB V8 heap, so this one rejects nothing when an old log is replayed.
 */
const HEAP_CHARS_MAX = 4 * 1024 ** 3;

/** Maximum size of a write set, in characters, at the given format level. */
export function changedCharsMax(level: number): number {
  return isFeatureEnabled("changesBound", level) ? STORAGE_LIMITS.changedCharsMax : HEAP_CHARS_MAX;
}

/**
 * Applies a command's operations to `writeSet` in order. Each operation sees the earlier ones, but
 * preconditions see the state before the command.
 * @param version - the log index of the command
 * @param level - the current format level
 * @returns one result per operation, or a refusal, after which the write set must be discarded
 */
export function* applyOperations(
  writeSet: WriteSet,
  command: DecodedCommand,
  version: number,
  level: number,
): Slices<readonly OperationResult[] | Refusal> {
  const charsMax = changedCharsMax(level);
  const { operations } = command;
  const results = new Array<OperationResult>(command.omitsResults ? 0 : operations.length);
  const areNew = operations.length > 1 && (yield* areCreationsNew(writeSet.base, operations));
  const { expect, keepsTypes } = command;
  const context = { version, charsMax, expect, keepsTypes, areNew };
  try {
    for (let at = 0, steps = 0; at < operations.length; at += 1) {
      const operation = operations[at] as Operation;
      if (areNew && isCreation(operation)) continue;
      if (operation.op === "check") check(writeSet, operation);
      else if ("if" in operation && operation.if !== undefined)
        checkPrecondition(writeSet, operation);
      if (++steps % SLICE_STEPS === 0) yield;
    }
    for (let at = 0; at < operations.length; at += 1) {
      const applied = applyOne(writeSet, operations[at] as Operation, context);
      if (!command.omitsResults) results[at] = applied;
      if (writeSet.chars > charsMax) throw writeSetTooLarge();
      if ((at + 1) % SLICE_STEPS === 0) yield;
    }
    if (writeSet.base.definitions().length === 0 && writeSet.indexes.size === 0) return results;
    return (yield* findConstraintViolation(writeSet, level)) ?? results;
  } catch (error) {
    if (error instanceof Refused) return error.refusal;
    throw error;
  }
}

interface CommandContext extends Pick<DecodedCommand, "expect" | "keepsTypes"> {
  readonly version: number;
  readonly charsMax: number;
  /** The store is known to have none of the entities that the command creates. */
  readonly areNew: boolean;
}

function applyOne(
  writeSet: WriteSet,
  operation: Operation,
  context: CommandContext,
): OperationResult {
  const { version, charsMax } = context;
  switch (operation.op) {
    case "put_node":
      return putNode(writeSet, operation, context);
    case "patch_node":
      return patchNode(writeSet, operation, context);
    case "delete_node":
      return deleteNode(writeSet, operation, charsMax);
    case "put_edge":
      return putEdge(writeSet, operation, context);
    case "patch_edge":
      return patchEdge(writeSet, operation, context);
    case "delete_edge":
      return deleteEdge(writeSet, operation);
    case "increment_node":
      return incrementNode(writeSet, operation, version);
    case "increment_edge":
      return incrementEdge(writeSet, operation, version);
    case "touch_node":
      return touchNode(writeSet, operation, version);
    case "touch_edge":
      return touchEdge(writeSet, operation, version);
    case "check":
      return { op: operation.op, id: checkName(operation), outcome: "unchanged", version: 0 };
    case "note":
      return { op: "note", id: "", outcome: "unchanged", version: 0, text: operation.text };
    case "create_index":
      return createIndex(writeSet, operation, version);
    case "drop_index":
      return dropIndex(writeSet, operation);
    case "create_schema":
      return createSchema(writeSet, operation, version);
    case "drop_schema":
      return dropSchema(writeSet, operation);
    default:
      return unreachable(operation);
  }
}

function checkPrecondition(
  writeSet: WriteSet,
  operation: { readonly op: Operation["op"]; readonly id: string; readonly if?: Precondition },
): void {
  const condition = operation.if as Precondition;
  const isNode = operation.op.endsWith("_node");
  const found = isNode ? writeSet.node(operation.id) : writeSet.edge(operation.id);
  if ("exists" in condition) {
    if (condition.exists === (found !== undefined)) return;
    const fact = found === undefined ? "does not exist" : "exists";
    throw refuse("VERSION_MISMATCH", `${isNode ? "node" : "edge"} "${operation.id}" ${fact}`);
  }
  const version = found?.version ?? 0;
  if (version === condition.version) return;
  throw refuse(
    "VERSION_MISMATCH",
    `${isNode ? "node" : "edge"} "${operation.id}" has version ${version}, not ${condition.version}`,
  );
}

/** Repeats the read against the state before the command. */
function check({ base }: WriteSet, operation: Step<"check">): void {
  const { checkedMax } = STORAGE_LIMITS;
  const name = checkName(operation);
  const versions =
    "node" in operation
      ? base.checkedEdges(operation, checkedMax + 1)
      : base.checkedNodes(operation, checkedMax + 1);
  if (versions === undefined) {
    throw refuse(
      "TOO_LARGE",
      `a check of ${name} would look at more than ${checkedMax} nodes; create an index on ${name}`,
    );
  }
  const { count, version } = operation;
  if (versions.length !== count) {
    const found = versions.length > checkedMax ? `more than ${checkedMax}` : versions.length;
    throw refuse("VERSION_MISMATCH", `a check of ${name} found ${found}, not ${count}`);
  }
  const newest = versions.reduce((edgesMax, one) => Math.max(edgesMax, one), 0);
  if (newest <= version) return;
  throw refuse("VERSION_MISMATCH", `a check of ${name} found version ${newest}, after ${version}`);
}

function checkName(operation: Step<"check">): string {
  return "node" in operation ? `edges of "${operation.node}"` : indexName(operation);
}

function putNode(
  writeSet: WriteSet,
  op: Step<"put_node">,
  { expect, keepsTypes, version, areNew }: CommandContext,
): OperationResult {
  const before = areNew && isCreation(op) ? writeSet.nodes.get(op.id)?.after : writeSet.node(op.id);
  checkExpected("node", op.id, before, expect);
  const labels = labelsText(op.labels ?? []);
  const properties = propertiesText(written(op, before, keepsTypes), op.id);
  if (before?.properties === properties && before.labels === labels) {
    return result(op, "unchanged", before.version);
  }
  writeSet.setNode(op.id, before, nodeRecord(op.id, labels, properties, version));
  return result(op, before === undefined ? "created" : "updated", version);
}

function patchNode(
  writeSet: WriteSet,
  op: Step<"patch_node">,
  { keepsTypes, version }: CommandContext,
): OperationResult {
  const before = writeSet.node(op.id) ?? notFound("node", op.id);
  const labels = op.labels === undefined ? before.labels : labelsText(op.labels);
  const properties = patchedText(before.properties, written(op, before, keepsTypes), op.id);
  if (before.properties === properties && before.labels === labels) {
    return result(op, "unchanged", before.version);
  }
  writeSet.setNode(op.id, before, nodeRecord(op.id, labels, properties, version));
  return result(op, "updated", version);
}

function deleteNode(
  writeSet: WriteSet,
  op: Step<"delete_node">,
  charsMax: number,
): OperationResult {
  const before = writeSet.node(op.id) ?? notFound("node", op.id);
  const edgesMax = op.detach === true ? STORAGE_LIMITS.detachEdgesMax : 0;
  const edges = writeSet.edgesOf(op.id, edgesMax + 1, charsMax - writeSet.chars);
  if (edges.length > edgesMax) {
    throw op.detach === true
      ? refuse(
          "TOO_LARGE",
          `node "${op.id}" has more than ${edgesMax} edges; delete some of them first`,
        )
      : refuse("CONFLICT", `node "${op.id}" has edges; delete them first, or detach`);
  }
  for (const edge of edges) writeSet.setEdge(edge.id, edge, undefined);
  writeSet.setNode(op.id, before, undefined);
  return result(op, "deleted", 0);
}

function putEdge(
  writeSet: WriteSet,
  op: Step<"put_edge">,
  { expect, keepsTypes, version, areNew }: CommandContext,
): OperationResult {
  const before = areNew && isCreation(op) ? writeSet.edges.get(op.id)?.after : writeSet.edge(op.id);
  checkExpected("edge", op.id, before, expect);
  const fromKey = writeSet.endKey(op.from) ?? missingEnd(op.id, op.from);
  const toKey = writeSet.endKey(op.to) ?? missingEnd(op.id, op.to);
  const properties = propertiesText(written(op, before, keepsTypes), op.id);
  if (
    before?.properties === properties &&
    before.from === op.from &&
    before.to === op.to &&
    before.type === op.type
  ) {
    return result(op, "unchanged", before.version);
  }
  const { id, from, to, type } = op;
  const edge = { id, from, to, type, properties, version };
  writeSet.setEdge(
    id,
    before,
    fromKey && toKey ? resolvedEdge(edge, fromKey, toKey) : edgeRecord(edge),
  );
  return result(op, before === undefined ? "created" : "updated", version);
}

function missingEnd(edge: string, node: string): never {
  throw refuse("CONFLICT", `edge "${edge}" needs node "${node}", which does not exist`);
}

function patchEdge(
  writeSet: WriteSet,
  op: Step<"patch_edge">,
  { keepsTypes, version }: CommandContext,
): OperationResult {
  const before = writeSet.edge(op.id) ?? notFound("edge", op.id);
  const properties = patchedText(before.properties, written(op, before, keepsTypes), op.id);
  if (before.properties === properties) return result(op, "unchanged", before.version);
  writeSet.setEdge(op.id, before, edgeRecord({ ...before, properties, version }));
  return result(op, "updated", version);
}

function deleteEdge(writeSet: WriteSet, op: Step<"delete_edge">): OperationResult {
  const before = writeSet.edge(op.id) ?? notFound("edge", op.id);
  writeSet.setEdge(op.id, before, undefined);
  return result(op, "deleted", 0);
}

function incrementNode(
  writeSet: WriteSet,
  op: Step<"increment_node">,
  version: number,
): OperationResult {
  const before = writeSet.node(op.id) ?? notFound("node", op.id);
  const { properties, value } = incremented(before.properties, op);
  writeSet.addIncrement(nodeKey(op.id), op.property, op.by);
  if (before.properties === properties) {
    return { ...result(op, "unchanged", before.version), value };
  }
  writeSet.setNode(op.id, before, nodeRecord(op.id, before.labels, properties, version));
  return { ...result(op, "updated", version), value };
}

function incrementEdge(
  writeSet: WriteSet,
  op: Step<"increment_edge">,
  version: number,
): OperationResult {
  const before = writeSet.edge(op.id) ?? notFound("edge", op.id);
  const { properties, value } = incremented(before.properties, op);
  writeSet.addIncrement(edgeKey(op.id), op.property, op.by);
  if (before.properties === properties) {
    return { ...result(op, "unchanged", before.version), value };
  }
  writeSet.setEdge(op.id, before, edgeRecord({ ...before, properties, version }));
  return { ...result(op, "updated", version), value };
}

function touchNode(writeSet: WriteSet, op: Step<"touch_node">, version: number): OperationResult {
  const before = writeSet.node(op.id) ?? notFound("node", op.id);
  writeSet.setNode(op.id, before, nodeRecord(op.id, before.labels, before.properties, version));
  return result(op, "updated", version);
}

function touchEdge(writeSet: WriteSet, op: Step<"touch_edge">, version: number): OperationResult {
  const before = writeSet.edge(op.id) ?? notFound("edge", op.id);
  writeSet.setEdge(op.id, before, edgeRecord({ ...before, version }));
  return result(op, "updated", version);
}

function createIndex(
  writeSet: WriteSet,
  op: Step<"create_index">,
  version: number,
): OperationResult {
  const { label, property } = op;
  const target = { op: op.op, id: indexName(op) };
  const before = writeSet.index(label, property);
  if (before !== undefined) return result(target, "unchanged", before.version);
  writeSet.setIndex(undefined, indexRecord({ label, property, version }));
  return result(target, "created", version);
}

function dropIndex(writeSet: WriteSet, op: Step<"drop_index">): OperationResult {
  const before = writeSet.index(op.label, op.property) ?? notFound("index", indexName(op));
  writeSet.setIndex(before, undefined);
  return result({ op: op.op, id: indexName(op) }, "deleted", 0);
}

/** Does nothing if an identical definition exists, and refuses another with the same name. */
function createSchema(
  writeSet: WriteSet,
  op: Step<"create_schema">,
  version: number,
): OperationResult {
  const { name, label } = op;
  const property = definitionText(op);
  const known = definitionNamed(writeSet, name);
  if (known !== undefined) {
    if (known.label !== label || known.property !== property) {
      throw refuse("CONFLICT", `there is another index or constraint called "${name}"`);
    }
    return { op: op.op, id: name, outcome: "unchanged", version: known.version };
  }
  writeSet.setIndex(undefined, indexRecord({ label, property, version }));
  return { op: op.op, id: name, outcome: "created", version };
}

function dropSchema(writeSet: WriteSet, { op, name }: Step<"drop_schema">): OperationResult {
  writeSet.setIndex(
    definitionNamed(writeSet, name) ?? notFound("index or constraint", name),
    undefined,
  );
  return { op, id: name, outcome: "deleted", version: 0 };
}

function definitionNamed(writeSet: WriteSet, name: string): IndexRecord | undefined {
  const known = writeSet.base
    .definitions()
    .map(({ label, property }) => writeSet.index(label, property));
  const own = [...writeSet.indexes.values()].map(({ after }) => after);
  return [...known, ...own].find(
    (one) => one !== undefined && isDefinition(one) && definitionOf(one).name === name,
  );
}

function checkExpected(
  kind: string,
  id: string,
  before: unknown,
  expect: DecodedCommand["expect"],
): void {
  if (expect === "absent" && before !== undefined) {
    throw refuse("CONFLICT", `${kind} "${id}" already exists`);
  }
  if (expect === "present" && before === undefined) notFound(kind, id);
}

/** The properties that an operation writes over those of `before`. */
function written(
  { properties }: { readonly properties?: Properties | undefined },
  before: { readonly properties: string } | undefined,
  keepsTypes: DecodedCommand["keepsTypes"],
): Properties | undefined {
  if (!keepsTypes || properties === undefined || !before?.properties.includes('"$'))
    return properties;
  return withTypesOf(JSON.parse(before.properties), properties, keepsTypes);
}

function propertiesText(properties: Properties | undefined, id: string): string {
  return bounded(properties === undefined ? "{}" : canonicalText(properties), id);
}

/** JSON Merge Patch (RFC 7396), top level only: null deletes a property, and maps are replaced. */
function patchedText(before: string, patch: Properties | undefined, id: string): string {
  if (patch === undefined) return before;
  const merged: Record<string, JsonValue> = { ...JSON.parse(before) };
  for (const [key, value] of Object.entries(patch)) {
    if (value === null) delete merged[key];
    else merged[key] = value;
  }
  return bounded(canonicalText(merged), id);
}

function incremented(
  before: string,
  { id, property, by }: Step<"increment_node"> | Step<"increment_edge">,
): { readonly properties: string; readonly value: number } {
  const properties: Record<string, JsonValue> = { ...JSON.parse(before) };
  const old = Object.hasOwn(properties, property) ? properties[property] : 0;
  if (typeof old !== "number" || !Number.isSafeInteger(old)) {
    throw refuse("CONFLICT", `property "${property}" of "${id}" is not a whole number`);
  }
  const value = old + by;
  if (!Number.isSafeInteger(value)) {
    throw refuse("CONFLICT", `property "${property}" of "${id}" would exceed 2^53 - 1`);
  }
  properties[property] = value;
  return { properties: bounded(canonicalText(properties), id), value };
}

function bounded(text: string, id: string): string {
  if (text.length <= STORAGE_LIMITS.commandBytesMax) return text;
  throw refuse("TOO_LARGE", `the properties of "${id}" would be too large`);
}

function result(op: { op: Operation["op"]; id: string }, outcome: Outcome, version: number) {
  return { op: op.op, id: op.id, outcome, version };
}

function indexName(index: { readonly label: string; readonly property: string }): string {
  return `${index.label}.${index.property}`;
}

/** The refusal for an oversized write set. Also used to reject a command before it is proposed. */
export function writeSetTooLarge(): Refused {
  return refuse(
    "TOO_LARGE",
    "what the command changes is too large for one command, with all that the things hold; split it into several commands",
  );
}

function refuse(code: Refusal["code"], message: string): Refused {
  return new Refused({ code, message });
}

function notFound(kind: string, id: string): never {
  throw refuse("NOT_FOUND", `${kind} "${id}" does not exist`);
}

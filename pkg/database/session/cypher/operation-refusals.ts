import { ReplicationError } from "../../../replication/index.ts";
import { CommandSizeError } from "../../../storage/graph/command-size-error.ts";
import { labelsOf } from "../../../storage/index/schema-definition.ts";
import type { Operation } from "../../../storage/index.ts";
import { STORAGE_LIMITS } from "../../../storage/limits.ts";
import { SIZE_ADVICE, SMALLER_BATCHES } from "../../cypher/change-limit.ts";

const UNPRINTABLE = /[\p{Cc}\p{Cs}]/u;
const EXCERPT_LENGTH = 32;

type Name = readonly [kind: string, name: string];

/**
 * Rewords the store's refusal of a size, label, type or key. The store names a field of an operation, such
 * as `ops[0].labels[0]`, which the author of a query has never seen. Other errors are unchanged.
 */
export function explainRefusal(error: unknown, operations: readonly Operation[]): unknown {
  if (!(error instanceof ReplicationError)) return error;
  if (error.code !== "TOO_LARGE" && error.code !== "INVALID") return error;
  const index = /^ops\[(\d+)\]/.exec(error.details.field ?? "")?.[1];
  const operation = operations[Number(index)];
  const message =
    error instanceof CommandSizeError
      ? describeSize(operations)
      : operation && describeProblem(operation);
  if (message === undefined) return error;
  return new ReplicationError(error.code, message, error.details, { cause: error });
}

function describeSize(operations: readonly Operation[]): string {
  const onlyDeletes = operations.every(({ op }) => op.startsWith("delete_") || op === "note");
  const advice = onlyDeletes ? SIZE_ADVICE.delete : `${SIZE_ADVICE.write}, or ${SMALLER_BATCHES}`;
  return `The transaction was rolled back, because its changes are larger than ${STORAGE_LIMITS.commandBytesMax} bytes. ${advice}`;
}

function describeProblem(operation: Operation): string | undefined {
  const names = namesOf(operation);
  const { labelsMax } = STORAGE_LIMITS;
  const labels = names.filter(([kind]) => kind === "label").length;
  if (labels > labelsMax) return `A node would have ${labels} labels; the limit is ${labelsMax}`;
  for (const [kind, name] of names) {
    const problem = problemOf(name);
    const excerpt = name.length > EXCERPT_LENGTH ? `${name.slice(0, EXCERPT_LENGTH)}…` : name;
    if (problem !== undefined) return `The ${kind} ${JSON.stringify(excerpt)} ${problem}`;
  }
  return undefined;
}

const asLabel = (name: string): Name => ["label", name];
const asKey = (name: string): Name => ["property key", name];
const keysOf = (properties: object = {}): Name[] => Object.keys(properties).map(asKey);

function namesOf(operation: Operation): readonly Name[] {
  switch (operation.op) {
    case "put_node":
    case "patch_node":
      return [...(operation.labels ?? []).map(asLabel), ...keysOf(operation.properties)];
    case "put_edge":
      return [["relationship type", operation.type], ...keysOf(operation.properties)];
    case "patch_edge":
      return keysOf(operation.properties);
    case "create_index":
      return [asLabel(operation.label), asKey(operation.property)];
    case "create_schema": {
      const { name, entity, indexType, properties } = operation;
      const kind = entity === undefined ? "label" : "relationship type";
      const subjects = labelsOf(operation).map((label): Name => [kind, label]);
      const covered = indexType === "lookup" ? [] : [...subjects, ...properties.map(asKey)];
      return [...covered, ["index or constraint name", name]];
    }
    default:
      return [];
  }
}

function problemOf(name: string): string | undefined {
  const { nameBytesMax } = STORAGE_LIMITS;
  const bytes = Buffer.byteLength(name);
  if (bytes === 0) return "is empty";
  if (bytes > nameBytesMax)
    return `is ${bytes} bytes long; the limit is ${nameBytesMax} bytes of UTF-8`;
  return UNPRINTABLE.test(name) ? "contains a control character or a lone surrogate" : undefined;
}

import { crc32 } from "node:zlib";
import type { JsonValue } from "../../base/index.ts";
import { CommandType } from "../../replication/command.ts";
import {
  asText,
  decodeEnvelope,
  type Envelope,
  type Fields,
  invalid,
  type Refusal,
  toObject,
} from "../../replication/command-envelope.ts";
import { ReplicationError } from "../../replication/errors.ts";
import { isFeatureEnabled, LEVEL_FIRST } from "../apply/format-level.ts";
import { joinPacked, splitPacked } from "../apply/packed-command.ts";
import {
  isQueryCommand,
  KEPT_TYPES_SUFFIXES,
  type KeptTypes,
  keptTypesOf,
  NON_REPEATABLE_SUFFIX,
} from "../apply/request-checksum.ts";
import { canonicalText } from "../canonical.ts";
import { checkJsonValues } from "../json-values.ts";
import { STORAGE_LIMITS } from "../limits.ts";
import { CommandSizeError } from "./command-size-error.ts";
import { expandCreations, isCreationBatch } from "./creation-batch.ts";
import type { Operation } from "./graph.ts";
import { packOperations, unpackOperations } from "./packed-operations.ts";
import { validateOperations } from "./validate.ts";

/** A decoded graph command. An invalid payload has a `refusal` and no operations. */
export interface DecodedCommand {
  /** The idempotency key of the request; empty if the command is not deduplicated. */
  readonly requestId: string;
  /** The leader's wall clock when it accepted the command, in milliseconds; 0 if missing. */
  readonly timestampMs: number;
  readonly operations: readonly Operation[];
  /**
   * Whether every node or edge that the command writes must be absent (for the create command
   * types) or present (for the update command type). Unset for other command types.
   */
  readonly expect?: "absent" | "present" | undefined;
  /** The command's result is an empty list, instead of one item per operation. */
  readonly omitsResults?: boolean | undefined;
  /** @internal The stored types that values keep if they are written back unchanged. */
  readonly keepsTypes?: KeptTypes | undefined;
  /** @internal The operations are a query's write set. Every such command of a region is marked. */
  readonly isQuery?: boolean | undefined;
  readonly refusal?: Refusal | undefined;
}

export interface EncodedCommand {
  readonly type: number;
  readonly data: Uint8Array;
}

/** The JSON text of a command in each form, which determines its request checksum. */
const FORMS = {
  plain: (ops: readonly Operation[]): string => JSON.stringify({ ops }),
  canonical: (ops: readonly Operation[]): string => canonicalText({ ops } as unknown as JsonValue),
  /** A retried query may produce other writes, so its command is exempt from the checksum. */
  query: (ops: readonly Operation[]): string =>
    `{"ops":${JSON.stringify(ops)}${NON_REPEATABLE_SUFFIX}`,
} as const;

export type Form = keyof typeof FORMS;

/**
 * Encodes operations that passed `validateOperations`, without checking their values again.
 * @throws ReplicationError `TOO_LARGE`
 */
export function encodeValidated(
  operations: readonly Operation[],
  form: Form,
  kept?: KeptTypes,
): EncodedCommand {
  return encoded(marked(FORMS[form](operations), kept));
}

const marked = (text: string, kept: KeptTypes | undefined): string =>
  kept ? text.slice(0, -1) + KEPT_TYPES_SUFFIXES[kept] : text;

function checkAndEncode(operations: readonly Operation[], form: Form): EncodedCommand {
  for (let at = 0; at < operations.length; at += 1)
    checkJsonValues(operations[at] as Operation, `ops[${at}]`, form !== "canonical");
  return encodeValidated(operations, form);
}

/**
 * Encodes operations as one atomic command.
 * @throws ReplicationError `TOO_LARGE`; `INVALID` for a value that JSON would lose, such as a Map
 * or NaN
 * @example
 * ```ts
 * import { encodeOperations } from "nornic-replication/storage";
 *
 * // Pass the result to `replicator.apply`.
 * export const command = encodeOperations([
 *   { op: "put_node", id: "ada", properties: { name: "Ada" } },
 *   { op: "put_node", id: "charles" },
 *   { op: "put_edge", id: "letter", from: "ada", to: "charles", type: "WROTE_TO" },
 * ]);
 * ```
 */
export function encodeOperations(operations: readonly Operation[]): EncodedCommand {
  return checkAndEncode(operations, "plain");
}

/**
 * Like `encodeOperations`, for a command with a client-supplied request id. Equal operations yield
 * identical bytes regardless of field order, so a retry can be distinguished from a reused id.
 * @throws ReplicationError `INVALID` | `TOO_LARGE`
 */
export function encodeCanonicalOperations(operations: readonly Operation[]): EncodedCommand {
  return checkAndEncode(operations, "canonical");
}

/**
 * Encodes validated operations with their lists of floats in binary, which needs format level 6.
 * @param like - the encoder whose request checksum the command has
 * @returns undefined if the operations have no such list
 * @throws ReplicationError `TOO_LARGE`
 */
export function encodePackedOperations(
  operations: readonly Operation[],
  like: Form,
  kept?: KeptTypes,
): EncodedCommand | undefined {
  const packed = packOperations(operations);
  if (packed === undefined) return undefined;
  const text = JSON.stringify(packed.fields);
  const json = Buffer.from(
    like === "query" ? text.slice(0, -1) + NON_REPEATABLE_SUFFIX : marked(text, kept),
  );
  const checksum = like === "canonical" ? crc32(FORMS.canonical(operations)) : 0;
  return encoded(joinPacked({ checksum, binary: packed.binary, json }));
}

function encoded(content: string | Buffer): EncodedCommand {
  const data = typeof content === "string" ? Buffer.from(content) : content;
  if (data.length > STORAGE_LIMITS.commandBytesMax) {
    throw new CommandSizeError(
      "TOO_LARGE",
      `the command has ${data.length} bytes; the limit is ${STORAGE_LIMITS.commandBytesMax}`,
      { field: "ops", hint: "split it into several commands" },
    );
  }
  return { type: CommandType.batchWrite, data };
}

/**
 * Never throws: a malformed payload yields a refusal that is identical on every replica.
 * @param level - the format level in effect
 */
export function decodeCommand(payload: Uint8Array, level: number = LEVEL_FIRST): DecodedCommand {
  return readCommand(decodeEnvelope(payload), level);
}

/** Like `decodeCommand`, for a command whose header is already decoded. Never throws. */
export function readCommand(envelope: Envelope, level: number): DecodedCommand {
  const { requestId, timestampMs, refusal } = envelope;
  if (refusal !== undefined) return { requestId, timestampMs, operations: [], refusal };
  try {
    const { operations, expect, omitsResults } = decodeData(envelope.type, envelope.data, level);
    const kept = keptTypesOf(envelope.data);
    const feature = kept === "floats" ? "keptFloats" : "keptTypes";
    const keepsTypes = isFeatureEnabled(feature, level) ? kept : undefined;
    const isQuery = isQueryCommand(envelope.data);
    return { requestId, timestampMs, operations, expect, omitsResults, keepsTypes, isQuery };
  } catch (error) {
    if (!(error instanceof ReplicationError)) throw error;
    const { code, message } = error;
    return { requestId, timestampMs, operations: [], refusal: { code, message } };
  }
}

type Decoded = Pick<DecodedCommand, "operations" | "expect" | "omitsResults">;

function decodeData(type: unknown, data: Buffer, level: number): Decoded {
  const checked = (operations: unknown) => validateOperations(operations, level);
  switch (type) {
    case CommandType.createNode:
      return { operations: checked([nodeOperation(toObject(data))]), expect: "absent" };
    case CommandType.updateNode:
      return { operations: checked([nodeOperation(toObject(data))]), expect: "present" };
    case CommandType.deleteNode:
      return { operations: checked([{ op: "delete_node", id: asText(data) }]) };
    case CommandType.createEdge:
      return { operations: checked([edgeOperation(toObject(data))]), expect: "absent" };
    case CommandType.deleteEdge:
      return { operations: checked([{ op: "delete_edge", id: toObject(data).edge_id }]) };
    case CommandType.setProperty:
      return { operations: checked([propertyOperation(toObject(data))]) };
    case CommandType.batchWrite: {
      const packed = isFeatureEnabled("packedVectors", level) ? splitPacked(data) : undefined;
      if (packed !== undefined) return { operations: checked(unpackOperations(packed)) };
      const fields = toObject(data);
      if (isCreationBatch(fields.ops) && isFeatureEnabled("creationBatches", level))
        return { operations: checked(expandCreations(fields.ops, level)), omitsResults: true };
      return decodeBatch(fields, checked);
    }
    case CommandType.cypher:
      throw invalid("Cypher commands are not supported yet");
    default:
      throw invalid(`unknown command type ${String(type).slice(0, 20)}`);
  }
}

function decodeBatch(data: Fields, checked: (operations: unknown) => Operation[]): Decoded {
  if (data.ops !== undefined) return { operations: checked(data.ops) };
  const nodes = (data.nodes ?? []) as Fields[];
  const edges = (data.edges ?? []) as Fields[];
  if (!Array.isArray(nodes) || !Array.isArray(edges))
    throw invalid("nodes and edges must be lists");
  const operations = [...nodes.map(nodeOperation), ...edges.map(edgeOperation)];
  return { operations: checked(operations), expect: "absent" };
}

function nodeOperation(node: Fields | null): Fields {
  return {
    op: "put_node",
    id: node?.id,
    labels: node?.labels ?? [],
    properties: node?.properties ?? {},
  };
}

function edgeOperation(edge: Fields | null): Fields {
  return {
    op: "put_edge",
    id: edge?.id,
    from: edge?.startNode,
    to: edge?.endNode,
    type: edge?.type,
    properties: edge?.properties ?? {},
  };
}

function propertyOperation(data: Fields): Fields {
  const key = data.key;
  if (typeof key !== "string" || key === "__proto__")
    throw invalid("key must be a property's name");
  return { op: "patch_node", id: data.node_id, properties: { [key]: data.value ?? null } };
}

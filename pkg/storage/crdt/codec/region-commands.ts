import { isSafeCount, type JsonValue, type RegionId } from "../../../base/index.ts";
import { REGION_COMMAND } from "../../../replication/command.ts";
import {
  type Envelope,
  type Fields,
  invalid,
  toObject,
} from "../../../replication/command-envelope.ts";
import { ReplicationError } from "../../../replication/errors.ts";
import {
  type HistoryOperation,
  type MergeOperation,
  type StreamIdentity,
  toStreams,
} from "../../../replication/ports/index.ts";
import { FEATURE_LEVELS, isFeatureEnabled, LEVEL_FIRST } from "../../apply/format-level.ts";
import { validateOperations } from "../../graph/validate.ts";
import { checkJsonValues } from "../../json-values.ts";
import { STORAGE_LIMITS } from "../../limits.ts";
import type { Choice } from "../conflicts/resolve-conflict.ts";
import { readHistoryOperation, readMergeOperation } from "../history/history-commands.ts";
import { REGION_LIMITS } from "../limits.ts";
import type { Change } from "../merge/change.ts";
import { type VersionVector, vectorPairs } from "../merge/version-vector.ts";
import { parseChange, toVector } from "./change-codec.ts";
import { type RegionSettings, toRegion, toRegionSettings } from "./region-settings.ts";

export { REGION_COMMAND };

/**
 * Internal commands that a region's leader appends to its Raft log, as opposed to client writes.
 */
export type RegionOperation =
  | HistoryOperation
  | MergeOperation
  /** Bootstraps the region or updates its settings. It cannot rename the region. */
  | { readonly op: "settle"; readonly settings: RegionSettings }
  /** Gives a store that was restored from another region's snapshot its own region identity. */
  | { readonly op: "adopt"; readonly settings: RegionSettings }
  /**
   * Applies changes received from another region, in causal order. They may originate in that
   * region or be relayed by it.
   */
  | {
      readonly op: "receive";
      readonly from: RegionId;
      /**
       * The sequence number of the latest change that originated in the sending region. The
       * sender's version vector (`contains`) is recorded only once its changes up to this number
       * are applied here.
       */
      readonly upTo: number;
      /** The sender's version vector when it sent the changes. */
      readonly contains: VersionVector;
      readonly changes: readonly Change[];
      /** The encoded form of `changes`, in the same order. */
      readonly texts: readonly string[];
      /** The sender's timelines, from format level 8 on. */
      readonly streams?: readonly StreamIdentity[] | undefined;
    }
  | { readonly op: "resolve"; readonly id: string; readonly choice: Choice }
  /**
   * Garbage-collects tombstones with a timestamp before `beforeMs`, scanning the entity keys that
   * follow `after`.
   */
  | { readonly op: "forget"; readonly beforeMs: number; readonly after: string }
  /** Replicates the local indexes and constraints that have not yet been sent to other regions. */
  | { readonly op: "publish_schema" }
  | { readonly op: "give_up"; readonly region: RegionId }
  /**
   * Records a regional failover to `region`, made here or reported by another region. The promotion
   * with the highest `epoch` wins. It is advisory: other regions still accept writes.
   */
  | { readonly op: "promote"; readonly region: RegionId; readonly epoch: number }
  | { readonly op: "readmit"; readonly region: RegionId; readonly contains: VersionVector };

const DECODED_BYTES = 32 * 1024;

export interface EncodedCommand {
  readonly type: number;
  readonly data: Uint8Array;
}

/**
 * Encodes an operation for `Replicator.apply`: one JSON header line, then one line per change.
 * @throws ReplicationError `TOO_LARGE`; `INVALID` for a value that JSON would lose
 */
export function encodeRegionOperation(
  operation:
    | Exclude<RegionOperation, { readonly op: "receive" }>
    | Omit<Extract<RegionOperation, { readonly op: "receive" }>, "changes">,
): EncodedCommand {
  if (operation.op === "resolve") checkJsonValues(operation.choice, "choice");
  const lines = [JSON.stringify(headerOf(operation))];
  if (operation.op === "receive") lines.push(...operation.texts);
  const data = Buffer.from(lines.join("\n"));
  if (data.length <= STORAGE_LIMITS.commandBytesMax) return { type: REGION_COMMAND, data };
  throw new ReplicationError(
    "TOO_LARGE",
    `the command takes ${data.length} bytes; ${STORAGE_LIMITS.commandBytesMax} are allowed`,
  );
}

/**
 * Encodes a resolution for a region at this format level.
 * @throws ReplicationError `INVALID` if the choice is malformed, or needs a higher level
 */
export function encodeResolution(id: string, choice: Choice, level: number): EncodedCommand {
  const command = encodeRegionOperation({ op: "resolve", id, choice });
  if (isFeatureEnabled("explicitResolutions", level)) return command;
  const needed = FEATURE_LEVELS.explicitResolutions;
  const feature = laterFeatureOf(toChoice(JSON.parse(JSON.stringify(choice)), needed));
  if (feature === undefined) return command;
  throw new ReplicationError(
    "INVALID",
    `${feature} needs format level ${needed}, and the conflict was not resolved`,
    { hint: "upgrade every node, then run nornicctl upgrade finish" },
  );
}

function laterFeatureOf(choice: Choice): string | undefined {
  if ("keep" in choice) {
    if (choice.entity) return "resolving a whole entity";
    return choice.keep === "current" ? "keeping the current data" : undefined;
  }
  try {
    checkValue(choice.value, LEVEL_FIRST);
    return undefined;
  } catch {
    return "a value such as a date, a large integer or the float 1.0";
  }
}

function headerOf(
  operation: Parameters<typeof encodeRegionOperation>[0],
): Readonly<Record<string, unknown>> {
  switch (operation.op) {
    case "settle":
    case "adopt":
      return { op: operation.op, ...operation.settings };
    case "receive": {
      const { op, from, upTo, contains, streams } = operation;
      return { op, from, upTo, contains: vectorPairs(contains), streams };
    }
    case "readmit":
      return { ...operation, contains: vectorPairs(operation.contains) };
    default:
      return { ...operation };
  }
}

/**
 * Decodes and validates a region operation from a log entry.
 * @throws ReplicationError `INVALID` naming the bad field
 */
export function readRegionOperation(envelope: Envelope, level: number): RegionOperation {
  const [header = "", ...texts] = linesOf(envelope.data);
  const fields = toObject(Buffer.from(header));
  if (fields.op === "publish_schema" && isFeatureEnabled("regionSchema", level))
    return { op: fields.op };
  const ofHistory =
    isFeatureEnabled("historyIdentity", level) && readHistoryOperation(fields, level);
  if (ofHistory) return ofHistory;
  const ofMerge = isFeatureEnabled("stateMerge", level) && readMergeOperation(fields, level);
  if (ofMerge) return ofMerge;
  switch (fields.op) {
    case "settle":
    case "adopt":
      return { op: fields.op, settings: toRegionSettings(fields) };
    case "receive":
      return readReceive(fields, texts, level);
    case "resolve":
      return { op: "resolve", id: toText(fields.id, "id"), choice: toChoice(fields.choice, level) };
    case "forget":
      return {
        op: "forget",
        beforeMs: toCount(fields.beforeMs, "beforeMs"),
        after: toText(fields.after, "after"),
      };
    case "give_up":
      return { op: "give_up", region: toRegion(fields.region, "region") };
    case "promote":
      return {
        op: "promote",
        region: toRegion(fields.region, "region"),
        epoch: toCount(fields.epoch, "epoch"),
      };
    case "readmit":
      return {
        op: "readmit",
        region: toRegion(fields.region, "region"),
        contains: toVector(fields.contains),
      };
    default:
      throw invalid("op must be one of a region's operations");
  }
}

/** One string of all lines would be a large object, for which V8 maps new memory. */
function linesOf(data: Buffer): string[] {
  const lines: string[] = [];
  for (let start = 0; start <= data.length;) {
    const found = data.indexOf("\n", start + DECODED_BYTES);
    const end = found < 0 ? data.length : found;
    for (const line of data.toString("utf8", start, end).split("\n")) lines.push(line);
    start = end + 1;
  }
  return lines;
}

function readReceive(fields: Fields, texts: readonly string[], level: number): RegionOperation {
  if (texts.length > REGION_LIMITS.receiveMax) {
    throw invalid(`${texts.length} changes came at once; ${REGION_LIMITS.receiveMax} are allowed`);
  }
  const hasStreams = fields.streams !== undefined && isFeatureEnabled("historyIdentity", level);
  return {
    op: "receive",
    from: toRegion(fields.from, "from"),
    upTo: toCount(fields.upTo, "upTo"),
    contains: toVector(fields.contains),
    changes: texts.map((text) => readChange(text, level)),
    texts,
    streams: hasStreams ? toStreams(fields.streams) : undefined,
  };
}

function readChange(text: string, level: number): Change {
  try {
    return parseChange(JSON.parse(text), level);
  } catch (error) {
    if (error instanceof ReplicationError) throw error;
    throw invalid("a region's change is not JSON");
  }
}

/**
 * Parses an operator's choice of how to resolve a conflict.
 * @throws ReplicationError `INVALID` if it is malformed
 */
export function toChoice(value: unknown, level: number): Choice {
  if (typeof value !== "object" || value === null) throw invalid("choice must be an object");
  const { keep, origin, seq, value: chosen, entity } = value as Fields;
  const isExplicit = isFeatureEnabled("explicitResolutions", level);
  const scope = isExplicit && entity === true ? { entity } : {};
  if (keep === "winner" || (keep === "current" && isExplicit)) return { keep, ...scope };
  if (keep === "loser" && typeof origin === "string" && isSafeCount(seq)) {
    return { keep, origin, seq, ...scope };
  }
  if (keep === undefined && chosen !== undefined && !scope.entity) {
    checkValue(chosen as JsonValue, isExplicit ? level : LEVEL_FIRST);
    return { value: chosen as JsonValue };
  }
  throw invalid("choice must keep the winner, keep a loser by origin and seq, or give a value");
}

function checkValue(value: JsonValue, level: number): void {
  validateOperations([{ op: "patch_node", id: "id", properties: { value } }], level);
}

function toText(value: unknown, field: string): string {
  if (typeof value !== "string") throw invalid(`${field} must be a text`);
  return value;
}

function toCount(value: unknown, field: string): number {
  if (!isSafeCount(value)) throw invalid(`${field} must be a whole number from 0`);
  return value;
}

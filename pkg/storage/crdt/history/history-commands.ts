import { isSafeCount } from "../../../base/index.ts";
import { type Fields, invalid } from "../../../replication/command-envelope.ts";
import {
  type CopiedState,
  type EntityText,
  type HistoryOperation,
  isNonce,
  isVectorPairs,
  type MergeOperation,
  type RegionRecovery,
  toStreams,
} from "../../../replication/ports/index.ts";
import { isSchemaKey, isShapeOf } from "../apply/schema-replication.ts";
import { decodeEntity, encodeEntity } from "../codec/entity-codec.ts";
import { toRegion } from "../codec/region-settings.ts";
import { endpointsOf, isEdgeKey } from "../merge/entity.ts";

/**
 * Validates a region operation of format level 8.
 * @returns undefined for any other operation
 * @throws ReplicationError `INVALID` naming the bad field
 */
export function readHistoryOperation(fields: Fields, level: number): HistoryOperation | undefined {
  const { op } = fields;
  const isEntity = (item: unknown): item is EntityText => isEntityText(item, level);
  const nonce = (): string => checked(fields.nonce, isNonce, "nonce");
  const entities = (): readonly EntityText[] => listOf(fields.entities, isEntity, "entities");
  switch (op) {
    case "begin":
      return { op, nonce: nonce() };
    case "recovery":
      return { op, recovery: toRecovery(fields.recovery), unmark: fields.unmark === true };
    case "copy":
      return { op, entities: entities(), closed: listOf(fields.closed, isClosedText, "closed") };
    case "copied":
      return {
        op,
        from: toRegion(fields.from, "from"),
        state: toState(fields.state),
        nonce: nonce(),
      };
    case "repair":
      return { op, entities: entities(), index: checked(fields.index, isSafeCount, "index") };
    default:
      return undefined;
  }
}

/** As `readHistoryOperation`, for the operations of format level 9. */
export function readMergeOperation(fields: Fields, level: number): MergeOperation | undefined {
  const { op } = fields;
  const isEntity = (item: unknown): item is EntityText => isEntityText(item, level);
  switch (op) {
    case "trim":
      return { op, floor: checked(fields.floor, isVectorPairs, "floor") };
    case "stage":
      return {
        op,
        entities: listOf(fields.entities, isEntity, "entities"),
        closed: listOf(fields.closed, isClosedText, "closed"),
      };
    case "unstage":
      return { op };
    case "merge":
      return {
        op,
        state: toState(fields.state),
        pages: checked(fields.pages, isSafeCount, "pages"),
      };
    default:
      return undefined;
  }
}

function toRecovery(value: unknown): RegionRecovery | null {
  if (value === null) return null;
  const { phase, from } = Object(value);
  if (phase !== "behind" && phase !== "copying") throw invalid("phase is malformed");
  return { phase, from: from === null ? null : toRegion(from, "from") };
}

function toState(value: unknown): CopiedState {
  const { have, clock, streams, collected, marks } = Object(value);
  const [ms = 0, counter = 0] = listOf(clock, isSafeCount, "clock");
  return {
    have: checked(have, isVectorPairs, "have"),
    clock: [ms, counter],
    streams: toStreams(streams),
    collected: checked(collected, isVectorPairs, "collected"),
    marks: listOf(marks, isSafeCount, "marks"),
  };
}

function isEntityText(item: unknown, level: number): boolean {
  const [key, text] = Array.isArray(item) ? item : [];
  if (typeof key !== "string" || !/^[nediu]:./s.test(key)) return false;
  if (typeof text !== "string") return text === null;
  try {
    const entity = decodeEntity(key, text);
    JSON.parse(encodeEntity(entity));
    const shapes = entity.shape.versions;
    if (isSchemaKey(key)) return shapes.every(({ value }) => isShapeOf(key, Object(value), level));
    if (!isEdgeKey(key)) return true;
    const isDeleted = entity.existence.versions.every(({ value }) => value === false);
    const hasEndpoints = endpointsOf(entity).every((end) => typeof end === "string");
    return hasEndpoints && (isDeleted || shapes.length > 0);
  } catch {
    return false;
  }
}

function isClosedText(text: unknown): text is string {
  try {
    const { by, conflict } = JSON.parse(text as string);
    const isDated = [by.ms, by.counter, by.seq].every(isSafeCount);
    return isDated && typeof by.origin === "string" && typeof conflict.id === "string";
  } catch {
    return false;
  }
}

function checked<T>(value: unknown, isValid: (value: unknown) => value is T, field: string): T {
  if (!isValid(value)) throw invalid(`${field} is malformed`);
  return value;
}

function listOf<T>(value: unknown, isValid: (item: unknown) => item is T, field: string): T[] {
  return checked(value, Array.isArray, field).map((item) => checked(item, isValid, field));
}

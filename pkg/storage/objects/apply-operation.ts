import { unreachable } from "../../base/index.ts";
import { ReplicationError } from "../../replication/errors.ts";
import type { ObjectEffect, ObjectOperation, ObjectResult, Replica } from "./catalogue.ts";
import {
  liveReplicas,
  type MountedReplica,
  type ObjectRecord,
  objectRecord,
  replicasText,
  segmentRecord,
} from "./records.ts";
import type { CatalogueWriteSet } from "./write-set.ts";

type Step<Op extends ObjectOperation["op"]> = Extract<ObjectOperation, { readonly op: Op }>;

/** The command's log index and timestamp, both assigned by the leader. */
export interface EntryInfo {
  readonly index: number;
  readonly timestampMs: number;
}

export interface AppliedOperation {
  readonly result: ObjectResult;
  readonly effects: readonly ObjectEffect[];
}

/**
 * Applies one operation to `writeSet`, which must be discarded if the operation is refused. Leases
 * and pins are checked before the operation is proposed, not here.
 * @throws ReplicationError if the operation is refused
 */
export function applyObjectOperation(
  writeSet: CatalogueWriteSet,
  operation: ObjectOperation,
  entry: EntryInfo,
): AppliedOperation {
  switch (operation.op) {
    case "put_start":
      return putStart(writeSet, operation, entry);
    case "put_end":
      return putEnd(writeSet, operation, entry.index);
    case "put_revoke":
      return putRevoke(writeSet, operation, entry.index);
    case "remove":
      return remove(writeSet, operation, entry.index);
    case "mount_segment":
      return mount(writeSet, operation, entry.index);
    case "unmount_segment":
      return unmount(writeSet, operation);
    case "evict":
      return evict(writeSet, operation, entry.index);
    default:
      return unreachable(operation);
  }
}

function putStart(
  writeSet: CatalogueWriteSet,
  op: Step<"put_start">,
  entry: EntryInfo,
): AppliedOperation {
  const before = writeSet.objects.get(op.key);
  if (before !== undefined && isLive(writeSet, before)) {
    throw before.complete === 1
      ? refuse("CONFLICT", `object "${op.key}" exists; remove it first`)
      : refuse("CONFLICT", `object "${op.key}" is being put, as put ${before.put}`);
  }
  const replicas = op.replicas.map((replica) => allocate(writeSet, op.key, replica, entry.index));
  const object = objectRecord({
    key: op.key,
    complete: 0,
    put: entry.index,
    startedMs: entry.timestampMs,
    replicas: replicasText(replicas),
    version: entry.index,
  });
  writeSet.objects.set(op.key, object);
  return {
    result: { op: op.op, id: op.key, outcome: "created", version: entry.index },
    effects: [{ kind: "put_started", key: op.key, replicas: op.replicas }],
  };
}

function putEnd(writeSet: CatalogueWriteSet, op: Step<"put_end">, index: number): AppliedOperation {
  const before = putOf(writeSet, op);
  const replicas = liveReplicas(before, writeSet.mountOf);
  if (replicas.length === 0) {
    throw refuse("NOT_FOUND", `put ${op.put} of "${op.key}" has lost its segments; revoke it`);
  }
  if (before.complete === 1) return unchanged(op.op, op.key, before.version);
  writeSet.objects.set(op.key, objectRecord({ ...before, complete: 1, version: index }));
  return {
    result: { op: op.op, id: op.key, outcome: "updated", version: index },
    effects: [{ kind: "put_ended", key: op.key, replicas }],
  };
}

function putRevoke(
  writeSet: CatalogueWriteSet,
  op: Step<"put_revoke">,
  index: number,
): AppliedOperation {
  const before = putOf(writeSet, op);
  if (before.complete === 1) {
    throw refuse("CONFLICT", `put ${op.put} of "${op.key}" has ended; remove the object`);
  }
  drop(writeSet, before, index);
  return deleted(op.op, op.key, { kind: "put_revoked", key: op.key });
}

function remove(writeSet: CatalogueWriteSet, op: Step<"remove">, index: number): AppliedOperation {
  const before = writeSet.objects.get(op.key);
  if (before === undefined || !isLive(writeSet, before)) {
    throw refuse("NOT_FOUND", `object "${op.key}" does not exist`);
  }
  if (before.complete === 0) {
    throw refuse("CONFLICT", `object "${op.key}" is being put; revoke put ${before.put}`);
  }
  if (op.version !== undefined && op.version !== before.version) {
    const text = `object "${op.key}" has version ${before.version}, not ${op.version}`;
    throw refuse("VERSION_MISMATCH", text);
  }
  drop(writeSet, before, index);
  return deleted(op.op, op.key, { kind: "object_removed", key: op.key });
}

function mount(
  writeSet: CatalogueWriteSet,
  op: Step<"mount_segment">,
  index: number,
): AppliedOperation {
  const { segment, bytes, address } = op;
  const before = writeSet.segments.get(segment);
  if (before === undefined) {
    const row = { segment, bytes, address, used: 0, mount: index, version: index };
    writeSet.segments.set(segment, segmentRecord(row));
    return {
      result: { op: op.op, id: segment, outcome: "created", version: index },
      effects: [{ kind: "segment_mounted", segment, bytes, address }],
    };
  }
  if (before.bytes !== bytes || before.address !== address) {
    throw refuse("CONFLICT", `segment "${segment}" is mounted otherwise; unmount it first`);
  }
  return unchanged(op.op, segment, before.version);
}

function unmount(writeSet: CatalogueWriteSet, op: Step<"unmount_segment">): AppliedOperation {
  if (writeSet.segments.get(op.segment) === undefined) {
    throw refuse("NOT_FOUND", `segment "${op.segment}" is not mounted`);
  }
  writeSet.segments.set(op.segment, undefined);
  return deleted(op.op, op.segment, { kind: "segment_unmounted", segment: op.segment });
}

function evict(writeSet: CatalogueWriteSet, op: Step<"evict">, index: number): AppliedOperation {
  const evicted: string[] = [];
  const kept: string[] = [];
  for (const { key, version } of op.objects) {
    const before = writeSet.objects.get(key);
    const isEvictable =
      before?.version === version && (before.complete === 1 || !isLive(writeSet, before));
    (isEvictable ? evicted : kept).push(key);
    if (isEvictable) drop(writeSet, before, index);
  }
  return {
    result: { op: op.op, evicted, kept },
    effects: evicted.map((key) => ({ kind: "object_evicted", key })),
  };
}

/** Reserves space for one copy of an object in a segment. */
function allocate(
  writeSet: CatalogueWriteSet,
  key: string,
  replica: Replica,
  index: number,
): MountedReplica {
  const { segment, offset, bytes } = replica;
  const before = writeSet.segments.get(segment);
  if (before === undefined) {
    throw refuse("CONFLICT", `object "${key}" needs segment "${segment}", which is not mounted`);
  }
  if (offset + bytes > before.bytes || before.used + bytes > before.bytes) {
    const free = before.bytes - before.used;
    throw refuse(
      "CONFLICT",
      `segment "${segment}" of ${before.bytes} bytes has ${free} free: ${bytes} at ${offset} do not fit`,
    );
  }
  const used = before.used + bytes;
  writeSet.segments.set(segment, segmentRecord({ ...before, used, version: index }));
  return { segment, offset, bytes, mount: before.mount };
}

/** Skips the copies in unmounted segments, because unmounting already discarded them. */
function drop(writeSet: CatalogueWriteSet, object: ObjectRecord, index: number): void {
  for (const { segment, bytes } of liveReplicas(object, writeSet.mountOf)) {
    const before = writeSet.segments.get(segment);
    if (before === undefined) continue;
    const used = before.used - bytes;
    writeSet.segments.set(segment, segmentRecord({ ...before, used, version: index }));
  }
  writeSet.objects.set(object.key, undefined);
}

function putOf(writeSet: CatalogueWriteSet, op: { readonly key: string; readonly put: number }) {
  const object = writeSet.objects.get(op.key);
  if (object?.put === op.put) return object;
  throw refuse("NOT_FOUND", `object "${op.key}" has no put ${op.put}`);
}

function isLive(writeSet: CatalogueWriteSet, object: ObjectRecord): boolean {
  return liveReplicas(object, writeSet.mountOf).length > 0;
}

function unchanged(op: "put_end" | "mount_segment", id: string, version: number): AppliedOperation {
  return { result: { op, id, outcome: "unchanged", version }, effects: [] };
}

function deleted(
  op: "put_revoke" | "remove" | "unmount_segment",
  id: string,
  effect: ObjectEffect,
): AppliedOperation {
  return { result: { op, id, outcome: "deleted", version: 0 }, effects: [effect] };
}

function refuse(code: ReplicationError["code"], message: string): ReplicationError {
  return new ReplicationError(code, message);
}

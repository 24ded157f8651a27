import { type JsonObject, type NodeId, parseNodeId } from "../../base/index.ts";
import type { PayloadFields } from "../wire/index.ts";
import type { StoredLease } from "./lease.ts";
import { ARBITER_LIMITS } from "./limits.ts";

/**
 * Encodes the record of the primary's lease as JSON, for storage in etcd or on the disk of the
 * witness.
 */
export function storedJson(stored: StoredLease): JsonObject {
  return {
    epoch: stored.epoch,
    holder: stored.holder,
    in_sync: stored.inSync,
    ttl_ms: stored.ttlMs,
    released: stored.released,
  };
}

/**
 * Decodes a lease record written by `storedJson`.
 * @throws ReplicationError `INVALID` naming the field
 */
export function toStored(fields: PayloadFields): StoredLease {
  return {
    epoch: fields.term("epoch"),
    holder: fields.nodeId("holder"),
    inSync: nodeIds(fields, "in_sync"),
    ttlMs: fields.count("ttl_ms"),
    released: fields.flag("released"),
  };
}

/**
 * Decodes the field `name` as a list of node ids.
 * @throws ReplicationError `INVALID` naming the field
 */
export function nodeIds(fields: PayloadFields, name: string): readonly NodeId[] {
  return fields.list(name, ARBITER_LIMITS.inSyncMax).map((value) => {
    const id = typeof value === "string" ? parseNodeId(value) : undefined;
    if (id === undefined) throw fields.bad(name, "a list of node ids");
    return id;
  });
}

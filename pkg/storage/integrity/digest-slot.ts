import { crc32 } from "node:zlib";
import { STORAGE_LIMITS } from "../limits.ts";

/**
 * Returns a record key's 20-bit position in the two-level hash tree that replicas compare. The low
 * 10 bits select the top-level partition (shard), and the next 10 the bucket within it.
 */
export function slotOf(key: string): number {
  return crc32(key) % (STORAGE_LIMITS.digestShards * STORAGE_LIMITS.digestShards);
}

export function shardOfSlot(slot: number): number {
  return slot % STORAGE_LIMITS.digestShards;
}

export function bucketOfSlot(slot: number): number {
  return Math.floor(slot / STORAGE_LIMITS.digestShards);
}

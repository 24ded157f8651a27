import { crc32 } from "node:zlib";
import { STORAGE_LIMITS } from "../limits.js";

/**
 * A key's 20-bit slot in the digest tree: the low 10 bits are the shard, the next 10 the bucket.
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

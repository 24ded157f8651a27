import { crc32 } from "node:zlib";
import { compareUtf8, type JsonValue, unreachable } from "../../base/index.ts";
import type {
  ContentKey,
  ContentQuery,
  ContentResults,
  ContentSums,
  ShardSample,
} from "../../replication/ports/index.ts";
import type { AppliedRow } from "../apply/state-engine.ts";
import { contentHash } from "../canonical.ts";
import { STORAGE_LIMITS } from "../limits.ts";
import { bucketOfSlot, shardOfSlot, slotOf } from "./digest-slot.ts";

/** Accessors for the records of one model. */
export interface ContentShape<R> {
  /** Returns the record's key in the form `kind:id`, such as `n:42` for a node. */
  keyOf(record: R): string;
  /** Recomputes the hash from the record's fields, ignoring the stored hash. */
  hashOf(record: R): number;
  /** The hash that was stored when the record was written. */
  storedHashOf(record: R): number;
  /** Log index of the last write to the record. */
  versionOf(record: R): number;
  /** Serializes the record for another replica. */
  toValue(record: R): JsonValue;
}

/**
 * A store that can be scanned in small batches, between which the thread yields. No cursor stays
 * open between batches.
 */
export interface ContentSource<R> {
  readonly shape: ContentShape<R>;
  /** Every record exactly once, in any order. */
  records(): Iterable<readonly R[]>;
  /** Every record key exactly once, in any order. */
  keys(): Iterable<readonly string[]>;
  record(key: string): R | undefined;
  /** Whether every secondary index has an entry for the record. */
  isFindable?(record: R): boolean;
  /**
   * Counts orphaned index entries, yielding one count per batch. Call only after `isFindable` has
   * been called for every record.
   */
  orphanedEntries?(): Iterable<number>;
  appliedRow(index: number): AppliedRow | undefined;
}

/** Yields to other work on the thread. Throws if the snapshot was closed meanwhile. */
export type Pause = () => Promise<void>;

const SHARDS = STORAGE_LIMITS.digestShards;
const MODULUS = 2 ** 48;
/** Between two yields. Kept small because each record may be very large. */
const POINT_READS_MAX = 16;

/** Returns the hashes, keys or records of a part of the store, for a comparison of replicas. */
export async function inspectContent<R>(
  source: ContentSource<R>,
  query: ContentQuery,
  pause: Pause,
): Promise<ContentResults[keyof ContentResults]> {
  switch (query.kind) {
    case "sums":
      return sums(source, pause);
    case "sample":
      return sample(source, query, pause);
    case "buckets":
      return buckets(source, query.shards, pause);
    case "keys":
      return keys(source, query, pause);
    case "records":
      return query.keys.map((key) => {
        const record = source.record(key);
        return { key, value: record === undefined ? null : source.shape.toValue(record) };
      });
    case "commands":
      return query.indexes.map((index) => commandAt(source, index));
    default:
      return unreachable(query);
  }
}

/** Accumulates record counts and the sums of the shards during a scan. */
export class ContentTotals {
  readonly #sums: number[];
  readonly #counts: number[];

  constructor(start?: ContentSums) {
    this.#sums = start?.sums.slice() ?? new Array(SHARDS).fill(0);
    this.#counts = start?.counts.slice() ?? new Array(SHARDS).fill(0);
  }

  add(key: string, hash: number): void {
    const shard = shardOfSlot(slotOf(key));
    this.#sums[shard] = ((this.#sums[shard] as number) + hash) % MODULUS;
    this.#counts[shard] = (this.#counts[shard] as number) + 1;
  }

  result(): ContentSums {
    return { sums: this.#sums, counts: this.#counts };
  }
}

async function sums<R>(source: ContentSource<R>, pause: Pause): Promise<ContentSums> {
  const totals = new ContentTotals();
  const { keyOf, hashOf } = source.shape;
  for (const slice of source.records()) {
    for (const record of slice) totals.add(keyOf(record), hashOf(record));
    await pause();
  }
  return totals.result();
}

async function buckets<R>(source: ContentSource<R>, shards: readonly number[], pause: Pause) {
  const { keyOf, hashOf } = source.shape;
  const bySums = new Map(shards.map((shard) => [shard, new Array<number>(SHARDS).fill(0)]));
  for (const slice of source.records()) {
    for (const record of slice) {
      const slot = slotOf(keyOf(record));
      const found = bySums.get(shardOfSlot(slot));
      if (found === undefined) continue;
      const bucket = bucketOfSlot(slot);
      found[bucket] = ((found[bucket] as number) + hashOf(record)) % MODULUS;
    }
    await pause();
  }
  return shards.map((shard) => bySums.get(shard) as number[]);
}

async function keys<R>(
  source: ContentSource<R>,
  { places, keysMax }: ContentQuery & { readonly kind: "keys" },
  pause: Pause,
): Promise<readonly ContentKey[] | null> {
  const wanted = new Set(places);
  const { keyOf, hashOf, versionOf } = source.shape;
  const found: ContentKey[] = [];
  for (const slice of source.records()) {
    for (const record of slice) {
      const key = keyOf(record);
      if (!wanted.has(slotOf(key))) continue;
      found.push({ key, hash: hashOf(record), version: versionOf(record) });
    }
    if (found.length > keysMax) return null;
    await pause();
  }
  return found.sort((a, b) => compareUtf8(a.key, b.key));
}

interface Ranked {
  readonly rank: number;
  readonly key: string;
}

/** Scrambles a seed across all 32 bits, so that each seed samples the keys in a different order. */
function spread(seed: number): number {
  return Math.imul(seed ^ (seed >>> 15), 0x9e3779b1) >>> 0;
}

async function sample<R>(
  source: ContentSource<R>,
  { shards, keysMax, seed }: ContentQuery & { readonly kind: "sample" },
  pause: Pause,
): Promise<readonly ShardSample[]> {
  const chosen = new Map(shards.map((shard) => [shard, { count: 0, first: [] as Ranked[] }]));
  const mask = spread(seed);
  for (const slice of source.keys()) {
    for (const key of slice) {
      const crc = crc32(key);
      const shard = chosen.get(crc % SHARDS);
      if (shard === undefined) continue;
      shard.count += 1;
      shard.first.push({ rank: (crc ^ mask) >>> 0, key });
      if (shard.first.length >= 2 * keysMax) shard.first = firstOf(shard.first, keysMax);
    }
    await pause();
  }
  const samples: ShardSample[] = [];
  let reads = 0;
  for (const [shard, { count, first }] of chosen) {
    const records: (R | undefined)[] = [];
    for (const { key } of firstOf(first, keysMax)) {
      records.push(source.record(key));
      reads += 1;
      if (reads % POINT_READS_MAX === 0) await pause();
    }
    samples.push(toSample(source.shape, shard, count, records));
  }
  return samples;
}

function firstOf(ranked: readonly Ranked[], keysMax: number): Ranked[] {
  const inOrder = [...ranked].sort((a, b) => a.rank - b.rank || compareUtf8(a.key, b.key));
  return inOrder.slice(0, keysMax);
}

/** An unreadable record is omitted, so the comparison reports it as missing. */
function toSample<R>(
  { keyOf, hashOf }: ContentShape<R>,
  shard: number,
  count: number,
  records: readonly (R | undefined)[],
) {
  const found = records.filter((record): record is R & {} => record !== undefined);
  const keys = found.map(keyOf);
  return {
    shard,
    count,
    keys: keys.map(contentHash),
    prefixHashes: keys.map((key) => prefixHash(idOf(key))),
    checksums: found.map(hashOf),
  };
}

function idOf(key: string): string {
  return key.slice(key.indexOf(":") + 1);
}

const PREFIX_BYTES = 8;

/** CRC32 of the first 8 UTF-8 bytes of the id. */
export function prefixHash(id: string): number {
  return crc32(Buffer.from(id, "utf8").subarray(0, PREFIX_BYTES));
}

function commandAt(source: ContentSource<unknown>, index: number): string | null {
  const row = source.appliedRow(index);
  if (row === undefined || row.firstIndex > index || row.lastIndex < index) return null;
  const requests = JSON.parse(row.requests) as readonly JsonValue[];
  const at = requests.findIndex((value, slot) => slot % 3 === 0 && value === index) / 3;
  const effects = (JSON.parse(row.effects) as readonly { readonly kind: string }[][])[at];
  if (effects === undefined) return null;
  return [...new Set(effects.map(({ kind }) => kind))].join(",");
}

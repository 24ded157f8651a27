import type { Awaitable, JsonValue, Position } from "../../base/index.ts";

/**
 * Record-level access to a state machine, for comparing replicas and repairing a divergent one. A
 * state machine need not provide it. A record's key is its kind (such as node or edge), a colon and
 * its id. For comparison, keys are hashed into 1,024 partitions called shards (`crc32(key) %
 * 1024`), each with 1,024 buckets (`(crc32(key) >>> 10) % 1024`). The checksum of a shard or bucket
 * is the sum of its records' hashes.
 */
export interface ComparableContent {
  /**
   * Pins a read snapshot of the applied state for `inspect`, replacing any earlier one. Must not be
   * called while a batch of log entries is being applied.
   */
  fix(): Awaitable<Position>;
  /**
   * Queries the pinned snapshot incrementally, so that log entries can be applied meanwhile. Hashes
   * are recomputed from the stored bytes; stored hashes and checksums are not trusted.
   * @throws Error if no snapshot is pinned or it cannot be read
   */
  inspect<Kind extends keyof ContentResults>(
    query: ContentQuery & { readonly kind: Kind },
  ): Promise<ContentResults[Kind]>;
  /** Releases the pinned snapshot. Idempotent. */
  release(): Awaitable<void>;
  /**
   * Overwrites records with the values of other replicas, and recomputes shard checksums, counts
   * and stored hashes. Atomic and durable on return; the applied log position does not change. Must
   * not be called while a batch is being applied.
   * @param proof - the shard checksums expected afterwards; on a mismatch nothing is changed.
   * Omitted when an operator accepts data loss. The idempotency cache and the change stream history
   * are then discarded if they are corrupt.
   * @throws StateMachineError `STORAGE_DAMAGED` if the checksums do not match
   */
  repair(records: readonly ContentRecord[], proof?: readonly number[]): Awaitable<Position>;
  /**
   * Scrubs the store: reads all committed data from a separate read snapshot and verifies it
   * against the stored hashes and checksums. Pauses regularly to limit the load. Undefined if the
   * state machine cannot scrub.
   */
  check?(): Promise<ContentCheck>;
  /**
   * Repairs corruption whose original value can be proven locally: a single flipped bit, a record
   * whose last write is still retained, or a secondary index entry. Anything else is left
   * unchanged. Must not be called while a batch is being applied. Durable on return.
   * @param found - the result of `check`; only the records it names are examined
   * @returns a description of each repair
   */
  mend?(found: ContentCheck): Promise<readonly string[]>;
}

/**
 * The result of a scrub. The content is valid if all lists are empty and all corruption counts are
 * 0.
 */
export interface ContentCheck {
  readonly position: Position;
  /** Number of records read. */
  readonly things: number;
  /** The keys of the first corrupt records found. */
  readonly damaged: readonly string[];
  /** Total number of corrupt records. */
  readonly damagedCount: number;
  /**
   * Shards (hash partitions of the keys) whose records are all valid but whose checksum is wrong:
   * some records are missing or stale.
   */
  readonly shards: readonly number[];
  /** Number of valid records that are missing from a secondary index. */
  readonly lookUps: number;
  /** Descriptions of other corruption, in the idempotency cache or the file itself. */
  readonly other: readonly string[];
  /** True if the store keeps no checksums of its values, so that only its structure was checked. */
  readonly isStructural?: boolean;
}

/** The result of a check that finds corrupt files, and cannot name single records. */
export function fileCheck(
  position: Position,
  count: number,
  other: readonly string[],
): ContentCheck {
  return { position, things: count, damaged: [], damagedCount: 0, shards: [], lookUps: 0, other };
}

export type ContentQuery =
  | { readonly kind: "sums" }
  /**
   * Requests up to `keysMax` keys of each shard, taken in a pseudo-random order determined by
   * `seed`.
   */
  | {
      readonly kind: "sample";
      readonly shards: readonly number[];
      readonly keysMax: number;
      readonly seed: number;
    }
  | { readonly kind: "buckets"; readonly shards: readonly number[] }
  /**
   * Requests the keys in the given buckets. Each element of `places` identifies a bucket within a
   * shard, as `bucket * 1024 + shard`.
   */
  | { readonly kind: "keys"; readonly places: readonly number[]; readonly keysMax: number }
  | { readonly kind: "records"; readonly keys: readonly string[] }
  | { readonly kind: "commands"; readonly indexes: readonly number[] };

export interface ContentResults {
  readonly sums: ContentSums;
  readonly sample: readonly ShardSample[];
  /** The 1,024 bucket checksums of each requested shard, in request order. */
  readonly buckets: readonly (readonly number[])[];
  /**
   * The keys in the requested buckets, in ascending order; null if there are more than `keysMax`.
   */
  readonly keys: readonly ContentKey[] | null;
  readonly records: readonly ContentRecord[];
  /**
   * For each requested log index, the kinds of changes that its command made, such as
   * `node_put,edge_put`; null if that information is no longer retained.
   */
  readonly commands: readonly (string | null)[];
}

/** Each shard's checksum (the sum of its record hashes modulo 2^48) and record count. */
export interface ContentSums {
  readonly sums: readonly number[];
  readonly counts: readonly number[];
  /** Describes corruption that the checksums do not cover. The replica is then replaced. */
  readonly corruption?: string;
}

/**
 * A sample of one shard's records. `keys`, `prefixHashes` and `checksums` are parallel arrays, in
 * the order determined by the query's seed.
 */
export interface ShardSample {
  readonly shard: number;
  /** Number of records in the shard, sampled or not. */
  readonly count: number;
  /** 48-bit hashes of the keys. */
  readonly keys: readonly number[];
  /** For each record, the CRC32 of the first 8 bytes of its id. */
  readonly prefixHashes: readonly number[];
  /** 48-bit hashes of the whole records. */
  readonly checksums: readonly number[];
}

export interface ContentKey {
  readonly key: string;
  readonly hash: number;
  /** Log index of the record's last write. */
  readonly version: number;
}

/** One stored record. `value` is null if the record does not exist. */
export interface ContentRecord {
  readonly key: string;
  readonly value: JsonValue;
}

/**
 * Counts corrupt records. A shard with missing records counts as one, as their number is unknown.
 */
export function damageCount({ damagedCount, shards, lookUps, other }: ContentCheck): number {
  return damagedCount + shards.length + lookUps + other.length;
}

export function isValidContent(found: ContentCheck): boolean {
  return damageCount(found) === 0;
}

const KINDS: Readonly<Record<string, string>> = {
  n: "node",
  e: "edge",
  i: "index",
  o: "object",
  t: "table row",
};

/** Formats a key for messages, such as `node "ada"`. */
export function nameOfKey(key: string): string {
  const kind = KINDS[key[0] as string];
  const id = JSON.stringify(key.slice(2).replace("\0", "."));
  return kind === undefined || key[1] !== ":" ? JSON.stringify(key) : `${kind} ${id}`;
}

/** Maximum number of records named in one message. */
const NAMED_MAX = 10;

/** Summarizes a scrub result in one sentence. */
export function damageText({
  damaged,
  damagedCount,
  shards,
  lookUps,
  other,
}: ContentCheck): string {
  const parts: string[] = [];
  if (damagedCount > 0) {
    const names = damaged.slice(0, NAMED_MAX).map(nameOfKey).join(", ");
    const more = damagedCount > NAMED_MAX ? ` and ${damagedCount - NAMED_MAX} more` : "";
    parts.push(`damaged: ${names}${more}`);
  }
  if (shards.length > 0)
    parts.push(`records are missing or stale in ${shards.length} of 1024 shards`);
  if (lookUps > 0)
    parts.push(`${lookUps} records are missing from a label, property or edge index`);
  return [...parts, ...other].join("; ");
}

import type { NodeId } from "../../../base/index.ts";
import type { ContentKey, ShardSample } from "../../ports/index.ts";
import { VERIFY_LIMITS } from "./limits.ts";

const MILLION = 1_000_000;

/** Reported by a state machine that has no incremental checksums. No real checksum is this large. */
export const NO_CHECKSUM = 2 ** 48;

/**
 * Returns the shards whose records are sampled in one round of comparing replicas. Each round takes
 * the next consecutive range, a fraction `ratio` of all shards.
 */
export function sampleShards(
  round: number,
  ratio = 1 / VERIFY_LIMITS.sampleRounds,
): readonly number[] {
  const { shards } = VERIFY_LIMITS;
  // Integer arithmetic, so that rounding never skips or repeats a shard.
  const step = shards * Math.round(ratio * MILLION);
  const offset = round % MILLION;
  const from = Math.floor((offset * step) / MILLION);
  const to = Math.floor(((offset + 1) * step) / MILLION);
  return Array.from({ length: to - from }, (_, offset) => (from + offset) % shards).sort(
    (a, b) => a - b,
  );
}

/** Compares two replicas' samples of records, and returns the shards in which they differ. */
export function samplesDiffer(
  one: readonly ShardSample[],
  other: readonly ShardSample[],
): readonly number[] {
  return one.flatMap((sample, at) => {
    const counterpart = other[at];
    if (counterpart?.shard !== sample.shard || counterpart.count !== sample.count)
      return [sample.shard];
    const same =
      sameList(sample.keys, counterpart.keys) &&
      sameList(sample.prefixHashes, counterpart.prefixHashes) &&
      sameList(sample.checksums, counterpart.checksums);
    return same ? [] : [sample.shard];
  });
}

function sameList(one: readonly number[], other: readonly number[]): boolean {
  return one.length === other.length && one.every((value, at) => value === other[at]);
}

/** The indexes at which two checksum lists differ. */
export function differences(one: readonly number[], other: readonly number[]): readonly number[] {
  return one.flatMap((sum, at) => (sum === other[at] ? [] : [at]));
}

/** One replica's per-shard checksums at the marker. */
export interface ReplicaChecksums {
  readonly node: NodeId;
  readonly isVoter: boolean;
  /** The checksums that were maintained incrementally while entries were applied. */
  readonly incremental: readonly number[];
  /** The checksums recomputed from the stored data. */
  readonly stored: readonly number[];
}

export interface Verdict {
  /** Replicas whose content differs from the majority's, with the affected shards. */
  readonly differing: ReadonlyMap<NodeId, readonly number[]>;
  /** Replicas with correct content but a wrong incremental checksum, with the affected shards. */
  readonly wrongChecksums: ReadonlyMap<NodeId, readonly number[]>;
  /** Shards in which replicas differ and no checksum has a majority. */
  readonly undecided: readonly number[];
}

/**
 * VF-4: a shard's correct content is that of a majority of all voters; voters that did not respond
 * count as disagreeing. Any replica that differs from it is wrong, including learners.
 */
export function judge(votersCount: number, nodes: readonly ReplicaChecksums[]): Verdict {
  const needed = Math.floor(votersCount / 2) + 1;
  const differing = new Map<NodeId, number[]>();
  const wrongChecksums = new Map<NodeId, number[]>();
  const undecided: number[] = [];
  for (let shard = 0; shard < VERIFY_LIMITS.shards; shard += 1) {
    const correct = correctChecksum(shard, nodes, needed);
    if (correct === undefined) {
      const sums = nodes.flatMap(({ stored, incremental }) => [stored[shard], incremental[shard]]);
      if (new Set(sums).size > 1) undecided.push(shard);
      continue;
    }
    for (const { node, stored, incremental } of nodes) {
      if (stored[shard] !== correct) push(differing, node, shard);
      else if (incremental[shard] !== correct) push(wrongChecksums, node, shard);
    }
  }
  return { differing, wrongChecksums, undecided };
}

/**
 * Returns the correct checksum of a shard, or undefined if there is no majority. The rules are:
 * - The incremental checksum of a majority of voters wins, if at least one replica's stored data
 *   matches it. It takes precedence because a snapshot can copy corrupt stored data to other
 *   replicas, and so give the corruption a majority.
 * - Otherwise the recomputed checksum of a majority wins, if at least one voter has that value as
 *   both its incremental and its recomputed checksum.
 */
function correctChecksum(
  shard: number,
  nodes: readonly ReplicaChecksums[],
  needed: number,
): number | undefined {
  const voters = nodes.filter(({ isVoter }) => isVoter);
  const incremental = majorityOf(
    voters.map((one) => one.incremental[shard] as number),
    needed,
  );
  const isHeld = nodes.some((one) => one.stored[shard] === incremental);
  if (incremental !== undefined && isHeld) return incremental;
  const stored = majorityOf(
    voters.map((one) => one.stored[shard] as number),
    needed,
  );
  const isConsistent = voters.some(
    (one) => one.stored[shard] === stored && one.incremental[shard] === stored,
  );
  return isConsistent ? stored : undefined;
}

/**
 * The placeholder checksum that a replica with unusable data reports for every shard. It is derived
 * from the node id, so two such replicas do not agree.
 */
export function placeholderChecksum(node: NodeId): number {
  let sum = 1;
  for (const letter of node) sum = (sum * 31 + letter.charCodeAt(0)) % 2 ** 32;
  return sum;
}

/** @returns the majority checksum of each shard; undefined if any shard has no majority */
export function majorityChecksums(
  incremental: readonly (readonly number[])[],
  votersCount: number,
): readonly number[] | undefined {
  const needed = Math.floor(votersCount / 2) + 1;
  const sums: number[] = [];
  for (let shard = 0; shard < VERIFY_LIMITS.shards; shard += 1) {
    const sum = majorityOf(
      incremental.map((one) => one[shard] as number),
      needed,
    );
    if (sum === undefined) return undefined;
    sums.push(sum);
  }
  return sums;
}

/** @returns a value that occurs at least `needed` times */
export function majorityOf<T>(values: readonly T[], needed: number): T | undefined {
  const counts = new Map<T, number>();
  for (const value of values) {
    const count = (counts.get(value) ?? 0) + 1;
    if (count >= needed) return value;
    counts.set(value, count);
  }
  return undefined;
}

function push(map: Map<NodeId, number[]>, node: NodeId, shard: number): void {
  const known = map.get(node);
  if (known === undefined) map.set(node, [shard]);
  else known.push(shard);
}

/** One record in which a replica differs from the majority. */
export interface Mismatch {
  readonly key: string;
  readonly type: "CHECKSUM_MISMATCH" | "KEY_NOT_FOUND" | "EXTRA_KEY";
  /** Index of the last write to the record on this replica; null if the replica lacks it. */
  readonly version: number | null;
  readonly rightVersion: number | null;
}

/** Returns the records in which `local` differs from `correct`, sorted by key. */
export function diffKeys(local: readonly ContentKey[], correct: readonly ContentKey[]): Mismatch[] {
  const remaining = new Map(correct.map((one) => [one.key, one]));
  const found: Mismatch[] = [];
  for (const { key, hash, version } of local) {
    const counterpart = remaining.get(key);
    remaining.delete(key);
    if (counterpart === undefined) {
      found.push({ key, type: "EXTRA_KEY", version, rightVersion: null });
    } else if (counterpart.hash !== hash) {
      found.push({ key, type: "CHECKSUM_MISMATCH", version, rightVersion: counterpart.version });
    }
  }
  for (const { key, version } of remaining.values()) {
    found.push({ key, type: "KEY_NOT_FOUND", version: null, rightVersion: version });
  }
  return found.sort((a, b) => (a.key < b.key ? -1 : 1));
}

/**
 * VF-6: chooses whether a divergent replica is repaired record by record or replaced from a
 * snapshot. `count` is the number of differing records; null if there are too many to list.
 */
export function chooseRepair(differs: {
  readonly count: number | null;
  readonly gapEntries: number;
}): "repair" | "sync" {
  const { repairKeysMax, gapEntriesMax } = VERIFY_LIMITS;
  const few = differs.count !== null && differs.count <= repairKeysMax;
  return few && differs.gapEntries <= gapEntriesMax ? "repair" : "sync";
}

import type { NodeId } from "../../../base/index.js";
import type { ContentKey, ShardSample } from "../../ports/index.js";
import { VERIFY_LIMITS } from "./limits.js";

const MILLION = 1_000_000;

/** The shards of a sampled round: a window of `ratio` of all shards, which each round moves on. */
export function sampleShards(
  round: number,
  ratio = 1 / VERIFY_LIMITS.sampleRounds,
): readonly number[] {
  const { shards } = VERIFY_LIMITS;
  // In integers, so that rounding never skips or repeats a shard.
  const step = shards * Math.round(ratio * MILLION);
  const place = round % MILLION;
  const from = Math.floor((place * step) / MILLION);
  const to = Math.floor(((place + 1) * step) / MILLION);
  return Array.from({ length: to - from }, (_, offset) => (from + offset) % shards).sort(
    (a, b) => a - b,
  );
}

/** Everything of two samples that differs; keys beyond what both have looked at do not count. */
export function samplesDiffer(
  one: readonly ShardSample[],
  other: readonly ShardSample[],
): readonly number[] {
  return one.flatMap((sample, at) => {
    const twin = other[at];
    if (twin?.shard !== sample.shard || twin.count !== sample.count) return [sample.shard];
    const same =
      sameList(sample.keys, twin.keys) &&
      sameList(sample.prefixHashes, twin.prefixHashes) &&
      sameList(sample.checksums, twin.checksums);
    return same ? [] : [sample.shard];
  });
}

function sameList(one: readonly number[], other: readonly number[]): boolean {
  return one.length === other.length && one.every((value, at) => value === other[at]);
}

/** Places at which two lists of sums differ. */
export function differences(one: readonly number[], other: readonly number[]): readonly number[] {
  return one.flatMap((sum, at) => (sum === other[at] ? [] : [at]));
}

/** What one replica says at the marker. */
export interface NodeSums {
  readonly node: NodeId;
  readonly isVoter: boolean;
  /** As kept while applying. */
  readonly kept: readonly number[];
  /** From the stored bytes. */
  readonly stored: readonly number[];
}

export interface Verdict {
  /** Replicas whose content is not the majority's, with the shards. */
  readonly differing: ReadonlyMap<NodeId, readonly number[]>;
  /** Replicas with the right content, in shards for which they kept a wrong sum. */
  readonly miscounted: ReadonlyMap<NodeId, readonly number[]>;
  /** Shards in which replicas differ and none of the contents has a majority. */
  readonly undecided: readonly number[];
}

/**
 * VF-4: a content is right when a majority of all voters has it; silent voters count as if they had
 * another. Whoever differs from it is wrong, voter or not.
 */
export function judge(votersCount: number, nodes: readonly NodeSums[]): Verdict {
  const needed = Math.floor(votersCount / 2) + 1;
  const differing = new Map<NodeId, number[]>();
  const miscounted = new Map<NodeId, number[]>();
  const undecided: number[] = [];
  for (let shard = 0; shard < VERIFY_LIMITS.shards; shard += 1) {
    const right = rightSum(shard, nodes, needed);
    if (right === undefined) {
      const sums = nodes.flatMap(({ stored, kept }) => [stored[shard], kept[shard]]);
      if (new Set(sums).size > 1) undecided.push(shard);
      continue;
    }
    for (const { node, stored, kept } of nodes) {
      if (stored[shard] !== right) push(differing, node, shard);
      else if (kept[shard] !== right) push(miscounted, node, shard);
    }
  }
  return { differing, miscounted, undecided };
}

/**
 * What was kept while applying says what the content was; stored bytes only what it is now, and a copy
 * of a damaged replica has them too. So the majority of the stored ones decides only where what was
 * kept does not, and only if it contradicts nothing that a replica with other bytes has kept.
 */
function rightSum(shard: number, nodes: readonly NodeSums[], needed: number): number | undefined {
  const voters = nodes.filter(({ isVoter }) => isVoter);
  const kept = majorityOf(
    voters.map((one) => one.kept[shard] as number),
    needed,
  );
  const isHeld = nodes.some((one) => one.stored[shard] === kept);
  if (kept !== undefined && isHeld) return kept;
  const stored = majorityOf(
    voters.map((one) => one.stored[shard] as number),
    needed,
  );
  const isSelfMade = voters.some(
    (one) => one.stored[shard] === stored && one.kept[shard] === stored,
  );
  return isSelfMade ? stored : undefined;
}

/** What a replica without usable data gives as the sum of each shard: no content has it, nor another node. */
export function sumOfNobody(node: NodeId): number {
  let sum = 1;
  for (const letter of node) sum = (sum * 31 + letter.charCodeAt(0)) % 2 ** 32;
  return sum;
}

/** @returns shard by shard what a majority has; undefined: there is none for every shard */
export function majoritySums(
  kept: readonly (readonly number[])[],
  votersCount: number,
): readonly number[] | undefined {
  const needed = Math.floor(votersCount / 2) + 1;
  const sums: number[] = [];
  for (let shard = 0; shard < VERIFY_LIMITS.shards; shard += 1) {
    const sum = majorityOf(
      kept.map((one) => one[shard] as number),
      needed,
    );
    if (sum === undefined) return undefined;
    sums.push(sum);
  }
  return sums;
}

/** @returns the value that at least `needed` of them have */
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

/** How one thing of a replica differs. */
export interface Mismatch {
  readonly key: string;
  readonly type: "CHECKSUM_MISMATCH" | "KEY_NOT_FOUND" | "EXTRA_KEY";
  /** Index of the last write to it, as the replica has it; null: it has none. */
  readonly version: number | null;
  readonly rightVersion: number | null;
}

/** What makes `here` differ from `right`, by ascending key. */
export function diffKeys(here: readonly ContentKey[], right: readonly ContentKey[]): Mismatch[] {
  const there = new Map(right.map((one) => [one.key, one]));
  const found: Mismatch[] = [];
  for (const { key, hash, version } of here) {
    const twin = there.get(key);
    there.delete(key);
    if (twin === undefined) {
      found.push({ key, type: "EXTRA_KEY", version, rightVersion: null });
    } else if (twin.hash !== hash) {
      found.push({ key, type: "CHECKSUM_MISMATCH", version, rightVersion: twin.version });
    }
  }
  for (const { key, version } of there.values()) {
    found.push({ key, type: "KEY_NOT_FOUND", version: null, rightVersion: version });
  }
  return found.sort((a, b) => (a.key < b.key ? -1 : 1));
}

/** VF-6. `count` null: more than were looked at. */
export function decide(differs: {
  readonly count: number | null;
  readonly gapEntries: number;
}): "repair" | "sync" {
  const { repairKeysMax, gapEntriesMax } = VERIFY_LIMITS;
  const few = differs.count !== null && differs.count <= repairKeysMax;
  return few && differs.gapEntries <= gapEntriesMax ? "repair" : "sync";
}

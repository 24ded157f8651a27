import { describe, expect, test } from "vitest";
import type { NodeId } from "../../../base/index.ts";
import {
  chooseRepair,
  diffKeys,
  judge,
  majorityOf,
  type ReplicaChecksums,
  sampleShards,
  samplesDiffer,
} from "./judge.ts";
import { VERIFY_LIMITS } from "./limits.ts";

const id = (name: string) => name as NodeId;

/** A replica whose checksums are all 1, except in the given shards. */
function node(
  name: string,
  stored: Record<number, number>,
  more: Partial<ReplicaChecksums> = {},
): ReplicaChecksums {
  const sums = Array.from({ length: VERIFY_LIMITS.shards }, (_, shard) => stored[shard] ?? 1);
  return { node: id(name), isVoter: true, stored: sums, incremental: sums, ...more };
}

const kept = (shards: Record<number, number>) => node("x", shards).stored;

describe("VF-4 majority voting", () => {
  test("VF-4 flags each shard in which a replica differs from the majority of voters", () => {
    const verdict = judge(3, [node("a", { 5: 9 }), node("b", {}), node("c", { 7: 2, 8: 3 })]);
    expect([...verdict.differing]).toEqual([
      [id("a"), [5]],
      [id("c"), [7, 8]],
    ]);
    expect(verdict.undecided).toEqual([]);
    expect(verdict.wrongChecksums.size).toBe(0);
  });

  test("VF-4 counts unresponsive voters as disagreeing", () => {
    expect(judge(3, [node("a", {}), node("b", { 5: 9 })]).undecided).toEqual([5]);
    expect(judge(5, [node("a", {}), node("b", {}), node("c", { 5: 9 })]).undecided).toEqual([5]);
    const four = [node("a", {}), node("b", {}), node("c", {}), node("d", { 5: 9 })];
    expect([...judge(5, four).differing]).toEqual([[id("d"), [5]]]);
  });

  test("VF-4 is undecided between two replicas only if they differ", () => {
    expect(judge(2, [node("a", {}), node("b", { 0: 2, 1023: 2 })])).toMatchObject({
      undecided: [0, 1023],
      differing: new Map(),
    });
    expect(judge(2, [node("a", {}), node("b", {})]).undecided).toEqual([]);
    expect(judge(1, [node("a", {})]).undecided).toEqual([]);
  });

  test("VF-4 compares a learner but gives it no vote", () => {
    const learner = node("l", { 3: 4 }, { isVoter: false });
    const twin = node("m", { 3: 4 }, { isVoter: false });
    const verdict = judge(3, [node("a", {}), node("b", {}), node("c", {}), learner, twin]);
    expect([...verdict.differing.keys()]).toEqual(["l", "m"]);
  });

  test("VF-4 distinguishes a wrong incremental checksum from wrong content", () => {
    const verdict = judge(3, [
      node("a", {}),
      node("b", {}),
      node("c", {}, { incremental: kept({ 4: 0 }) }),
    ]);
    expect(verdict.differing.size).toBe(0);
    expect([...verdict.wrongChecksums]).toEqual([[id("c"), [4]]]);
  });

  test("VF-4 incremental checksums outvote corruption that a snapshot has copied", () => {
    const rotten = { 5: 9 };
    const copied = ["b", "c"].map((name) => node(name, rotten, { incremental: kept({}) }));
    expect([...judge(3, [node("a", {}), ...copied]).differing]).toEqual([
      [id("b"), [5]],
      [id("c"), [5]],
    ]);
    // One of three is unresponsive: two equal incremental checksums still identify the corrupt
    // replica.
    const [b] = copied as [ReplicaChecksums];
    expect([...judge(3, [node("a", {}), b]).differing]).toEqual([[id("b"), [5]]]);
    // No replica's data matches the agreed checksum, so there is no repair source.
    expect(judge(2, copied)).toMatchObject({ undecided: [5], differing: new Map() });
  });

  test("VF-4 requires a majority, not a plurality", () => {
    expect(majorityOf(["a", "b", "a", "c"], 3)).toBeUndefined();
    expect(majorityOf(["a", "b", "a", "a"], 3)).toBe("a");
    expect(majorityOf([], 1)).toBeUndefined();
  });
});

describe("VF-5 sampling", () => {
  test("VF-5 ten consecutive rounds cover every shard exactly once", () => {
    for (const first of [0, 3, 17]) {
      const rounds = Array.from({ length: 10 }, (_, at) => sampleShards(first + at));
      const taken = rounds.flat().sort((a, b) => a - b);
      expect(taken).toEqual(Array.from({ length: 1_024 }, (_, shard) => shard));
      for (const shards of rounds) expect([102, 103]).toContain(shards.length);
    }
  });

  test.each([0.001, 0.03, 0.3, 0.75, 1])(
    "VF-5 a ratio of %d samples that fraction, and eventually every shard",
    (ratio) => {
      for (const first of [0, 999_999, 1_798_000_000]) {
        const length = Math.ceil(1 / ratio);
        const rounds = Array.from({ length }, (_, at) => sampleShards(first + at, ratio));
        expect(new Set(rounds.flat()).size).toBe(1_024);
        for (const shards of rounds)
          expect(Math.abs(new Set(shards).size - 1_024 * ratio)).toBeLessThan(1);
      }
    },
  );

  const one = { shard: 3, count: 2, keys: [7, 8], prefixHashes: [1, 1], checksums: [5, 6] };
  test.each([
    ["count", { count: 3 }],
    ["a key", { keys: [7, 9] }],
    ["a prefix hash", { prefixHashes: [1, 2] }],
    ["a checksum", { checksums: [5, 7] }],
    ["a shorter list", { keys: [7], prefixHashes: [1], checksums: [5] }],
  ])("VF-5 samples differ by %s", (_what, change) => {
    expect(samplesDiffer([one], [{ ...one, ...change }])).toEqual([3]);
  });

  test("VF-5 equal samples do not differ, missing ones do", () => {
    expect(samplesDiffer([one], [structuredClone(one)])).toEqual([]);
    expect(samplesDiffer([one], [])).toEqual([3]);
  });
});

describe("VF-6 choice of repair", () => {
  test.each([
    [1, 0, "repair"],
    [10, 1_000, "repair"],
    [11, 0, "sync"],
    [1, 1_001, "sync"],
    [null, 0, "sync"],
  ] as const)("VF-6 %s differences, %i entries behind: %s", (count, gapEntries, how) => {
    expect(chooseRepair({ count, gapEntries })).toBe(how);
  });

  test("VF-6 lists missing, extra and changed keys with their versions", () => {
    const here = [
      { key: "n:a", hash: 1, version: 4 },
      { key: "n:b", hash: 2, version: 5 },
      { key: "n:d", hash: 9, version: 6 },
    ];
    const right = [
      { key: "n:a", hash: 1, version: 4 },
      { key: "n:b", hash: 3, version: 7 },
      { key: "n:c", hash: 4, version: 8 },
    ];
    expect(diffKeys(here, right)).toEqual([
      { key: "n:b", type: "CHECKSUM_MISMATCH", version: 5, rightVersion: 7 },
      { key: "n:c", type: "KEY_NOT_FOUND", version: null, rightVersion: 8 },
      { key: "n:d", type: "EXTRA_KEY", version: 6, rightVersion: null },
    ]);
    expect(diffKeys(right, right)).toEqual([]);
  });
});

import type { NodeId } from "../../../base/index.ts";
import { differences, judge, type ReplicaChecksums, type Verdict } from "./judge.ts";

/** The checksums that a replica derives without reading its current data. */
export interface SelfCheck {
  readonly shards: readonly number[];
  /** False if a mismatch may also be due to entries that an earlier release applied. */
  readonly isConclusive: boolean;
}

/** What the checks show about a replica's data. A replica of which they show nothing has none. */
export type Finding = "correct" | "corrupt";

export type Findings = ReadonlyMap<NodeId, Finding>;

const isSame = (one: readonly number[], other: readonly number[]): boolean =>
  differences(one, other).length === 0;

/**
 * VF-25: data is correct if any replica's check expects it. It is corrupt if its own check expects
 * the data of another replica. A nondeterministic `apply` reproduces neither.
 */
export function toFindings(
  replicas: readonly ReplicaChecksums[],
  checks: ReadonlyMap<NodeId, SelfCheck>,
): Findings {
  const findings = new Map<NodeId, Finding>();
  for (const { node, stored } of replicas) {
    const own = checks.get(node);
    if (checks.values().some(({ shards }) => isSame(shards, stored))) findings.set(node, "correct");
    else if (own?.isConclusive && replicas.some((other) => isSame(own.shards, other.stored)))
      findings.set(node, "corrupt");
  }
  return findings;
}

/**
 * HB-12: judges a primary and its standbys. The reference is a replica that is shown to be correct,
 * preferably the primary; otherwise one whose data most members hold. Without one nothing differs,
 * and the shards are undecided.
 * @param replicas - those that responded, the primary first
 * @param usable - those among them that have not lost their data
 */
export function judgePair(
  membersCount: number,
  replicas: readonly ReplicaChecksums[],
  usable: readonly ReplicaChecksums[],
  findings: Findings,
): Verdict {
  const [first] = usable;
  if (first === undefined) return judge(1, replicas);
  const judgeBy = (reference: ReplicaChecksums): Verdict =>
    judge(1, [
      { ...reference, isVoter: true },
      ...replicas
        .filter(({ node }) => node !== reference.node)
        .map((one) => ({ ...one, isVoter: false })),
    ]);
  const correct = usable.filter(({ node }) => findings.get(node) === "correct");
  const holders = ({ stored }: ReplicaChecksums): number =>
    usable.filter((other) => isSame(stored, other.stored)).length;
  const reference =
    correct.find(({ stored, incremental }) => isSame(stored, incremental)) ??
    usable.find((one) => holders(one) === usable.length || 2 * holders(one) > membersCount);
  if (reference !== undefined) return judgeBy(reference);
  const undecided = new Set(usable.flatMap(({ stored }) => differences(stored, first.stored)));
  return { differing: new Map(), wrongChecksums: new Map(), undecided: [...undecided] };
}

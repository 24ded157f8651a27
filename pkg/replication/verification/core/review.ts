import type { NodeId } from "../../../base/index.ts";
import { differences, type Verdict } from "./judge.ts";
import type { Finding } from "./self-check.ts";

/** The newest ranges that a replica reports in each list. */
export const RANGES_MAX = 20_000;

/** Ascending log indexes: the first and the last of each range, in one flat list. */
type Ranges = readonly number[];

/** What a replica knows about its commands since its state last equalled the majority's. */
export interface Evidence {
  /** Whether it accepted a command as leader. True also if the records are compacted. */
  readonly hasAcknowledged: boolean;
  readonly acknowledged: Ranges;
  /** Includes verified entries: another replica may have missed that verification. */
  readonly rejected: Ranges;
  readonly hasReplayed: boolean;
  /** Its code has a version that is not in force yet. */
  readonly awaitsVersion: boolean;
  /** The library that executes its commands, with its version. */
  readonly engine?: string;
}

/** A replica that has a usable state. */
export interface ReviewedReplica {
  readonly node: NodeId;
  readonly stored: readonly number[];
  /** Undefined if it did not respond, or records no outcomes. */
  readonly evidence: Evidence | undefined;
  readonly finding?: Finding | undefined;
}

export interface Review {
  readonly verdict: Verdict;
  /** Replicas that rejected an acknowledged command, with the index of the last such command. */
  readonly rejecting: ReadonlyMap<NodeId, number>;
  /** Differing replicas that only an operator may replace. */
  readonly spared: readonly NodeId[];
  /** Differing replicas that a pending migration may make equal. */
  readonly postponed: readonly NodeId[];
}

/**
 * SM-11: corrects the majority's verdict for an application's state machine. Its replicas may have
 * run different code, so a minority can be the only one to hold an acknowledged write.
 */
export function review(majority: Verdict, replicas: readonly ReviewedReplica[]): Review {
  const rejecting = new Map<NodeId, number>();
  const contradicted = new Set<ReviewedReplica>();
  for (const { node, evidence, finding } of replicas) {
    // Its data explains its rejections, whatever its release.
    if (finding === "corrupt") continue;
    for (const other of replicas) {
      const index = lastCommon(evidence?.rejected ?? [], other.evidence?.acknowledged ?? []);
      if (index === undefined) continue;
      rejecting.set(node, Math.max(index, rejecting.get(node) ?? 0));
      contradicted.add(other);
    }
  }
  if (rejecting.size === 0)
    return {
      rejecting,
      ...(reviewEngines(majority, replicas) ?? reviewStates(majority, replicas)),
    };
  // VF-25: corrupt data also makes a leader accept a command that the others reject.
  const isTrusted = ({ node, finding }: ReviewedReplica): boolean =>
    finding === "correct" || (!majority.differing.has(node) && majority.undecided.length === 0);
  const reference = [...contradicted].find((one) => !rejecting.has(one.node) && isTrusted(one));
  if (reference === undefined) {
    const spared = replicas.map(({ node }) => node).filter((node) => majority.differing.has(node));
    if (contradicted.values().every(({ finding }) => finding === "corrupt")) rejecting.clear();
    return { verdict: majority, rejecting, spared, postponed: [] };
  }
  const differing = new Map(majority.differing);
  const spared: NodeId[] = [];
  for (const { node, stored, evidence } of replicas) {
    const shards = differences(stored, reference.stored);
    differing.delete(node);
    if (shards.length === 0) continue;
    differing.set(node, shards);
    if (!rejecting.has(node) && evidence?.hasAcknowledged !== false) spared.push(node);
  }
  return { verdict: { ...majority, differing, undecided: [] }, rejecting, spared, postponed: [] };
}

/**
 * VF-23: two versions of an engine may store different values for one write, and neither is wrong.
 * The replica that acknowledged the last write is kept, because clients have seen its results.
 * @returns undefined unless the versions explain how the others differ from that replica
 */
function reviewEngines(
  majority: Verdict,
  replicas: readonly ReviewedReplica[],
): Omit<Review, "rejecting"> | undefined {
  const lastOf = ({ evidence }: ReviewedReplica): number => evidence?.acknowledged.at(-1) ?? 0;
  const last = Math.max(1, ...replicas.map(lastOf));
  const kept = replicas.find((one) => lastOf(one) === last);
  if (kept?.evidence?.engine === undefined) return undefined;
  // A replica without a usable state is not among `replicas`, and still needs its snapshot.
  const differing = new Map(majority.differing);
  for (const { node, stored, evidence } of replicas) {
    const shards = differences(stored, kept.stored);
    differing.delete(node);
    if (shards.length === 0) continue;
    if (evidence?.engine === undefined || evidence.engine === kept.evidence.engine)
      return undefined;
    differing.set(node, shards);
  }
  return { verdict: { ...majority, differing, undecided: [] }, spared: [], postponed: [] };
}

/** All replicas accepted the acknowledged commands, but may have applied them differently. */
function reviewStates(
  verdict: Verdict,
  replicas: readonly ReviewedReplica[],
): Omit<Review, "rejecting"> {
  const ids = (some: readonly ReviewedReplica[]) => some.map(({ node }) => node);
  const awaits = ({ evidence }: ReviewedReplica) => evidence?.awaitsVersion === true;
  const hasReplayed = ({ evidence }: ReviewedReplica) => evidence?.hasReplayed === true;
  if (verdict.undecided.length > 0 && replicas.some(awaits)) {
    return { verdict: { ...verdict, undecided: [] }, spared: [], postponed: ids(replicas) };
  }
  const differing = replicas.filter(({ node }) => verdict.differing.has(node));
  const agreeing = replicas.filter(({ node }) => !verdict.differing.has(node));
  const postponed = differing.filter((one) => awaits(one) || agreeing.every(awaits));
  const mayBeRight = (one: ReviewedReplica) =>
    one.finding !== "corrupt" &&
    (one.evidence?.hasAcknowledged !== false || (!hasReplayed(one) && agreeing.every(hasReplayed)));
  const spared = differing.filter((one) => !postponed.includes(one) && mayBeRight(one));
  return { verdict, spared: ids(spared), postponed: ids(postponed) };
}

function lastCommon(one: Ranges, other: Ranges): number | undefined {
  let ours = one.length - 2;
  let theirs = other.length - 2;
  while (ours >= 0 && theirs >= 0) {
    const last = Math.min(one[ours + 1] as number, other[theirs + 1] as number);
    if (last < (one[ours] as number)) ours -= 2;
    else if (last < (other[theirs] as number)) theirs -= 2;
    else return last;
  }
  return undefined;
}

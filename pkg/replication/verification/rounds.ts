import type { LogIndex, NodeId } from "../../base/index.ts";
import { ReplicationError } from "../errors.ts";
import type { ContentKey } from "../ports/index.ts";
import {
  chooseRepair,
  differences,
  diffKeys,
  type Mismatch,
  NO_CHECKSUM,
  placeholderChecksum,
  type ReplicaChecksums,
  sampleShards,
  samplesDiffer,
  type Verdict,
} from "./core/judge.ts";
import { VERIFY_LIMITS } from "./core/limits.ts";
import type {
  DigestQuery,
  Marker,
  VerifyAnswers,
  VerifyQuery,
  VerifyReply,
} from "./core/messages.ts";
import type { Review } from "./core/review.ts";
import type { OutcomeReview } from "./outcome-review.ts";
import type { Members, ReplicaHost } from "./replica.ts";
import type { NamedMismatch, NodeReport, RoundReport } from "./report.ts";

/** The payload of a marker, before its id is assigned. */
export type MarkerRequest = Marker extends infer M
  ? M extends Marker
    ? Omit<M, "id">
    : never
  : never;

export interface RoundsHost extends Pick<ReplicaHost, "self" | "members" | "ask"> {
  /**
   * Proposes a marker, and resolves when this node has applied it.
   * @throws ReplicationError
   */
  mark(request: MarkerRequest, isFull?: boolean): Promise<LogIndex>;
  readonly review: OutcomeReview;
  nameOf(id: NodeId): string;
  isInsideAbort(index: LogIndex): boolean;
  /** Whether an operator has already been asked to name the replica to keep. */
  isUnresolved(): boolean;
  /** Transfers leadership to another node. */
  handOver(): void;
  pause(ms: number): Promise<void>;
}

type Reply<Kind extends keyof VerifyAnswers> = readonly [NodeId, VerifyReply<Kind>];
type RepairPlan = { readonly keys: readonly string[] } | { readonly source: NodeId };
type Findings = Omit<NodeReport, "id" | "status" | "reason">;

const POSTPONED = {
  status: "unknown",
  reason: "its state differs, and is compared again when the new version is in force",
} as const;
const OVERRULED = {
  status: "unknown",
  reason: "it cannot repeat the leader's outcome of a command, and waits for a snapshot",
} as const;
const ABORTING = {
  status: "unknown",
  reason: "a command was being aborted at the marker",
} as const;
const NO_FINDINGS: Findings = { shards: [], action: "none", mismatches: [], more: false };

/**
 * The leader's side of replica verification. In each round, it appends a marker, collects and
 * compares the replicas' checksums, and narrows differences down to keys. `finish` then repairs at
 * most one replica.
 */
export class Rounds {
  readonly #host: RoundsHost;
  /**
   * Repair attempts per replica since it last matched the majority. After two attempts, the replica
   * gets a snapshot.
   */
  readonly #repairAttempts = new Map<NodeId, number>();
  #planned: { readonly node: NodeId; readonly wanted: RepairPlan } | undefined;
  /**
   * The replicas to notify when the round ends, each with whether its content was verified as
   * correct.
   */
  #ends: (readonly [NodeId, boolean])[] = [];
  /** The replicas that the last round did not find equal. */
  #unconfirmed: readonly NodeReport[] = [];
  /** The judgement of this round, if it is a full one. */
  #review: Review | undefined;
  /** The marker at which a majority was last found equal, with no replica differing. */
  #verifiedMark: LogIndex | undefined;
  /** Log index of the newest marker entry of this round. */
  #lastMark = 0 as LogIndex;

  constructor(host: RoundsHost) {
    this.#host = host;
  }

  /**
   * VF-2, VF-5: compares the incremental checksums (those that replicas maintain during apply) and
   * a sample of the records. Any difference triggers a full comparison at the same marker.
   */
  async sample(round: number, ratio?: number): Promise<RoundReport> {
    const { members, index } = await this.#mark();
    const sample = {
      kind: "sample" as const,
      shards: sampleShards(round, ratio),
      keysMax: VERIFY_LIMITS.sampleKeysMax,
      seed: index,
    };
    const replies = await this.#queryDigests(members, index, sample);
    // Replaying the log in every round would give the same findings, and delay the application.
    if (differ(replies) || replies.some(isQuarantined))
      return this.#full(members, index, !this.#host.isUnresolved());
    return this.#buildReport(members, index, "sample", replies, undefined, new Map());
  }

  /** VF-3: compares the checksums of all shards, recomputed from the stored data. */
  async full(): Promise<RoundReport> {
    const { members, index } = await this.#mark(true);
    return this.#full(members, index, true);
  }

  async #mark(isFull = false): Promise<{ readonly members: Members; readonly index: LogIndex }> {
    this.#planned = undefined;
    this.#ends = [];
    this.#review = undefined;
    const index = await this.#host.mark({ action: "compare" }, isFull);
    this.#lastMark = index;
    return { members: this.#host.members(), index };
  }

  async #full(members: Members, index: LogIndex, mayReplay: boolean): Promise<RoundReport> {
    const digests = await this.#queryDigests(members, index, null);
    // VF-24: a replica with another release holds the command until it reaches the abort.
    if (this.#host.isInsideAbort(index) && differ(digests)) {
      const replies = digests.map(([id]): Reply<"sums"> => [id, ABORTING]);
      return this.#buildReport(members, index, "full", replies, undefined, new Map());
    }
    const stored = await this.#querySums(digests, index);
    const nodes: ReplicaChecksums[] = [];
    const maintaining = new Set<NodeId>();
    // A replica that has lost its data does not count as a voter, so it cannot block a majority.
    let votersCount = members.voters.length;
    for (const [at, [node, sums]] of stored.entries()) {
      const digest = digests[at]?.[1];
      if (sums.status !== "ready" || digest?.status !== "ready") continue;
      const isLost = sums.result.sums.every((sum) => sum === placeholderChecksum(node));
      const isVoter = !isLost && members.voters.includes(node);
      if (isLost && members.voters.includes(node)) votersCount -= 1;
      if (digest.result.shards[0] !== NO_CHECKSUM) maintaining.add(node);
      nodes.push({ node, isVoter, ...toChecksums(digest.result.shards, sums.result.sums) });
    }
    const comparison = { index, members, votersCount, nodes, maintaining, mayReplay };
    this.#review = await this.#host.review.judge(comparison);
    const { verdict, postponed } = this.#review;
    const leader = stored.find(([node]) => node === this.#host.self)?.[1];
    const ahead = leader?.status === "ready" ? leader.applied : index;
    const found = new Map<NodeId, Findings>();
    let isFree = true;
    for (const { node } of nodes.filter((one) => !postponed.includes(one.node))) {
      const reply = stored.find(([id]) => id === node)?.[1];
      const gapEntries = ahead - (reply?.status === "ready" ? reply.applied : ahead);
      const one = await this.#diagnose(node, verdict, nodes, { index, gapEntries, isFree });
      if (one.action !== "none" && one.action !== "report") isFree = false;
      found.set(node, one);
    }
    const replies = stored.map(
      ([id, reply]): Reply<"sums"> => [id, postponed.includes(id) ? POSTPONED : reply],
    );
    return this.#buildReport(members, index, "full", replies, verdict, found);
  }

  async #diagnose(
    node: NodeId,
    verdict: Verdict,
    nodes: readonly ReplicaChecksums[],
    at: { readonly index: LogIndex; readonly gapEntries: number; readonly isFree: boolean },
  ): Promise<Findings> {
    const shards = verdict.differing.get(node) ?? [];
    if (shards.length === 0) {
      if (!verdict.wrongChecksums.has(node)) {
        this.#repairAttempts.delete(node);
        return verdict.undecided.length > 0 ? { ...NO_FINDINGS, action: "report" } : NO_FINDINGS;
      }
      return { ...NO_FINDINGS, action: this.#plan(node, at.isFree, { keys: [] }) };
    }
    const source = this.#sourceFor(verdict, nodes);
    if (source === undefined || this.#review?.spared.includes(node))
      return { ...NO_FINDINGS, shards, action: "report", more: true };
    const { mismatches, more } = await this.#narrow(node, source, shards, at.index);
    const tried = this.#repairAttempts.get(node) ?? 0;
    const count = more || tried >= 2 ? null : mismatches.length;
    const keys = mismatches.map(({ key }) => key);
    const how = chooseRepair({ count, gapEntries: at.gapEntries });
    const plan = how === "repair" ? { keys } : { source };
    return { shards, mismatches, more, action: this.#plan(node, at.isFree, plan) };
  }

  /**
   * Chooses a correct replica as the repair source. Prefers a voter, and among those a follower,
   * because the source pauses apply to take a snapshot.
   */
  #sourceFor(verdict: Verdict, nodes: readonly ReplicaChecksums[]): NodeId | undefined {
    const correct = nodes.filter(
      ({ node }) => !verdict.differing.has(node) && !verdict.wrongChecksums.has(node),
    );
    const voters = correct.filter(({ isVoter }) => isVoter);
    return (voters.find(({ node }) => node !== this.#host.self) ?? voters[0] ?? correct[0])?.node;
  }

  #plan(node: NodeId, isFree: boolean, plan: RepairPlan): NodeReport["action"] {
    if (!isFree) return "wait";
    this.#planned = { node, wanted: plan };
    if (node === this.#host.self) return "hand_over";
    if ("source" in plan) return "sync";
    return plan.keys.length === 0 ? "recount" : "repair";
  }

  /**
   * VF-16: replaces a replica's data with a snapshot from a replica that the round found correct.
   * @throws ReplicationError `NOT_FOUND` | `CONFLICT`; the replica's data is then unchanged
   */
  async reseed(node: NodeId, { nodes }: RoundReport): Promise<LogIndex> {
    const { self } = this.#host;
    const found = nodes.find(({ id }) => id === node);
    if (found === undefined) throw notMember(node);
    if (node === self) {
      const hint = "transfer leadership first: nornicctl step-down";
      throw conflict(`${node} is the leader and cannot be reseeded`, hint);
    }
    if (found.status === "unknown" && found.reason !== OVERRULED.reason) {
      const hint = `start ${node}, then run the command again`;
      throw conflict(`${node} does not answer: ${found.reason}`, hint);
    }
    const correct = nodes.filter(({ id, status }) => id !== node && status === "equal");
    const source = (correct.find(({ id }) => id !== self) ?? correct[0])?.id;
    if (source === undefined) {
      const hint =
        "inspect the differences with nornicctl verify, then name the replica to keep: nornicctl verify --keep ID";
      throw conflict("no other node is known to have correct data", hint);
    }
    const index = await this.#host.mark({ action: "sync", node, source, checked: true });
    const { isDone, failure } = await this.#awaitRepair(node, index);
    this.#ends = nodes.flatMap(({ id, status }) => (status === "unknown" ? [] : [[id, false]]));
    await this.finish();
    if (isDone) return index;
    throw notInstalled(node, failure);
  }

  /**
   * VF-22: replaces each follower that differs from `source`, whatever the majority holds.
   * @throws ReplicationError `NOT_FOUND` | `CONFLICT`
   */
  async alignWith(
    source: NodeId,
  ): Promise<{ readonly replaced: readonly NodeId[]; readonly leaderDiffers: boolean }> {
    const { self, nameOf, review } = this.#host;
    const { members, index } = await this.#mark(true);
    const digests = await this.#queryDigests(members, index, null);
    const stored = await this.#querySums(digests, index);
    const kept = stored.find(([id]) => id === source)?.[1];
    if (kept === undefined) throw notMember(source);
    if (kept.status === "unknown" || kept.quarantined) {
      const cause =
        kept.status === "unknown"
          ? `does not answer: ${kept.reason}`
          : "has data that is corrupt or being repaired";
      const hint = "name another replica, or repeat the command when this one is back";
      throw conflict(`${nameOf(source)} ${cause}; nothing was replaced`, hint);
    }
    // A majority that was not replaced would overrule the choice when it returns.
    const reached = stored.filter(
      ([id, reply]) => reply.status === "ready" && members.voters.includes(id),
    );
    if (2 * reached.length <= members.voters.length) {
      const hint = "find the cause: nornicctl verify";
      throw conflict("no majority of the voters can be compared; nothing was replaced", hint);
    }
    const differing = stored.flatMap(([id, reply]) =>
      reply.status === "ready" && review.statesDiffer(reply.result.sums, kept.result.sums)
        ? [id]
        : [],
    );
    const replaced = differing.filter((id) => id !== self);
    for (const node of replaced) {
      const marker = await this.#host.mark({ action: "sync", node, source, chosen: true });
      const { isDone, failure } = await this.#awaitRepair(node, marker);
      if (!isDone) throw notInstalled(nameOf(node), failure);
    }
    return { replaced, leaderDiffers: differing.includes(self) };
  }

  /** Runs the planned repair, if any, then tells all replicas that the round has ended. */
  async finish(): Promise<void> {
    const planned = this.#planned;
    this.#planned = undefined;
    if (planned !== undefined) await this.#repair(planned.node, planned.wanted);
    const ends = this.#ends;
    this.#ends = [];
    const names = (nodes: readonly NodeReport[]) =>
      nodes.map(({ id }) => this.#host.nameOf(id)).sort();
    const unconfirmed = names(this.#unconfirmed);
    const diverged = names(this.#unconfirmed.filter(({ action }) => action === "report"));
    for (const [id, matchesMajority] of ends) {
      const verified = this.#verifiedMark === this.#lastMark;
      const end = {
        kind: "end" as const,
        matchesMajority,
        verified,
        rejected: this.#review?.rejecting.get(id),
        ...(unconfirmed.length > 0 && { diverged, unconfirmed }),
      };
      void this.#host.ask(id, this.#lastMark, end, VERIFY_LIMITS.responseMsMax);
    }
  }

  async #repair(node: NodeId, plan: RepairPlan): Promise<void> {
    if (node === this.#host.self) {
      this.#host.handOver();
      return;
    }
    const isSync = "source" in plan;
    if (!isSync) this.#repairAttempts.set(node, (this.#repairAttempts.get(node) ?? 0) + 1);
    const request = isSync
      ? { action: "sync" as const, node, source: plan.source, checked: true as const }
      : { action: "repair" as const, node, keys: plan.keys };
    await this.#awaitRepair(node, await this.#host.mark(request));
  }

  /**
   * Waits for a repair to end. The repair fetches records from the read snapshots that replicas
   * hold for the current marker. No other marker may be appended meanwhile, because it would
   * replace those snapshots.
   * @returns whether the replica reported success
   */
  async #awaitRepair(
    node: NodeId,
    index: LogIndex,
  ): Promise<{ readonly isDone: boolean; readonly failure?: string | undefined }> {
    this.#lastMark = index;
    const { transferPollMs, pollFailuresMax, reachMsMax } = VERIFY_LIMITS;
    for (let misses = 0; misses < pollFailuresMax;) {
      const query = { kind: "progress" } as const;
      const reply = await this.#host.ask(node, index, query, 2 * reachMsMax);
      if (reply.status === "ready" && reply.result !== "running")
        return { isDone: reply.result === "done", failure: reply.failure };
      misses = reply.status === "ready" ? 0 : misses + 1;
      await this.#host.pause(transferPollMs);
    }
    return { isDone: false };
  }

  /**
   * Finds the differing keys. Each shard is subdivided by hash into buckets: this compares the
   * buckets of each differing shard, then the keys in the differing buckets. At most `narrowMax`
   * shards and buckets are searched.
   */
  async #narrow(node: NodeId, source: NodeId, shards: readonly number[], index: LogIndex) {
    const unknown = { mismatches: [] as readonly NamedMismatch[], more: true };
    const { narrowMax, keysMax } = VERIFY_LIMITS;
    const first = shards.slice(0, narrowMax);
    const buckets = await this.#queryPair(node, source, index, { kind: "buckets", shards: first });
    if (buckets === undefined) return unknown;
    const all = first.flatMap((shard, at) =>
      differences(buckets.here[at] ?? [], buckets.right[at] ?? []).map(
        (bucket) => bucket * VERIFY_LIMITS.shards + shard,
      ),
    );
    const places = all.slice(0, narrowMax);
    const keys = await this.#queryPair(node, source, index, { kind: "keys", places, keysMax });
    if (keys === undefined || keys.here === null || keys.right === null) return unknown;
    const found = diffKeys(keys.here as readonly ContentKey[], keys.right as readonly ContentKey[]);
    const named = found.slice(0, VERIFY_LIMITS.repairKeysMax + 1);
    const more = shards.length > narrowMax || all.length > narrowMax || found.length > named.length;
    return { mismatches: await this.#withCommands(source, index, named), more };
  }

  /** FC-130: adds the commands that last wrote each differing record, to help find the cause. */
  async #withCommands(
    source: NodeId,
    index: LogIndex,
    found: readonly Mismatch[],
  ): Promise<readonly NamedMismatch[]> {
    const indexes = found.flatMap(({ version, rightVersion }) => [version ?? 0, rightVersion ?? 0]);
    const query = { kind: "commands" as const, indexes };
    const reply = await this.#host.ask(source, index, query, VERIFY_LIMITS.responseMsMax);
    const texts = reply.status === "ready" ? reply.result : [];
    return found.map((one, at) => ({
      ...one,
      command: texts[2 * at] ?? null,
      rightCommand: texts[2 * at + 1] ?? null,
    }));
  }

  async #queryPair<Kind extends keyof VerifyAnswers>(
    node: NodeId,
    source: NodeId,
    index: LogIndex,
    query: VerifyQuery & { readonly kind: Kind },
  ) {
    const [here, right] = await Promise.all(
      [node, source].map((id) =>
        this.#host.ask<Kind>(id, index, query, VERIFY_LIMITS.responseMsMax),
      ),
    );
    if (here?.status !== "ready" || right?.status !== "ready") return undefined;
    return { here: here.result, right: right.result };
  }

  /**
   * Collects the incremental checksums from all replicas. A replica that does not respond is left
   * out of the round's later, more expensive queries.
   */
  #queryDigests(
    { voters, learners }: Members,
    index: LogIndex,
    sample: DigestQuery["sample"],
  ): Promise<readonly Reply<"digest">[]> {
    const query = { kind: "digest" as const, sample };
    const ask = async (id: NodeId): Promise<Reply<"digest">> => [
      id,
      unlessOverruled(await this.#host.ask(id, index, query, 2 * VERIFY_LIMITS.reachMsMax)),
    ];
    return Promise.all([...voters, ...learners].map(ask));
  }

  /** Collects the recomputed checksums from the replicas that returned a digest. */
  #querySums(
    digests: readonly Reply<"digest">[],
    index: LogIndex,
  ): Promise<readonly Reply<"sums">[]> {
    return Promise.all(
      digests.map(async ([id, reply]): Promise<Reply<"sums">> => {
        if (reply.status === "unknown") return [id, reply];
        const sums = await this.#host.ask(id, index, { kind: "sums" }, VERIFY_LIMITS.responseMsMax);
        return [id, unlessOverruled(sums)];
      }),
    );
  }

  /** Builds the round's report, and records which replicas to notify when it ends. */
  #buildReport(
    members: Members,
    index: LogIndex,
    depth: RoundReport["depth"],
    replies: readonly Reply<"sums" | "digest">[],
    verdict: Verdict | undefined,
    found: ReadonlyMap<NodeId, Findings>,
  ): RoundReport {
    const nodes = replies.map(([id, reply]): NodeReport => {
      const one = found.get(id) ?? NO_FINDINGS;
      const differs = one.action !== "none";
      const matchesMajority = depth === "full" && !differs && reply.status === "ready";
      if (reply.status === "ready") this.#ends.push([id, matchesMajority]);
      if (reply.status === "unknown") {
        return { id, status: "unknown", reason: reply.reason, ...NO_FINDINGS };
      }
      return { id, status: differs ? "different" : "equal", reason: null, ...one };
    });
    this.#unconfirmed = nodes.filter(({ status }) => status !== "equal");
    const undecided = verdict?.undecided ?? [];
    const isEqual = !members.joint && nodes.every(({ status }) => status === "equal");
    const differs = undecided.length > 0 || nodes.some(({ status }) => status === "different");
    const equal = nodes.filter(({ status }) => status === "equal").map(({ id }) => id);
    const isMajority =
      2 * members.voters.filter((id) => equal.includes(id)).length > members.voters.length;
    // In a pair the primary alone is the majority, which proves nothing about its own writes.
    if (!differs && isMajority && equal.length > 1 && !this.#review?.postponed.length)
      this.#verifiedMark = index;
    const result = differs ? "different" : isEqual ? "equal" : "unknown";
    return { result, depth, index, undecided, nodes, dump: null };
  }
}

/** VF-24: an overruled replica has no state at the marker, so it neither equals nor differs. */
function unlessOverruled<Kind extends keyof VerifyAnswers>(
  reply: VerifyReply<Kind>,
): VerifyReply<Kind> {
  return reply.status === "ready" && reply.overruled ? OVERRULED : reply;
}

function toChecksums(
  incremental: readonly number[],
  stored: readonly number[],
): Pick<ReplicaChecksums, "incremental" | "stored"> {
  return { incremental: incremental[0] === NO_CHECKSUM ? stored : incremental, stored };
}

/** Whether any two responding replicas differ. */
function differ(replies: readonly Reply<"digest">[]): boolean {
  const ready = replies.flatMap(([, reply]) => (reply.status === "ready" ? [reply.result] : []));
  const [first, ...rest] = ready;
  return rest.some((one) => {
    if (first === undefined || differences(first.shards, one.shards).length > 0) return true;
    if (first.sample === null || one.sample === null) return false;
    return samplesDiffer(first.sample, one.sample).length > 0;
  });
}

/** Returns true if the replica diverged earlier and has not been verified as correct since. */
function isQuarantined([, reply]: Reply<"digest">): boolean {
  return reply.status === "ready" && reply.quarantined;
}

function notInstalled(node: string, failure: string | undefined): ReplicationError {
  const message = `${node} did not install a snapshot and keeps its data`;
  if (failure === undefined)
    return conflict(message, "check its log for the cause, then run the command again");
  return conflict(`${message}: ${failure}`, "correct that, then run the command again");
}

function conflict(message: string, hint: string): ReplicationError {
  return new ReplicationError("CONFLICT", message, { hint });
}

function notMember(node: NodeId): ReplicationError {
  const details = { field: "node_id", hint: "name a member: nornicctl member list" };
  return new ReplicationError("NOT_FOUND", `${node} is not a member`, details);
}

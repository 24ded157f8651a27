import type { NodeId } from "../../base/index.ts";
import type { Clock, Logger } from "../../runtime/index.ts";
import type { CoreView } from "../core/effects.ts";
import type { HistoryConflict } from "../health-types.ts";
import type { LogStore, PeerGate, PeerPayload } from "../ports/index.ts";
import { decodeReport, encodeReport } from "./codec.ts";
import { committedOf, findConflict, type HistoryReport, yieldsFork } from "./conflict.ts";
import { type Fence, fenceOf, type OwnLog, replacesFence } from "./fence.ts";
import { describeConflict } from "./health.ts";
import { compareHistories, type History, historyUpTo } from "./history.ts";
import { lastWriteOf } from "./log-history.ts";
import type { NodeHistory } from "./node-history.ts";
import { HISTORY_RULES } from "./rules.ts";
import type { SupersededSide } from "./supersession.ts";

/** A node that serves clients forgets a conflict once the peer has been silent for this long. */
const CONFLICT_EXPIRY_MS = 30_000;

export interface HistoryGateDeps {
  readonly history: NodeHistory;
  readonly log: LogStore;
  /** Whether the mode keeps the writes that a failover discards. */
  readonly salvages: boolean;
  readonly clock: Clock;
  readonly logger: Logger;
}

export interface HistoryGateHost {
  view(): CoreView;
  /** HI-10: the node must stop leading, and replace its data by the next leader's. */
  yieldTo(peer: NodeId): void;
  /** HI-14: while it is fenced, the node must neither lead nor campaign. */
  setFenced(isFenced: boolean): void;
  fail(error: unknown): void;
}

interface Verdict {
  readonly conflict: HistoryConflict | null;
  /** Why the peer's requests are refused. */
  readonly refusal?: string;
}

const ADMITTED: Verdict = { conflict: null };
const FENCED: Verdict = {
  conflict: null,
  refusal: "a recovery has superseded the old members; see nornicctl status",
};

interface KnownPeer extends Verdict {
  readonly report: HistoryReport;
  readonly atMs: number;
}

export function isWriter({ role }: CoreView): boolean {
  return role === "leader" || role === "primary";
}

/** Compares this node's history with each peer's, and refuses the peers that conflict with it. */
export class HistoryGate implements PeerGate {
  readonly #deps: HistoryGateDeps;
  readonly #peers = new Map<NodeId, KnownPeer>();
  #host: HistoryGateHost | undefined;
  #refreshes = 0;
  /** The parts of the report whose change the peers must learn of, as of the last tick. */
  #summary = "";
  #conflicts: readonly HistoryConflict[] = [];
  #reportsLastWrite = false;
  #fence: Fence | undefined;
  /** The term of the log's last entry when the fence was last evaluated. */
  #fenceTerm = 0;
  /** The fork that this node gave up, and the last term of its side. */
  #yielded: { readonly common: number; readonly term: number } | undefined;

  constructor(deps: HistoryGateDeps) {
    this.#deps = deps;
  }

  bind(host: HistoryGateHost): void {
    this.#host = host;
    this.#refreshes += 1;
    this.#updateFence();
  }

  get revision(): number {
    return this.#deps.history.revision + this.#refreshes;
  }

  get conflicts(): readonly HistoryConflict[] {
    return this.#conflicts;
  }

  report(): PeerPayload {
    return encodeReport(this.#ownReport());
  }

  examine(peer: NodeId, payload: PeerPayload): () => string | undefined {
    const { log } = this.#deps;
    const report = decodeReport(payload);
    this.#learnFence(report);
    let verdict = this.#judge(peer, report);
    this.#record(peer, report, verdict);
    let revision = this.revision;
    let lastTerm = log.last.term;
    return () => {
      if (this.#fence !== undefined && this.#fenceTerm !== log.last.term) this.#updateFence();
      if (revision !== this.revision || lastTerm !== log.last.term) {
        verdict = this.#judge(peer, report);
        if (verdict.conflict !== null) this.#record(peer, report, verdict);
        revision = this.revision;
        lastTerm = log.last.term;
      }
      return verdict.refusal;
    };
  }

  get isSuperseded(): boolean {
    return this.#fence?.state === "superseded";
  }

  /**
   * HI-8: whether this node is on the side of a conflict that must not serve clients. The other
   * side has declared it lost, or else has the leader or, during an election, more nodes.
   */
  get isIsolated(): boolean {
    if (this.#conflicts.length === 0 || this.#host === undefined) return false;
    const conflicts = this.#conflicts.filter(({ superseded }) => superseded !== "peer");
    if (conflicts.some(({ superseded }) => superseded !== undefined)) return true;
    const view = this.#host.view();
    const hasLeader = isWriter(view) ? !conflicts.some((one) => one.peerLeads) : view.leaderId;
    if (hasLeader) return false;
    const allies = [...this.#peers.values()].filter(
      (known) => known.refusal === undefined && known.report.commit > 0 && !this.#isSilent(known),
    );
    return allies.length + 1 <= conflicts.length;
  }

  /** HI-9: returns a peer of the same history that has committed entries which this node lacks. */
  peerAhead(): NodeId | undefined {
    const own = this.#ownReport();
    for (const [peer, { report, refusal }] of this.#peers) {
      if (refusal !== undefined || findConflict(own, report, false) !== null) continue;
      if (HISTORY_RULES.lacksCommitted(own.history, committedOf(report))) return peer;
    }
    return undefined;
  }

  /** Has the transport report again if the peers' view is outdated. Call about once a second. */
  tick(): void {
    if (this.#fence !== undefined) this.#updateFence();
    const own = this.#ownReport();
    const timeline = committedOf(own).timelines.at(-1);
    const summary = `${own.leads} ${own.term} ${timeline?.term} ${timeline?.id}`;
    if (summary !== this.#summary || this.#conflicts.length > 0) this.#refreshes += 1;
    this.#summary = summary;
    const isMutual = this.#conflicts.some(({ superseded }) => superseded === "both");
    if (own.leads || isMutual || !this.isIsolated) this.#forgetSilentConflicts();
    this.#save();
  }

  #forgetSilentConflicts(): void {
    for (const [peer, known] of this.#peers) {
      if (known.conflict === null || !this.#isSilent(known)) continue;
      this.#peers.delete(peer);
      this.#listConflicts();
    }
  }

  #isSilent({ atMs }: KnownPeer): boolean {
    return this.#deps.clock.monotonicMs() - atMs > CONFLICT_EXPIRY_MS;
  }

  #ownReport(): HistoryReport {
    const { log } = this.#deps;
    const view = this.#host?.view();
    const term = view?.term ?? log.hardState.term;
    if (this.#yielded?.term !== log.last.term) this.#yielded = undefined;
    const history = historyUpTo(this.#deps.history.current(), this.#yielded?.common ?? Infinity);
    // A superseded node keeps its whole log, so its peers must see all of it as a fork.
    const commit = this.isSuperseded ? history.last : (view?.commitIndex ?? log.hardState.commit);
    return {
      history,
      commit: Math.min(history.last, commit),
      term,
      leads: view !== undefined && isWriter(view) && history.timelines.at(-1)?.term === term,
      lastWrite: this.#reportsLastWrite ? lastWriteOf(log) : null,
      fence: this.#fence?.history,
    };
  }

  #fenceBy(recovered: History | undefined): Fence | undefined {
    const { history, log, salvages } = this.#deps;
    if (recovered === undefined || salvages || this.#host === undefined) return undefined;
    const own: OwnLog = {
      history: history.current(),
      commit: this.#host.view().commitIndex,
      lastWrite: () => lastWriteOf(log),
    };
    return fenceOf(own, recovered);
  }

  /** HI-14: stores a recovery that the peer has in its log, or has heard of. */
  #learnFence(report: HistoryReport): void {
    for (const recovered of [report.history, report.fence]) {
      const next = this.#fenceBy(recovered);
      if (next === undefined || !replacesFence(next, this.#fence)) continue;
      this.#deps.history.recordFence(next.history);
      this.#updateFence();
    }
  }

  #updateFence(): void {
    const { history, log, logger } = this.#deps;
    const before = this.#fence;
    const fence = this.#fenceBy(history.fence);
    this.#fence = fence;
    this.#fenceTerm = log.last.term;
    const idOf = (one: Fence | undefined): unknown => one?.history.timelines.at(-1)?.id;
    if (fence?.state === before?.state && idOf(fence) === idOf(before)) return;
    this.#refreshes += 1;
    for (const [peer, { conflict }] of this.#peers) if (conflict !== null) this.#peers.delete(peer);
    this.#listConflicts();
    this.#host?.setFenced(fence !== undefined);
    if (fence?.state !== "superseded") return;
    const text = `[replication] This node has stopped serving: ${describeConflict(fence.conflict)}; next: nornicctl doctor`;
    logger.log("error", "node_superseded", text, { ...fence.conflict });
  }

  #sideOf(own: History | undefined, peer: HistoryReport): SupersededSide {
    if (own === undefined || this.#deps.salvages) return undefined;
    return HISTORY_RULES.supersededSide(own, peer.history);
  }

  #judge(peer: NodeId, report: HistoryReport): Verdict {
    if (this.#sideOf(this.#fence?.history, report) === "peer") return FENCED;
    const own = this.#ownReport();
    const superseded = this.#sideOf(own.history, report);
    const isForked =
      superseded === "both" ||
      (superseded === "own" && this.#fenceBy(report.history)?.state === "superseded");
    const relation = isForked
      ? compareHistories(own.history, report.history)
      : findConflict(own, report, this.#deps.salvages);
    if (relation === null) {
      if (this.isSuperseded || (superseded === "peer" && report.leads)) return FENCED;
      this.#learn(own, report);
      return ADMITTED;
    }
    if (this.#host !== undefined && yieldsFork(own, report, relation)) {
      this.#yielded = { common: relation.common, term: this.#deps.log.last.term };
      this.#refreshes += 1;
      this.#host.yieldTo(peer);
      this.#learn(own, report);
      return ADMITTED;
    }
    const conflict: HistoryConflict = {
      peer,
      relation: relation.kind === "foreign" ? "foreign" : "forked",
      commonIndex: relation.common,
      ownIndex: own.history.last,
      peerIndex: report.history.last,
      peerLeads: report.leads,
      ...(superseded && { superseded }),
    };
    return {
      conflict,
      refusal: `the two nodes have ${conflict.relation} histories; see nornicctl status`,
    };
  }

  #learn(own: HistoryReport, peer: HistoryReport): void {
    const { history } = this.#deps;
    if (peer.leads && peer.term >= own.term) history.follow(peer.history);
    else if (history.isUnidentified && own.commit > 0) {
      // A node that ran an earlier release must know the origin before it can be elected.
      const committed = committedOf(peer);
      if (committed.origin !== null) history.follow(committed);
    }
    this.#save();
  }

  #save(): void {
    this.#deps.history.sync()?.catch((error: unknown) => this.#host?.fail(error));
  }

  #record(peer: NodeId, report: HistoryReport, verdict: Verdict): void {
    const { conflict } = verdict;
    const { clock, history, logger } = this.#deps;
    const before = this.#peers.get(peer)?.conflict ?? null;
    this.#peers.set(peer, { ...verdict, report, atMs: clock.monotonicMs() });
    if (conflict !== null && before === null) {
      const text = `[replication] No data is exchanged: ${describeConflict(conflict)}`;
      logger.log("error", "history_conflict", text, { ...conflict });
      this.#refreshes += 1;
    }
    const isStale = conflict === null && history.storedConflicts.some((one) => one.peer === peer);
    if (isStale || JSON.stringify(conflict) !== JSON.stringify(before)) this.#listConflicts();
  }

  #listConflicts(): void {
    const met = [...this.#peers.values()].flatMap(({ conflict }) => conflict ?? []);
    const stored = this.isSuperseded ? this.#fence?.conflict : undefined;
    const isListed = met.some(({ superseded }) => superseded === "own");
    this.#conflicts = stored === undefined || isListed ? met : [stored, ...met];
    this.#reportsLastWrite = this.#deps.salvages && this.#conflicts.length > 0;
    this.#deps.history.recordConflicts(this.#conflicts);
    this.#save();
  }
}

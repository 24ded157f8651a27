import type { NodeId } from "../../base/index.js";
import type { Clock, Logger } from "../../runtime/index.js";
import type { CoreView } from "../driver/effects.js";
import type { LogStore, PeerGate, PeerPayload } from "../ports/index.js";
import type { HistoryConflict } from "../replicator.js";
import { decodeReport, encodeReport } from "./codec.js";
import { committedOf, findConflict, type HistoryReport, yieldsFork } from "./conflict.js";
import { describeConflict } from "./health.js";
import { historyUpTo } from "./history.js";
import { lastWriteOf } from "./log-history.js";
import type { NodeHistory } from "./node-history.js";
import { HISTORY_RULES } from "./rules.js";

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
  fail(error: unknown): void;
}

interface KnownPeer {
  readonly report: HistoryReport;
  readonly conflict: HistoryConflict | null;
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
  /** The fork that this node gave up, and the last term of its side. */
  #yielded: { readonly common: number; readonly term: number } | undefined;

  constructor(deps: HistoryGateDeps) {
    this.#deps = deps;
  }

  bind(host: HistoryGateHost): void {
    this.#host = host;
    this.#refreshes += 1;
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
    let conflict = this.#compare(peer, report);
    this.#record(peer, report, conflict);
    let revision = this.revision;
    let lastTerm = log.last.term;
    return () => {
      if (revision !== this.revision || lastTerm !== log.last.term) {
        conflict = this.#compare(peer, report);
        if (conflict !== null) this.#record(peer, report, conflict);
        revision = this.revision;
        lastTerm = log.last.term;
      }
      if (conflict === null) return undefined;
      return `the two nodes have ${conflict.relation} histories; see nornicctl status`;
    };
  }

  /**
   * HI-8: whether this node is on the side of a conflict that must not serve clients. The other
   * side has the leader or, during an election, more nodes.
   */
  get isIsolated(): boolean {
    const conflicts = this.#conflicts;
    if (conflicts.length === 0 || this.#host === undefined) return false;
    const view = this.#host.view();
    const hasLeader = isWriter(view) ? !conflicts.some((one) => one.peerLeads) : view.leaderId;
    if (hasLeader) return false;
    const allies = [...this.#peers.values()].filter(
      (known) => known.conflict === null && known.report.commit > 0 && !this.#isSilent(known),
    );
    return allies.length + 1 <= conflicts.length;
  }

  /** HI-9: returns a peer of the same history that has committed entries which this node lacks. */
  peerAhead(): NodeId | undefined {
    const own = this.#ownReport();
    for (const [peer, { report, conflict }] of this.#peers) {
      if (conflict !== null || findConflict(own, report, false) !== null) continue;
      if (HISTORY_RULES.lacksCommitted(own.history, committedOf(report))) return peer;
    }
    return undefined;
  }

  /** Has the transport report again if the peers' view is outdated. Call about once a second. */
  tick(): void {
    const own = this.#ownReport();
    const timeline = committedOf(own).timelines.at(-1);
    const summary = `${own.leads} ${own.term} ${timeline?.term} ${timeline?.id}`;
    if (summary !== this.#summary || this.#conflicts.length > 0) this.#refreshes += 1;
    this.#summary = summary;
    if (own.leads || !this.isIsolated) this.#forgetSilentConflicts();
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
    return {
      history,
      commit: Math.min(history.last, view?.commitIndex ?? log.hardState.commit),
      term,
      leads: view !== undefined && isWriter(view) && history.timelines.at(-1)?.term === term,
      lastWrite: this.#reportsLastWrite ? lastWriteOf(log) : null,
    };
  }

  #compare(peer: NodeId, report: HistoryReport): HistoryConflict | null {
    const own = this.#ownReport();
    const relation = findConflict(own, report, this.#deps.salvages);
    if (relation === null) {
      this.#learn(own, report);
      return null;
    }
    if (this.#host !== undefined && yieldsFork(own, report, relation)) {
      this.#yielded = { common: relation.common, term: this.#deps.log.last.term };
      this.#refreshes += 1;
      this.#host.yieldTo(peer);
      this.#learn(own, report);
      return null;
    }
    return {
      peer,
      relation: relation.kind === "foreign" ? "foreign" : "forked",
      commonIndex: relation.common,
      ownIndex: own.history.last,
      peerIndex: report.history.last,
      peerLeads: report.leads,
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

  #record(peer: NodeId, report: HistoryReport, conflict: HistoryConflict | null): void {
    const { clock, history, logger } = this.#deps;
    const before = this.#peers.get(peer)?.conflict ?? null;
    this.#peers.set(peer, { report, conflict, atMs: clock.monotonicMs() });
    if (conflict !== null && before === null) {
      const text = `[replication] No data is exchanged: ${describeConflict(conflict)}`;
      logger.log("error", "history_conflict", text, { ...conflict });
      this.#refreshes += 1;
    }
    const isStale = conflict === null && history.storedConflicts.some((one) => one.peer === peer);
    if (isStale || JSON.stringify(conflict) !== JSON.stringify(before)) this.#listConflicts();
  }

  #listConflicts(): void {
    this.#conflicts = [...this.#peers.values()].flatMap(({ conflict }) => conflict ?? []);
    this.#reportsLastWrite = this.#deps.salvages && this.#conflicts.length > 0;
    this.#deps.history.recordConflicts(this.#conflicts);
    this.#save();
  }
}

import {
  type JsonValue,
  type NodeId,
  type Position,
  toLogIndex,
  toTerm,
} from "../../base/index.js";
import { delay, type RuntimeDeps } from "../../runtime/index.js";
import type { CoreView } from "../driver/effects.js";
import type { AbortHost, AdminResult } from "../driver/mode.js";
import { handleAdminCommand } from "../driver/peers/admin-rpc.js";
import { ReplicationError } from "../errors.js";
import { type LogStore, MessageType, type RequestHandler } from "../ports/index.js";
import { encodeAbort } from "./abort-entry.js";
import type { AbortIndex } from "./abort-index.js";
import {
  type AbortState,
  type ApplyReport,
  addReport,
  MEMBER_WAIT_MS,
  NO_FINDINGS,
  type Situation,
  stateOf,
} from "./core.js";

const ACTION = "apply report";
const POLL_MS_MAX = 100;
/** A member that a leader waited for in vain does not delay further aborts for this long. */
const LAGGING_MS = 10_000;
const LED_TERMS_MAX = 64;

export interface AbortMemberDeps extends RuntimeDeps {
  readonly log: LogStore;
  readonly aborts: AbortIndex;
}

const isAfter = (one: Position, other: Position): boolean =>
  one.term > other.term || (one.term === other.term && one.index > other.index);

/** `isLeader` is false until a leader has applied the entries of earlier terms. */
const leads = ({ role, leaderId }: CoreView): boolean =>
  leaderId === undefined || role === "leader" || role === "primary";

/** One node's side of the protocol in `core.ts`: it exchanges the reports and appends the abort. */
export class AbortMember {
  readonly #deps: AbortMemberDeps;
  #host: AbortHost | undefined;
  #applied: Position;
  /** The end of the log at the start. An earlier process may have acknowledged entries up to it. */
  readonly #inherited: Position;
  /** The furthest that this process has applied. A snapshot can move `#applied` back. */
  #attempted: Position;
  /** The terms that are known to be cleared for `#thrown`. They outlive their leader's process. */
  #cleared: Iterable<number> = [];
  #ledTerms: readonly number[] = [];
  #thrown: Position | null = null;
  #isStopped = false;
  readonly #laggingUntilMs = new Map<string, number>();

  constructor(deps: AbortMemberDeps, applied: Position) {
    this.#deps = deps;
    this.#applied = applied;
    this.#attempted = applied;
    this.#inherited = deps.log.last;
  }

  /** Call before the node starts. */
  bind(host: AbortHost): void {
    this.#host = host;
  }

  onApplied({ index, term }: Position): void {
    if (term !== this.#applied.term && this.#host) this.#view();
    this.#applied = { index, term };
    this.#thrown = null;
    if (isAfter(this.#applied, this.#attempted)) this.#attempted = this.#applied;
  }

  onThrown({ index, term }: Position): void {
    const before = toLogIndex(index - 1);
    this.onApplied({ index: before, term: this.#deps.log.termAt(before) ?? toTerm(0) });
    this.#thrown = { index, term };
    this.#cleared = [];
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Answers requests for this node's report, even after it has failed. Passes others to `next`. */
  handler(next: RequestHandler): RequestHandler {
    return (from, message, cluster) => {
      if (message.type !== MessageType.order || Object(message.payload).action !== ACTION)
        return next(from, message, cluster);
      this.#host?.applyNow();
      return handleAdminCommand(message, async () => this.#report() as unknown as JsonValue);
    };
  }

  abortOf(index: number): Situation["abort"] {
    const abort = this.#deps.aborts.find(index);
    if (abort === undefined) return "none";
    return abort.marker.index <= this.#view().commitIndex ? "committed" : "logged";
  }

  /** Waits until a logged abort is committed or truncated. */
  awaitCommit(index: number): Promise<AbortState | "truncated"> {
    return this.#poll(index, () => {
      const abort = this.abortOf(index);
      if (abort !== "logged") return abort === "none" ? "truncated" : "aborted";
      return this.#host?.isSnapshotWaiting() ? "superseded" : undefined;
    });
  }

  /** Runs the protocol for the command that was passed to `onThrown`, up to a final state. */
  decide(command: Position, reason: string): Promise<AbortState> {
    const host = this.#host as AbortHost;
    const { clock } = this.#deps;
    const asked = new Set<NodeId>();
    const slow = new Set<string>();
    let findings = NO_FINDINGS;
    let leadingSinceMs: number | undefined;
    const ask = async (member: NodeId): Promise<void> => {
      asked.add(member);
      const response = await host.request(member, { action: ACTION, args: {} }, MEMBER_WAIT_MS);
      findings = addReport(findings, command, member, toReport(response));
      asked.delete(member);
    };
    return this.#poll(command.index, (waitedMs) => {
      const nowMs = clock.monotonicMs();
      const own = this.#report();
      findings = addReport(findings, command, "", own);
      this.#cleared = findings.cleared;
      leadingSinceMs = own.leads ? (leadingSinceMs ?? nowMs) : undefined;
      const situation = this.#situation(command, leadingSinceMs);
      const state = stateOf(findings, situation);
      if (state !== "waiting" && state !== "proposing") return state;
      if (state === "proposing") {
        // A refused proposal is not in the log at the next poll, which then repeats it.
        const payload = encodeAbort({ index: command.index, reason });
        host.append({ kind: "marker", payload, onResult: () => {} });
        for (const member of slow) this.#laggingUntilMs.set(member, nowMs + LAGGING_MS);
      }
      if (own.leads && waitedMs >= MEMBER_WAIT_MS / 2)
        for (const member of situation.awaited) if (!findings.heard.has(member)) slow.add(member);
      if (situation.abort === "none")
        for (const member of host.members()) if (!asked.has(member)) void ask(member);
      return undefined;
    });
  }

  async #poll<T>(
    index: number,
    check: (waitedMs: number) => T | undefined,
  ): Promise<T | "stopped"> {
    const { aborts, clock, timers } = this.#deps;
    const startMs = clock.monotonicMs();
    for (let waitedMs = 0; ; waitedMs = clock.monotonicMs() - startMs) {
      await delay(timers, Math.min(POLL_MS_MAX, 1 + Math.floor(waitedMs / 8)));
      if (this.#isStopped) return "stopped";
      aborts.scan(index);
      const result = check(waitedMs);
      if (result !== undefined) return result;
    }
  }

  #situation(command: Position, leadingSinceMs: number | undefined): Situation {
    const { log, clock } = this.#deps;
    const host = this.#host as AbortHost;
    const { term, leaderId, commitIndex } = this.#view();
    const nowMs = clock.monotonicMs();
    const members = host.members();
    const later = log.outline().terms.filter(({ first }) => first > command.index);
    return {
      abort: this.abortOf(command.index),
      isSnapshotWaiting: host.isSnapshotWaiting(),
      term,
      hasLeader: leaderId !== null,
      leadingMs: leadingSinceMs === undefined ? undefined : nowMs - leadingSinceMs,
      terms: [command.term, ...later.map((run) => run.term), term],
      hasPeers: members.length > 0,
      awaited: members.filter((member) => (this.#laggingUntilMs.get(member) ?? nowMs) <= nowMs),
      isCommitted: (at) => at.index <= commitIndex && log.termAt(at.index) === at.term,
    };
  }

  #report(): ApplyReport {
    const view = this.#view();
    const thrown = this.#thrown;
    return {
      term: view.term,
      leads: leads(view),
      applied: this.#applied,
      last: this.#deps.log.last,
      thrown,
      cleared: thrown === null ? [] : [...this.#cleared, ...this.#ownCleared(thrown)],
      stopped: this.#isStopped,
    };
  }

  /** A standalone node keeps its term across restarts, so leading a term does not suffice. */
  #ownCleared(thrown: Position): readonly number[] {
    if (!isAfter(thrown, this.#attempted)) return [];
    const isNew = isAfter(thrown, this.#inherited);
    return this.#ledTerms.filter((term) => isNew || term > this.#inherited.term);
  }

  /** Also records the term if this node leads it. A term that is missed only withholds a proof. */
  #view(): CoreView {
    const view = (this.#host as AbortHost).view();
    if (leads(view) && !this.#ledTerms.includes(view.term))
      this.#ledTerms = [...this.#ledTerms, view.term].slice(-LED_TERMS_MAX);
    return view;
  }
}

function toReport(response: AdminResult): ApplyReport | undefined {
  if (response instanceof ReplicationError) return undefined;
  const { applied, last, cleared } = Object(response);
  return applied && last && Array.isArray(cleared)
    ? (response as unknown as ApplyReport)
    : undefined;
}

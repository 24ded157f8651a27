import {
  invariant,
  isNoSpace,
  type JsonValue,
  type NodeId,
  type Position,
} from "../../base/index.ts";
import { delay, type RuntimeDeps } from "../../runtime/index.ts";
import { serveAtTransport } from "../admin/admin-rpc.ts";
import type { CoreView } from "../core/effects.ts";
import { ReplicationError } from "../errors.ts";
import type { AbortHost, AdminResult } from "../mode/mode.ts";
import type { Entry, RequestHandler } from "../ports/index.ts";
import { encodeAbort } from "./abort-entry.ts";
import {
  type AbortState,
  type ApplyReport,
  type Attempt,
  addReport,
  type ExceptionKind,
  type Findings,
  lagging,
  MEMBER_WAIT_MS,
  type Situation,
  stateOf,
  UNPROVEN,
} from "./core.ts";
import { Evidence, type EvidenceDeps } from "./evidence.ts";

const ACTION = "apply report";
const POLL_MS_MAX = 100;
/** The leader's abort usually arrives within this time, so a follower requests no reports yet. */
const QUIET_MS = 50;

export type AbortMemberDeps = RuntimeDeps & EvidenceDeps;

/** The command at which this node waits. */
interface Inquiry {
  readonly attempt: Attempt;
  findings: Findings;
  /** The members with a request in flight. */
  readonly asked: Set<NodeId>;
  since: { readonly term: number; readonly ms: number };
  nextHandoverMs: number;
}

/** `isLeader` is false until a leader has applied the entries of earlier terms. */
const leads = ({ role, leaderId }: CoreView): boolean =>
  leaderId === undefined || role === "leader" || role === "primary";

/** One node's side of the protocol in `core.ts`: it exchanges the reports and appends the abort. */
export class AbortMember {
  readonly evidence: Evidence;
  /** `lost`: the state awaits a snapshot. `stopped`: the node has failed or closed. */
  phase: "applying" | "lost" | "stopped" = "applying";
  /** Describes the command at which this node waits in the state `undecided`. */
  undecided: string | undefined;
  readonly #deps: AbortMemberDeps;
  #host!: AbortHost;
  #inquiry: Inquiry | undefined;
  /** The members that this leader has waited for in vain. They delay no further abort of its term. */
  #ignored: { readonly term: number; readonly members: readonly string[] } | undefined;

  constructor(deps: AbortMemberDeps, applied: Position) {
    this.#deps = deps;
    this.evidence = new Evidence(deps, applied);
    deps.files.remove("undecided");
  }

  /** Call before the node starts. */
  bind(host: AbortHost, history: Evidence["history"]): void {
    this.#host = host;
    this.evidence.history = history;
  }

  /** Answers requests for this node's report, even after it has failed. Passes others to `next`. */
  handler(next: RequestHandler): RequestHandler {
    const respond = async (args: unknown): Promise<JsonValue> => {
      this.#host.applyNow();
      this.evidence.addBounds(Object(args).bounds);
      return this.#report() as unknown as JsonValue;
    };
    return serveAtTransport(ACTION, respond, next);
  }

  /** Stores and announces that this process acknowledges nothing after `index`. */
  async announceBound(index: number): Promise<void> {
    this.evidence.boundOwn(index, Infinity);
    const args = { bounds: this.evidence.bounds };
    const send = (to: NodeId) => this.#host.request(to, { action: ACTION, args }, MEMBER_WAIT_MS);
    const saved = this.#deps.files.write("stopped", args).catch(unlessFull);
    await Promise.all([saved, ...this.#host.members().map(send)]);
  }

  isCommitted({ index, term }: Position): boolean {
    return index <= this.#host.view().commitIndex && this.#deps.log.termAt(index) === term;
  }

  /** Whether this node waits at a command, or was overruled there. */
  get isDeciding(): boolean {
    return this.#inquiry !== undefined;
  }

  get isSnapshotWaiting(): boolean {
    return this.#host.isSnapshotWaiting();
  }

  /**
   * Waits for one interval of a poll that began at `startMs`.
   * @throws ReplicationError `CLOSED`
   */
  async pause(startMs: number): Promise<void> {
    const { aborts, clock, timers } = this.#deps;
    await delay(timers, Math.min(POLL_MS_MAX, 1 + Math.floor((clock.monotonicMs() - startMs) / 8)));
    if (this.phase === "stopped") throw new ReplicationError("CLOSED", "the node has stopped");
    aborts.scan(this.evidence.applied.index + 1);
  }

  /** Runs the protocol. Only a standalone node, which can expect no report, ends as `undecided`. */
  async decide(
    command: Entry,
    { kind, reason }: { readonly kind: ExceptionKind; readonly reason: string },
    reportProgress?: () => void,
  ): Promise<AbortState> {
    const { clock, codeId } = this.#deps;
    const { index, term } = command;
    invariant(!this.isDeciding, "a node decides one command at a time");
    invariant(this.evidence.applied.index === index - 1, "the state ends before the command");
    const startMs = clock.monotonicMs();
    const inquiry: Inquiry = {
      attempt: { index, term, kind, codeId },
      findings: { cleared: new Set(), members: new Map(), wasPassed: false },
      asked: new Set(),
      since: { term: -1, ms: startMs },
      nextHandoverMs: startMs,
    };
    this.#inquiry = inquiry;
    const isRecorded = this.evidence.isRecorded(index);
    for (; ; await this.pause(startMs)) {
      if (isRecorded || this.evidence.hasLeaderPassed(index))
        inquiry.findings = { ...inquiry.findings, wasPassed: true };
      const now = this.#situation(inquiry);
      const state = stateOf(inquiry.attempt, inquiry.findings, now);
      if (state === "proposing") this.#propose(inquiry, reason);
      if (state === "yielding") this.#yield(inquiry);
      await this.#setUndecided(state === "undecided" ? inquiry : undefined);
      if (state === "retry") this.#inquiry = undefined;
      if (state === "retry" || state === "overruled") return state;
      if (state === "undecided" && now.waitedMs === Infinity) return state;
      if (state === "undecided") reportProgress?.();
      const needsReports = now.leads ? state !== "proposing" : now.waitedMs >= QUIET_MS;
      if (needsReports) for (const member of this.#host.members()) void this.#ask(inquiry, member);
    }
  }

  /** Call when a snapshot has replaced the state. */
  onRestored(position: Position): void {
    if (this.phase === "lost") this.phase = "applying";
    this.#inquiry = undefined;
    this.evidence.onRestored(position);
  }

  /** A refused proposal is not in the log at the next poll, which then repeats it. */
  #propose({ attempt, findings, since }: Inquiry, reason: string): void {
    invariant(leads(this.#host.view()), "only a leader proposes an abort");
    if (this.#deps.clock.monotonicMs() - since.ms >= MEMBER_WAIT_MS)
      this.#ignored = { term: since.term, members: lagging(findings, this.#host.members()) };
    const payload = encodeAbort({ index: attempt.index, reason });
    // The abort must not wait for the backup, which a node opens only after its replay.
    this.#host.append({ kind: "marker", payload, routing: { isSetup: true }, onResult: () => {} });
  }

  #yield(inquiry: Inquiry): void {
    const nowMs = this.#deps.clock.monotonicMs();
    const to = this.#host.members().find((one) => inquiry.findings.members.get(one) === "passed");
    if (to === undefined || nowMs < inquiry.nextHandoverMs) return;
    inquiry.nextHandoverMs = nowMs + MEMBER_WAIT_MS;
    this.#host.handOver(to);
  }

  async #ask(inquiry: Inquiry, member: NodeId): Promise<void> {
    if (inquiry.asked.has(member)) return;
    inquiry.asked.add(member);
    const command = { action: ACTION, args: {} } as const;
    const report = this.#toReport(await this.#host.request(member, command, MEMBER_WAIT_MS));
    this.evidence.addBounds(report?.bounds);
    inquiry.findings = addReport(inquiry.findings, inquiry.attempt, member, report);
    inquiry.asked.delete(member);
  }

  /** A leader disregards a former primary whose state has entries that a failover discarded. */
  #toReport(response: AdminResult): ApplyReport | undefined {
    const { applied, last, cleared } = Object(response);
    if (this.phase === "stopped" || !(applied && last && Array.isArray(cleared))) return undefined;
    const { log } = this.#deps;
    const hasForked = applied.index > log.base.index && log.termAt(applied.index) !== applied.term;
    return hasForked && leads(this.#host.view()) ? undefined : (response as unknown as ApplyReport);
  }

  /** Keeps the health problem and the file for `nornicctl skip-entry` up to date. */
  async #setUndecided(inquiry: Inquiry | undefined): Promise<void> {
    const { files } = this.#deps;
    const before = this.undecided;
    if (before !== undefined) this.evidence.addBounds(files.read("waived")?.bounds);
    const reported = inquiry?.findings.members;
    const absent = reported
      ? this.#host.members().filter((one) => reported.get(one) !== "threw")
      : [];
    const text = inquiry && describe(inquiry, absent);
    if (text === before) return;
    if (inquiry === undefined || inquiry.findings.wasPassed) files.remove("undecided");
    else {
      const { index } = inquiry.attempt;
      const { term, leaderId } = this.#host.view();
      const bounds = this.evidence.waiverOf(index, leaderId === undefined ? Infinity : term);
      await files.write("undecided", { index, absent, bounds }).catch(unlessFull);
    }
    this.undecided = text;
  }

  #situation(inquiry: Inquiry): Situation {
    const { aborts, clock } = this.#deps;
    const { attempt, findings } = inquiry;
    const view = this.#host.view();
    const { term, leaderId } = view;
    const nowMs = clock.monotonicMs();
    if (inquiry.since.term !== term) inquiry.since = { term, ms: nowMs };
    const cleared = new Set([...findings.cleared, ...this.evidence.cleared(attempt, true)]);
    if (!leads(view)) cleared.add(term);
    const timelines = this.evidence.timelinesFrom(attempt.index);
    const ignored = this.#ignored?.term === term ? this.#ignored.members : [];
    aborts.scan(attempt.index);
    return {
      hasAbort: aborts.pending(attempt.index).length > 0,
      isSnapshotWaiting: this.isSnapshotWaiting,
      leads: leads(view),
      leaderId: leaderId ?? null,
      waitedMs: leaderId === undefined ? Infinity : nowMs - inquiry.since.ms,
      isOwn: timelines.every((one) => this.evidence.isOwn(one)),
      isCleared: timelines.every((one) => cleared.has(one.term)),
      awaited: this.#host.members().filter((member) => !ignored.includes(member)),
      isCommitted: (position) => this.isCommitted(position),
    };
  }

  #report(): ApplyReport {
    const { evidence } = this;
    const view = this.#host.view();
    const { index, term } = evidence.applied;
    // A lost state skips the remaining entries of the terms that this process has led.
    if (this.phase === "lost") evidence.boundOwn(index, view.term);
    const { attempt, findings } = this.#inquiry ?? {};
    // After a trial, this process may still apply the command.
    const cleared = attempt ? evidence.cleared(attempt, attempt.kind !== "predicted") : [];
    return {
      term: view.term,
      leads: leads(view),
      applied: { index, term },
      last: this.#deps.log.last,
      thrown: attempt ? { index: attempt.index, term: attempt.term } : null,
      cleared: [...(findings?.cleared ?? []), ...cleared],
      stopped: this.phase !== "applying",
      passed: findings?.wasPassed ?? false,
      learner: view.role === "learner",
      bounds: evidence.bounds,
    };
  }
}

function describe({ attempt, findings }: Inquiry, absent: readonly string[]): string {
  const release = attempt.codeId.startsWith(UNPROVEN)
    ? "whose release is unknown without cluster.release_id"
    : "with another release";
  const suspect = attempt.kind === "exhausted" ? "with more memory or stack" : release;
  const cause = findings.wasPassed
    ? "but was executed earlier without an exception"
    : `and a former leader ${suspect} may have acknowledged it`;
  const missing = absent.length > 0 ? `; no report from ${absent.join(", ")}` : "";
  return `the command of entry ${attempt.index} throws, ${cause}${missing}`;
}

function unlessFull(error: unknown): void {
  if (!isNoSpace(error)) throw error;
}

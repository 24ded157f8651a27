import { TransientMap } from "../../base/index.ts";
import { redactPasswords } from "../../base/redact-passwords.ts";
import type { MemberCalls } from "../../replication/index.ts";
import type { Clock, Counter, Histogram, Logger, Metrics } from "../../runtime/index.ts";
import {
  type Activity,
  type Listing,
  PROTOCOLS,
  type Protocol,
  type SessionClient,
  type Signal,
  type SignalListener,
  type SignalOutcome,
  type SlowStatement,
  type UnavailableNode,
  type Viewer,
} from "./activity.ts";
import { TXN_LIMITS } from "./limits.ts";
import type { LockWait } from "./protocol.ts";
import { nodeOfSession, RemoteSessions } from "./remote-sessions.ts";

export interface RegisteredSession {
  readonly id: string;
  describe(): Activity;
  cancel(reason: "user"): void;
  terminate(reason: "user"): void;
}

export interface RegistryDeps {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: Metrics;
  /** Statements that take at least this long are logged; 0 logs none. */
  readonly slowQueryMs: number;
  /** Without it, the registry covers only this node. */
  readonly memberCalls?: MemberCalls | undefined;
  /** The current lock waits. Never rejects. */
  waits(): Promise<readonly LockWait[]>;
}

const DURATION_BUCKETS_S = [0.001, 0.005, 0.025, 0.1, 0.5, 2.5, 10, 60];

/**
 * The sessions of this node, on every protocol, with the metrics and the slow-query log of their
 * statements. Lists and signals also reach the sessions of the other members.
 */
export class Registry {
  readonly #deps: RegistryDeps;
  readonly #sessions = new TransientMap<string, RegisteredSession>();
  readonly #remote: RemoteSessions | undefined;
  readonly #count: Counter;
  readonly #duration: Histogram;
  readonly #slow: SlowStatement[] = [];
  readonly #signalListeners: SignalListener[] = [];
  /** Statements that take at least this long are kept for `slowStatements`. */
  readonly slowThresholdMs: number;

  constructor(deps: RegistryDeps) {
    this.#deps = deps;
    this.#remote =
      deps.memberCalls &&
      new RemoteSessions(deps.memberCalls, {
        list: (viewer) => this.#listLocal(viewer),
        signal: (signal) => this.#signalLocal(signal),
      });
    this.slowThresholdMs = deps.slowQueryMs || TXN_LIMITS.slowStatementMs;
    this.#count = deps.metrics.counter(
      "nornicdb_queries_total",
      "Statements that have ended, by protocol and outcome.",
      ["protocol", "outcome"],
    );
    for (const protocol of PROTOCOLS)
      for (const outcome of ["ok", "error"]) this.#count.add(0, { protocol, outcome });
    this.#duration = deps.metrics.histogram(
      "nornicdb_query_duration_seconds",
      "Duration of statements, including lock waits.",
      DURATION_BUCKETS_S,
      ["protocol"],
    );
  }

  add(id: string, session: RegisteredSession): void {
    this.#sessions.set(id, session);
  }

  remove(id: string): void {
    this.#sessions.delete(id);
  }

  /** TX-9: the sessions that the viewer may see. This node's come first, each node's oldest first. */
  async list(viewer: Viewer): Promise<Listing> {
    const [lockWaits, remote] = await Promise.all([this.#deps.waits(), this.#remote?.list(viewer)]);
    const all = [...this.#listLocal(viewer), ...(remote?.activities ?? [])];
    const ids = new Map(all.map(({ id, sessionId }) => [sessionId, id]));
    const idOf = (label: string): string => ids.get(label) ?? label;
    const waits = new Map(lockWaits.map((one) => [idOf(one.label), one.blockers.map(idOf)]));
    const activities = all.map((one) => ({
      ...one,
      node: nodeOfSession(one.id),
      isWaiting: waits.has(one.id),
      blockedBy: waits.get(one.id) ?? [],
    }));
    return { activities, unavailable: remote?.unavailable ?? [] };
  }

  #listLocal(viewer: Viewer): Activity[] {
    return [...this.#sessions.values()]
      .map((session) => session.describe())
      .filter((activity) => isVisible(activity, viewer));
  }

  /** The wall clock that the times of the sessions refer to. */
  nowMs(): number {
    return this.#deps.clock.wallMs();
  }

  /** The most recent slow statements that the viewer may see, newest first. */
  slowStatements(viewer: Viewer): SlowStatement[] {
    return this.#slow.filter((one) => isVisible(one, viewer)).reverse();
  }

  /** Cancels a session's statement, or terminates the session and rolls back its transaction. */
  async signal(
    target: Signal["target"],
    action: Signal["action"],
    viewer: Viewer,
  ): Promise<SignalOutcome> {
    const signal = { target, action, viewer };
    let outcome = this.#signalLocal(signal);
    if (outcome === "not_found" && this.#remote) outcome = await this.#remote.signal(signal);
    for (const listener of this.#signalListeners) listener(signal, outcome);
    return outcome;
  }

  /** Reports the signals that this node's clients send. */
  onSignal(listener: SignalListener): void {
    this.#signalListeners.push(listener);
  }

  #signalLocal({ target, action, viewer }: Signal): SignalOutcome {
    const isTarget = (one: RegisteredSession): boolean =>
      (typeof target === "string" ? one.id : one.describe().processId) === target;
    const session =
      this.#sessions.get(String(target)) ?? [...this.#sessions.values()].find(isTarget);
    if (session === undefined) return "not_found";
    const activity = session.describe();
    if (!isVisible(activity, viewer)) return "forbidden";
    if (action === "terminate") session.terminate("user");
    else if (activity.state === "active") session.cancel("user");
    return "signaled";
  }

  /** Records a statement that has ended. */
  record(session: RegisteredSession, protocol: Protocol, ms: number, isFailed: boolean): void {
    const outcome = isFailed ? "error" : "ok";
    if (this.#measure(protocol, ms, outcome)) this.#recordSlow(session.describe(), ms, outcome);
  }

  /** Records a statement that succeeded without opening a session. */
  recordSessionless(client: SessionClient, text: string, ms: number): void {
    if (this.#measure(client.protocol, ms, "ok"))
      this.#recordSlow({ ...client, id: "", statement: displayedStatement(text) }, ms, "ok");
  }

  /** @returns whether the statement was slow */
  #measure(protocol: Protocol, ms: number, outcome: string): boolean {
    this.#count.add(1, { protocol, outcome });
    this.#duration.observe(ms / 1_000, { protocol });
    return ms >= this.slowThresholdMs;
  }

  #recordSlow(
    { id, protocol, user, address, statement }: SessionClient & Pick<Activity, "id" | "statement">,
    ms: number,
    outcome: string,
  ): void {
    const { clock, logger, slowQueryMs } = this.#deps;
    const durationMs = Math.round(ms);
    const endedMs = clock.wallMs();
    this.#slow.push({ id, protocol, user, address, statement, endedMs, durationMs, outcome });
    if (this.#slow.length > TXN_LIMITS.slowStatementsMax) this.#slow.shift();
    if (slowQueryMs === 0) return;
    const fields = { session: id, protocol, user, address, durationMs, outcome, statement };
    logger.log("warn", "slow_query", `A statement took ${durationMs / 1_000} s`, fields);
  }
}

const isVisible = ({ user }: SessionClient, viewer: Viewer): boolean =>
  viewer.isAdmin || user === viewer.user;

/** The warning for a listing that lacks the sessions of a member. */
export const describeUnavailable = ({ node, reason }: UnavailableNode): string =>
  `The transactions of node ${node} are not listed: ${reason}`;

/** The statement as lists and the log show it: truncated, and without passwords. */
export const displayedStatement = (text: string): string =>
  redactPasswords(text.slice(0, TXN_LIMITS.statementCharsMax));

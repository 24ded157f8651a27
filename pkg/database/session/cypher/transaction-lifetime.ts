import type { Clock } from "../../../runtime/index.ts";
import { accessError, type ReplicationError } from "../../service/index.ts";
import type { CancelReason, Session, TransactionManager } from "../../txn/index.ts";
import { QUERY_LIMITS } from "../limits.ts";
import type { QueryError } from "./error.ts";
import type { QueryClient, TransactionOptions } from "./query-transaction.ts";
import {
  idleTimedOut,
  statementTimedOut,
  terminated,
  terminatedByUser,
  transactionTimedOut,
} from "./refusals.ts";

export interface LifetimeDeps {
  readonly transactions: Pick<TransactionManager, "openSession">;
  readonly clock: Clock;
  /** In milliseconds; 0 for none. */
  readonly idleTimeoutMs?: number | undefined;
}

export const EMBEDDER: QueryClient = { protocol: "library", user: "", isAdmin: true };

/** The error for a user who may not query: one without the role, or who must change the password. */
export function denialOf({ client }: TransactionOptions): ReplicationError | undefined {
  return client?.principal && accessError(client.principal, "read");
}

/** A timer may fire this many milliseconds before the clock reaches its deadline. */
const TIMER_SLACK_MS = 10;
/** The end of the year 9999, the last time that RFC 3339 can express. */
const NEVER_MS = 253_402_300_799_000;

/**
 * Binds a Cypher transaction to its registered session. It translates the transaction and idle
 * timeouts to the session's timers, and every request to stop into the error that the client gets.
 */
export class TransactionLifetime {
  readonly session: Session;
  readonly client: QueryClient;
  /** When the transaction times out unless a request arrives, in milliseconds since 1970. */
  expiresMs = 0;
  readonly #deps: LifetimeDeps;
  readonly #options: TransactionOptions;
  /** In monotonic milliseconds. */
  #deadlineMs: number;
  readonly #abort: () => void;
  #hasOpenResult = false;

  constructor(deps: LifetimeDeps, options: TransactionOptions, stop: (why: QueryError) => void) {
    const { client = EMBEDDER, metadata, timeoutMs, signal, openMsMax = Infinity } = options;
    this.#deps = deps;
    this.#options = options;
    this.client = client;
    this.#deadlineMs = (options.calledMs ?? deps.clock.monotonicMs()) + openMsMax;
    this.#abort = () => stop(terminated());
    this.session = deps.transactions.openSession({
      protocol: client.protocol,
      user: client.user,
      address: client.address,
      timeoutMs,
      signal,
      onCancel: (reason) => reason === "closing" || stop(this.#cancelError(reason)),
      onTerminate: (reason) => stop(reason === "idle" ? this.#idleError() : terminatedByUser()),
    });
    this.session.attributes = {
      ...(client.connectionId === undefined ? {} : { connectionId: client.connectionId }),
      ...(metadata === undefined ? {} : { metadata: JSON.stringify(metadata) }),
      ...(options.database === "system" ? { database: options.database } : {}),
    };
    signal?.addEventListener("abort", this.#abort, { once: true });
  }

  startStatement(text: string): void {
    this.session.startStatement(text, orNone(this.#remainingMs()));
  }

  /** Starts waiting for the client's next request. */
  idle(hasOpenResult: boolean): void {
    this.#hasOpenResult = hasOpenResult;
    const ms = Math.min(this.#idleMs(), this.#remainingMs());
    this.expiresMs = Math.min(this.#deps.clock.wallMs() + ms, NEVER_MS);
    this.session.idle(orNone(ms));
  }

  /** The transaction timeout no longer applies, because only committed records remain to be fetched. */
  clearDeadline(): void {
    this.#deadlineMs = Infinity;
  }

  close(): Promise<void> {
    this.#options.signal?.removeEventListener("abort", this.#abort);
    return this.session.close();
  }

  #remainingMs(): number {
    return Math.max(1, Math.ceil(this.#deadlineMs - this.#deps.clock.monotonicMs()));
  }

  #idleMs(): number {
    const ms = (this.#deps.idleTimeoutMs ?? QUERY_LIMITS.idleMs) || Infinity;
    return this.#hasOpenResult ? Math.max(ms, QUERY_LIMITS.openResultIdleMs) : ms;
  }

  #deadlineError(): QueryError | undefined {
    const isDue = this.#remainingMs() <= TIMER_SLACK_MS;
    return isDue ? transactionTimedOut(this.#options.openMsMax ?? 0) : undefined;
  }

  #cancelError(reason: CancelReason): QueryError {
    if (reason === "user") return terminatedByUser();
    return this.#deadlineError() ?? statementTimedOut();
  }

  #idleError(): QueryError {
    return this.#deadlineError() ?? idleTimedOut(this.#idleMs(), this.#hasOpenResult);
  }
}

/** The session's timers take 0 for no timeout. */
const orNone = (ms: number): number => (ms === Infinity ? 0 : ms);

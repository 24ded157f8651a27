/** What the registry reports about sessions, and what it accepts to stop them. */

export const PROTOCOLS = ["bolt", "http", "sql", "library"] as const;
export type Protocol = (typeof PROTOCOLS)[number];

/** Who opened a session. */
export interface SessionClient {
  readonly protocol: Protocol;
  /** The authenticated name, which decides who may see the session; empty without authentication. */
  readonly user: string;
  readonly address?: string | undefined;
  /** The backend process id of a SQL connection. */
  readonly processId?: number | undefined;
}

/** A session in the registry. Times are milliseconds since 1970. */
export interface Activity extends SessionClient {
  /** Unique in the cluster. That of a SQL connection changes with each of its transactions. */
  readonly id: string;
  /** Never changes, so it labels session-level locks, and signals a busy connection. */
  readonly sessionId: string;
  readonly state: "active" | "idle" | "idle in transaction";
  /** The running statement, or the last one. Parameter values are never recorded. */
  readonly statement: string;
  readonly startedMs: number;
  /** Includes an autocommit statement, with all of its batches. */
  readonly transactionStartedMs: number | null;
  readonly statementStartedMs: number | null;
  readonly stateChangedMs: number;
  /** Further attributes that the protocol reports, such as the application name. */
  readonly attributes: Readonly<Record<string, string>>;
}

export interface ListedActivity extends Activity {
  readonly node: string;
  readonly isWaiting: boolean;
  /** The sessions whose locks this one waits for. They may be on other nodes. */
  readonly blockedBy: readonly string[];
}

/** A member that did not respond to a request about its sessions. */
export interface UnavailableNode {
  readonly node: string;
  readonly reason: string;
}

export interface Listing<Entry = ListedActivity> {
  readonly activities: readonly Entry[];
  /** The members whose sessions are missing. */
  readonly unavailable: readonly UnavailableNode[];
}

export interface Signal {
  /** An `id`, a `sessionId`, or the process id of a SQL connection. */
  readonly target: string | number;
  readonly action: "cancel" | "terminate";
  readonly viewer: Viewer;
}

/** An unavailable node may run the session, and may have received the signal. */
export type SignalOutcome = "signaled" | "not_found" | "forbidden" | UnavailableNode;

export type SignalListener = (signal: Signal, outcome: SignalOutcome) => void;

/** A statement that has ended and took at least the slow-query threshold. */
export interface SlowStatement extends SessionClient, Pick<Activity, "id" | "statement"> {
  readonly endedMs: number;
  readonly durationMs: number;
  readonly outcome: string;
}

/** A user sees and stops only their own sessions, an administrator all of them. */
export interface Viewer {
  readonly user: string;
  readonly isAdmin: boolean;
  /** For the audit log, which shows a client's address without its port and behind a trusted proxy. */
  readonly origin?:
    | { readonly protocol: string; readonly address?: string | undefined }
    | undefined;
}

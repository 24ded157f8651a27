import type { SUPERVISOR_LIMITS } from "../limits.ts";
import type { SupervisorRules } from "./rules.ts";

/** How the command's first process ended, or why it could not start. */
export interface Exit {
  readonly isSuccess: boolean;
  /** Such as `exited with code 1`. */
  readonly text: string;
  /** As `Observation.listener`, at any time. An instance can exit before its first observation. */
  readonly hasListened: boolean;
}

/** What is known of a running instance at one moment. */
export interface Observation {
  /** Who listens on `PORT`. Without `PORT`, it is `own` if the instance has listened on any port. */
  readonly listener: "own" | "other" | "none";
  /** Set by the core: the application is a known server, so it serves only if it listens. */
  readonly mustListen?: boolean;
  /** How long the event loop of its server has not responded. */
  readonly blockedMs: number;
  /** Why its health check fails. */
  readonly checkFailure: string | undefined;
  /** What is wrong at the application's path. With `isOfMember`, the instance has not written it. */
  readonly defect: { readonly cause: string; readonly isOfMember: boolean } | undefined;
  /** It is not yet known whether its output waits for its files. */
  readonly isUnchecked?: boolean | undefined;
  /** It is in a database call or a transaction, it waits for a cut, or the cluster accepts no writes. */
  readonly isWaiting: boolean;
  /** Set while a statement stalls this leader's writer. It is `excused` if a migration may run it. */
  readonly stall?: "counted" | "excused" | undefined;
}

/** The history of a running instance, from its observations. */
export interface Progress {
  seen: Observation | undefined;
  seenAtMs: number;
  hasListened: boolean;
  hasServed: boolean;
  ageMs: number;
  servedMs: number;
  /** The time since it started or last served, without the time that it waited. */
  downMs: number;
  /** The part of `downMs` during which its event loop has been blocked without a pause. */
  blockedDownMs: number;
  /** The counted time of the writer's current stall. */
  stalledMs: number;
  isStable: boolean;
}

export type StopSignal = "SIGTERM" | "SIGINT";

export type Phase =
  /** This member may not run the command: it does not lead, or its database is not set up. */
  | { readonly name: "idle" }
  /** The member gets ready for an instance. A cancelled preparation starts none. */
  | { readonly name: "preparing"; readonly isCancelled: boolean }
  | { readonly name: "running"; readonly progress: Progress }
  /** `untilMs`: when the remaining processes are killed; undefined once they were. */
  | { readonly name: "terminating"; readonly untilMs: number | undefined }
  /** The processes are gone, but their writes may be in flight. A stop or move waits until `untilMs`. */
  | { readonly name: "settling"; readonly untilMs: number | undefined }
  | { readonly name: "backoff"; readonly untilMs: number }
  | { readonly name: "stopped" };

/** Permission to run the command. Without a term, its writes are forwarded to any leader. */
export interface Mandate {
  readonly term: number | undefined;
}

/** What a member tells the others. Field names are a peer format. */
export interface Report {
  readonly term: number;
  /** `failing`: the command has failed repeatedly and waits for its next start, or cannot work here. */
  readonly command: "stable" | "failing" | "other";
  /** The member would take the leadership from a leader without a command. */
  readonly isCandidate: boolean;
  /** It would not take it from a leader whose command fails. */
  readonly isExcluded: boolean;
  /** As in `SupervisorState`. */
  readonly hasListened: boolean;
}

/** This node's replication state. */
export interface NodeView {
  readonly nodeId: string;
  readonly term: number;
  readonly leaderId: string | null;
  /** It is a healthy voter or standby whose guard is intact, and automatic failover is enabled. */
  readonly mayLead: boolean;
}

export interface Survey {
  readonly view: NodeView;
  /** The members that responded. One that has no supervisor has no report. */
  readonly reports: ReadonlyMap<string, Report | undefined>;
}

interface Move {
  readonly term: number;
  readonly untilMs: number;
  /** Why the instance's writes could not be settled. */
  readonly failure: string | undefined;
}

export interface SupervisorState {
  phase: Phase;
  mandate: Mandate | undefined;
  /** The running instance is suspended, until its mandate in `term` returns or `untilMs`. */
  suspension: (Mandate & { readonly untilMs: number }) | undefined;
  /** The supervisor stops as soon as the instance has ended. */
  isStopping: boolean;
  /** No instance starts, because the leadership of `term` is about to move. */
  move: Move | undefined;
  /** The application has listened, on some member and at some time. */
  hasListened: boolean;
  /** The starts that have timed out. Each doubles the next timeout. */
  startExpiries: number;
  /** The last instance has failed before it served. */
  hasFailedToStart: boolean;
  /** A stall of the writer has outlasted the timeout, and has not been seen to end. */
  isWriterLost: boolean;
  /** Consecutive starts that failed before they were stable. */
  failures: number;
  lastFailure: string | undefined;
  /** The earliest time of the next start under this mandate. */
  restartAtMs: number;
  /** The command has failed repeatedly here, and has not been stable on any member since. */
  isExcluded: boolean;
  readonly takeover: { isPending: boolean; attempts: number; notBeforeMs: number };
  /** The leader, if the last survey found that it has no command. */
  leaderWithoutCommand: string | undefined;
}

export type SupervisorInput =
  | { readonly kind: "granted"; readonly mandate: Mandate }
  /** The mandate has ended, but this node may regain it in the same term. */
  | { readonly kind: "lapsed" }
  | { readonly kind: "exited"; readonly exit: Exit }
  | { readonly kind: "stop"; readonly signal: StopSignal }
  /** An import has replaced the database, so the instance's caches are stale. */
  | { readonly kind: "imported" }
  | { readonly kind: "surveyed"; readonly survey: Survey }
  | { readonly kind: "observed"; readonly observation: Observation }
  /** `settle` is still sending files, for which a stop or a move waits. */
  | { readonly kind: "progressed" }
  /** The end of `prepare` or `settle`. Even after a failure, no write of the instance is in flight. */
  | { readonly kind: "prepared" | "settled"; readonly failure?: string | undefined }
  /** A member is about to transfer this node's leadership, or has not managed to. */
  | { readonly kind: "move" | "move failed" }
  /** `gone`: no process of the instance is left. */
  | { readonly kind: "revoked" | "gone" | "kill" | "timeout" | "takeover ended" };

export type SupervisorEffect =
  | { readonly kind: "prepare" | "start"; readonly mandate: Mandate }
  | { readonly kind: "cancel preparation" }
  | { readonly kind: "signal"; readonly signal: StopSignal | "SIGKILL" }
  | { readonly kind: "suspend" | "resume" }
  /** Closes the instance's sessions. `settle` also waits for its writes, and then inputs `settled`. */
  | { readonly kind: "fence" | "settle" }
  | { readonly kind: "take over"; readonly from: string; readonly hasCommand: boolean }
  | { readonly kind: "failed"; readonly text: string; readonly restartMs: number }
  /** Stores `hasListened` for the next start of this member. */
  | { readonly kind: "remember server" }
  /** A statement cannot be interrupted, so this process must end unless that statement does. */
  | { readonly kind: "writer lost" }
  | { readonly kind: "succeeded" | "stopped" };

export interface SupervisorSettings {
  /** The time between the signal of a planned stop or move, and SIGKILL. */
  readonly stopTimeoutMs: number;
  /** Without these, the defaults apply, and only to an application that is known to be a server. */
  readonly hangTimeoutMs?: number | undefined;
  readonly startTimeoutMs?: number | undefined;
  /** The variable `PORT`. */
  readonly port?: number | undefined;
  /** `PORT` is 0: what earlier instances did says nothing about this one. */
  readonly needsNoListener?: boolean | undefined;
}

export interface SupervisorOptions extends SupervisorSettings {
  readonly limits: typeof SUPERVISOR_LIMITS;
  readonly rules: SupervisorRules;
}

export interface SupervisorStep {
  readonly state: SupervisorState;
  readonly options: SupervisorOptions;
  readonly nowMs: number;
  readonly effects: SupervisorEffect[];
}

export function initialState(hasListened: boolean): SupervisorState {
  return {
    phase: { name: "idle" },
    mandate: undefined,
    suspension: undefined,
    isStopping: false,
    move: undefined,
    hasListened,
    startExpiries: 0,
    hasFailedToStart: false,
    isWriterLost: false,
    failures: 0,
    lastFailure: undefined,
    restartAtMs: 0,
    isExcluded: false,
    takeover: { isPending: false, attempts: 0, notBeforeMs: 0 },
    leaderWithoutCommand: undefined,
  };
}

/** When the core needs the input `timeout`. */
export function deadlineOf({ phase, suspension, move }: SupervisorState): number | undefined {
  const untilMs = "untilMs" in phase ? phase.untilMs : undefined;
  const all = [untilMs, suspension?.untilMs, move?.untilMs].filter((ms) => ms !== undefined);
  return all.length > 0 ? Math.min(...all) : undefined;
}

/** The delay after the given number of consecutive attempts. */
export function backoffMs(attempts: number, minMs: number, maxMs: number): number {
  return Math.min(minMs * 2 ** (attempts - 1), maxMs);
}

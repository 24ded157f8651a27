import type { SUPERVISOR_LIMITS } from "../limits.js";
import type { SupervisorRules } from "./rules.js";

/** How the command's first process ended, or why it could not start. */
export interface Exit {
  readonly isSuccess: boolean;
  /** Such as `exited with code 1`. */
  readonly text: string;
}

export type StopSignal = "SIGTERM" | "SIGINT";

export type Phase =
  /** This member may not run the command: it does not lead, or its database is not set up. */
  | { readonly name: "idle" }
  /** `untilMs`: when the instance becomes stable; undefined once it is. */
  | { readonly name: "running"; readonly untilMs: number | undefined }
  /** `untilMs`: when the remaining processes are killed; undefined once they were. */
  | { readonly name: "terminating"; readonly untilMs: number | undefined }
  /** The processes are gone, but their writes may still be in flight. */
  | { readonly name: "settling" }
  | { readonly name: "backoff"; readonly untilMs: number }
  | { readonly name: "stopped" };

/** Permission to run the command. Without a term, its writes are forwarded to any leader. */
export interface Mandate {
  readonly term: number | undefined;
}

/** What a member tells the others. Field names are a peer format. */
export interface Report {
  readonly term: number;
  /** `failing`: the command has failed repeatedly, and waits for its next start. */
  readonly command: "stable" | "failing" | "other";
  /** The member would take the leadership from a leader without a command. */
  readonly isCandidate: boolean;
  /** It would not take it from a leader whose command fails. */
  readonly isExcluded: boolean;
}

/** This node's replication state. */
export interface NodeView {
  readonly nodeId: string;
  readonly term: number;
  readonly leaderId: string | null;
  /** It is a healthy voter or standby, and automatic failover is enabled. */
  readonly mayLead: boolean;
}

export interface Survey {
  readonly view: NodeView;
  /** The members that responded. One that has no supervisor has no report. */
  readonly reports: ReadonlyMap<string, Report | undefined>;
}

export interface SupervisorState {
  phase: Phase;
  mandate: Mandate | undefined;
  /** The running instance is suspended, until its mandate in `term` returns or `untilMs`. */
  suspension: (Mandate & { readonly untilMs: number }) | undefined;
  /** The supervisor stops as soon as the instance has ended. */
  isStopping: boolean;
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
  /** `gone`: no process of the instance is left. `settled`: none of its writes is in flight. */
  | { readonly kind: "revoked" | "gone" | "settled" | "kill" | "timeout" | "takeover ended" };

export type SupervisorEffect =
  | { readonly kind: "start"; readonly mandate: Mandate }
  | { readonly kind: "signal"; readonly signal: StopSignal | "SIGKILL" }
  | { readonly kind: "suspend" | "resume" }
  /** Closes the instance's sessions. `settle` also waits for its writes, and then inputs `settled`. */
  | { readonly kind: "fence" | "settle" }
  | { readonly kind: "take over"; readonly from: string; readonly hasCommand: boolean }
  | { readonly kind: "failed"; readonly exit: Exit; readonly restartMs: number }
  | { readonly kind: "stopped" };

export interface SupervisorOptions {
  /** The time between the signal of a planned stop and SIGKILL. */
  readonly stopTimeoutMs: number;
  readonly limits: typeof SUPERVISOR_LIMITS;
  readonly rules: SupervisorRules;
}

export interface SupervisorStep {
  readonly state: SupervisorState;
  readonly options: SupervisorOptions;
  readonly nowMs: number;
  readonly effects: SupervisorEffect[];
}

export function initialState(): SupervisorState {
  return {
    phase: { name: "idle" },
    mandate: undefined,
    suspension: undefined,
    isStopping: false,
    failures: 0,
    lastFailure: undefined,
    restartAtMs: 0,
    isExcluded: false,
    takeover: { isPending: false, attempts: 0, notBeforeMs: 0 },
    leaderWithoutCommand: undefined,
  };
}

/** When the core needs the input `timeout`. */
export function deadlineOf({ phase, suspension }: SupervisorState): number | undefined {
  const untilMs = "untilMs" in phase ? phase.untilMs : undefined;
  return suspension ? Math.min(suspension.untilMs, untilMs ?? Number.POSITIVE_INFINITY) : untilMs;
}

/** The delay after the given number of consecutive attempts. */
export function backoffMs(attempts: number, minMs: number, maxMs: number): number {
  return Math.min(minMs * 2 ** (attempts - 1), maxMs);
}

/** The state of the application that a member hosts, for health reports and probes. */

import { problemIf } from "../catalogue.ts";
import type { ProblemCode } from "../problem.ts";
import { reportStateProblems } from "./state-problems.ts";

/** The names of the states and fields are a peer format. */
export type ApplicationStatus =
  /** `idle`: no instance is meant to run on this member, which is healthy without one. */
  | { readonly state: "idle" | "serving"; readonly cause?: undefined }
  /** An instance is meant to run here, and has not served yet. */
  | { readonly state: "starting"; readonly cause: string }
  /** The command has failed, and has not served since. */
  | { readonly state: "failed"; readonly cause: string }
  /** Its event loop does not respond, and only a restart may help. */
  | { readonly state: "blocked"; readonly cause: string }
  /** For any other reason. `isWaiting`: it is busy in the database, or waits for the cluster. */
  | { readonly state: "not_serving"; readonly cause: string; readonly isWaiting: boolean }
  /** In a planned stop or move. */
  | { readonly state: "stopping"; readonly cause: string };

/** Garbage collection and a saturating load delay an event loop by much less. */
export const BLOCKED_MS = 5_000;

const PROBLEMS: Partial<Record<ApplicationStatus["state"], ProblemCode>> = {
  starting: "application_starting",
  failed: "application_failed",
  blocked: "application_blocked",
  not_serving: "application_not_serving",
};

const sources = new WeakMap<object, () => ApplicationStatus>();

/** Adds the application to the replicator's health reports and probes. Call it once. */
export function reportApplication(replicator: object, source: () => ApplicationStatus): void {
  sources.set(replicator, source);
  reportStateProblems(replicator, () => {
    const { state, cause } = source();
    const code = PROBLEMS[state];
    return code === undefined ? [] : problemIf(code, cause);
  });
}

/** @returns undefined if the program manages the node itself */
export function applicationOf(replicator: object): ApplicationStatus | undefined {
  return sources.get(replicator)?.();
}

export function blockedText(blockedMs: number): string {
  return `the application's event loop has been blocked for ${Math.floor(blockedMs / 1_000)} s`;
}

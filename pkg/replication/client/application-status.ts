/** The state of the application that a member hosts, for health reports and probes. */

import { problem, problemIf } from "../health/catalogue.js";
import type { HealthProblem } from "../health/problem.js";
import { reportStateProblems } from "./state-problems.js";

export type ApplicationStatus =
  /** No instance is meant to run on this member, which is healthy without one. */
  | { readonly state: "idle" }
  /** An instance is meant to run here, but has not started or does not accept connections yet. */
  | { readonly state: "starting"; readonly cause: string }
  /** The command has failed, and has not served since. */
  | { readonly state: "failed"; readonly cause: string }
  /**
   * The command runs, and accepts connections on `PORT` if that is set. `blockedMs` is how long its
   * event loop has not responded, without the time that it waited for the node.
   */
  | { readonly state: "running"; readonly blockedMs: number };

/** Garbage collection and a saturating load delay an event loop by much less. */
const BLOCKED_MS = 5_000;

const sources = new WeakMap<object, () => ApplicationStatus>();

/** Adds the application to the replicator's health reports and probes. Call it once. */
export function reportApplication(replicator: object, source: () => ApplicationStatus): void {
  sources.set(replicator, source);
  reportStateProblems(replicator, () => problemsOf(source()));
}

/** @returns undefined if the program manages the node itself */
export function applicationOf(replicator: object): ApplicationStatus | undefined {
  return sources.get(replicator)?.();
}

function problemsOf(status: ApplicationStatus): HealthProblem[] {
  switch (status.state) {
    case "idle":
      return [];
    case "starting":
      return [problem("application_starting", status.cause)];
    case "failed":
      return [problem("application_failed", status.cause)];
    case "running": {
      const seconds = Math.floor(status.blockedMs / 1_000);
      const cause = `the application's event loop has been blocked for ${seconds} s`;
      return problemIf("application_blocked", status.blockedMs >= BLOCKED_MS && cause);
    }
  }
}

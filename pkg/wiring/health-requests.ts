/**
 * Lets `doctor` examine a node that has no admin listener. `doctor` creates a file in the replication
 * directory; the node writes its problems to a second file, and then removes the first.
 */

import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { FILES } from "../data-dir/layout.ts";
import type { NodeDiagnostics } from "../replication/driver/diagnostics.ts";
import { clusterProblems } from "../replication/health/cluster.ts";
import type { ReplicatorClient } from "../replication/index.ts";
import type { HealthProblem } from "../replication/problem.ts";
import { type Cancel, delay, type Timers } from "../runtime/time.ts";
import type { NodeSystem } from "./node-system.ts";

const CALLER_POLL_MS = 100;
const MEMBERS_TIMEOUT_MS = 8_000;
const RESPONSE_TIMEOUT_MS = 12_000;

/** Responds to each request until it is cancelled. */
export function serveHealthRequests(
  replicationDir: string,
  replicator: ReplicatorClient,
  { watchDirectory }: NodeSystem,
): Cancel {
  const request = join(replicationDir, FILES.healthRequest);
  const response = join(replicationDir, FILES.healthResponse);
  let isResponding = false;
  const respond = async (): Promise<void> => {
    isResponding = true;
    try {
      const text = JSON.stringify(await problemsOfMembers(replicator));
      writeFileSync(response, text, { mode: 0o600 });
      rmSync(request, { force: true });
    } catch {
      // The caller repeats the request. Leaving it would let the failed write trigger the watch again.
      for (const file of [response, request]) await rm(file).catch(() => {});
    }
    isResponding = false;
  };
  const check = (): void => {
    if (!isResponding && existsSync(request)) void respond();
  };
  if (watchDirectory === undefined) return () => {};
  // A request may have arrived during the start.
  check();
  return watchDirectory(replicationDir, check);
}

async function problemsOfMembers(replicator: ReplicatorClient): Promise<readonly HealthProblem[]> {
  const own = await replicator.health();
  const members = own.peers.map(({ id }) => id);
  if (members.length === 0) return own.problems;
  // A member without a report counts as not examined.
  const diagnostics = await replicator
    .order("accounts", {}, { timeoutMs: MEMBERS_TIMEOUT_MS })
    .catch(() => ({}));
  const reports = Object.values<Partial<NodeDiagnostics>>(Object(diagnostics)).flatMap(
    ({ health }) => health ?? [],
  );
  const others = reports.filter(({ nodeId }) => nodeId !== own.nodeId);
  // The request has repeated this node's rehearsals.
  return clusterProblems(await replicator.health(), others, members);
}

/**
 * Returns the problems of the running node and its members, or undefined if it does not respond.
 * @throws Error if the caller cannot write to the directory
 */
export async function requestProblems(
  replicationDir: string,
  timers: Timers,
): Promise<readonly HealthProblem[] | undefined> {
  const request = join(replicationDir, FILES.healthRequest);
  const response = join(replicationDir, FILES.healthResponse);
  const removeFiles = (): void => {
    for (const file of [response, request]) rmSync(file, { force: true });
  };
  removeFiles();
  try {
    for (let waitedMs = 0; waitedMs < RESPONSE_TIMEOUT_MS; waitedMs += CALLER_POLL_MS) {
      if (!existsSync(request)) {
        if (existsSync(response)) return JSON.parse(readFileSync(response, "utf8"));
        // This also repeats a request whose response another caller has taken.
        writeFileSync(request, "", { flag: "wx" });
      }
      await delay(timers, CALLER_POLL_MS);
    }
    return undefined;
  } finally {
    removeFiles();
  }
}

import type { Awaitable } from "../../base/index.js";
import { messageOf } from "../../base/message-of.js";
import type { Health, Replicator } from "../../replication/index.js";
import { ReplicationError } from "../../replication/index.js";
import type { Timers } from "../../runtime/index.js";

export const CHECK_NAMES = ["loop", "storage", "log", "disk", "leader", "queries"] as const;
export type CheckName = (typeof CHECK_NAMES)[number];

/** The result of one health check. `reason` describes the failure; null if the check passed. */
export interface CheckResult {
  readonly name: CheckName;
  readonly ok: boolean;
  readonly reason: string | null;
}

export interface HealthSources {
  readonly replicator: Pick<Replicator, "health">;
  readonly storage: { getWALPosition(): Awaitable<unknown> };
  readonly timers: Timers;
  /** Free bytes on the data volume. Without it, the `disk` check uses only the node's state. */
  readonly freeBytes?: (() => Awaitable<number>) | undefined;
  /** The threads that run statements. Without them, the `queries` check passes. */
  readonly workers?: { stuckReason(): string | null } | undefined;
  readonly limits: { readonly checkTimeoutMs: number; readonly diskFreeBytesMin: number };
}

/**
 * Runs the named checks, each with a timeout of `checkTimeoutMs`.
 * @returns one result per name, in the same order
 */
export async function runChecks(
  names: readonly CheckName[],
  sources: HealthSources,
): Promise<readonly CheckResult[]> {
  const health = withCheckTimeout(() => sources.replicator.health(), sources);
  // Not every check awaits it.
  health.catch(() => {});
  return Promise.all(
    names.map(async (name) => {
      const reason = await check(name, health, sources).catch(messageOf);
      return { name, ok: reason === null, reason };
    }),
  );
}

/** @throws ReplicationError `INVALID`, listing the valid names */
export function toCheckName(text: string): CheckName {
  const name = CHECK_NAMES.find((known) => known === text);
  if (name) return name;
  throw new ReplicationError("INVALID", `unknown health check`, {
    field: "check",
    hint: `the checks are ${CHECK_NAMES.join(", ")}`,
  });
}

async function check(
  name: CheckName,
  pendingHealth: Promise<Health>,
  sources: HealthSources,
): Promise<string | null> {
  if (name === "storage") {
    await withCheckTimeout(() => sources.storage.getWALPosition(), sources);
    return null;
  }
  if (name === "queries") return sources.workers?.stuckReason() ?? null;
  const health = await pendingHealth;
  switch (name) {
    case "loop":
      return null;
    case "log":
      if (health.state === "failed") return health.reason ?? "the node has failed";
      if (health.state === "unavailable") return health.reason;
      return health.state === "starting"
        ? "the log is being recovered"
        : (health.catchingUp ?? null);
    case "disk":
      return disk(health, sources);
    case "leader":
      return health.leaderId === null ? "no leader is known" : null;
  }
}

async function disk(health: Health, sources: HealthSources): Promise<string | null> {
  if (health.state === "read_only") return health.reason ?? "writes are refused";
  if (!sources.freeBytes) return null;
  const free = await withCheckTimeout(() => sources.freeBytes?.() ?? 0, sources);
  const min = sources.limits.diskFreeBytesMin;
  return free < min ? `the disk is nearly full: ${free} bytes are free, writes need ${min}` : null;
}

/** Rejects if `run` takes longer than `checkTimeoutMs`. */
export function withCheckTimeout<T>(
  run: () => Awaitable<T>,
  sources: Pick<HealthSources, "timers" | "limits">,
): Promise<T> {
  const { timers, limits } = sources;
  return new Promise<T>((resolve, reject) => {
    const cancel = timers.after(limits.checkTimeoutMs, () =>
      reject(new Error(`no response within ${limits.checkTimeoutMs / 1_000} s`)),
    );
    Promise.resolve()
      .then(run)
      .then(resolve, reject)
      .finally(cancel)
      .catch(() => {});
  });
}

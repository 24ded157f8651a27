import type { NodeId } from "../../../base/index.ts";
import { ReplicationError } from "../../errors.ts";
import type { Health } from "../../health-types.ts";
import type { AdminCommand, AdminResult } from "../../mode/mode.ts";
import { type BootstrapReport, decodeBootstrapReport } from "./bootstrap-report.ts";

/** A node to ask. Its id is known if it is an initial member. */
export interface Seed {
  readonly id?: NodeId;
  readonly address: string;
  /** Set for a node of another region, which is no initial member. */
  readonly region?: string;
}

export interface SeedResponse {
  readonly seed: Seed;
  readonly health: Health;
  /** Absent if the seed has a leader, or is in a pair. */
  readonly report?: BootstrapReport | undefined;
}

export interface SeedFailure {
  readonly seed: Seed;
  readonly error: string;
  /** The setting that the seed names as the cause. */
  readonly field?: string | undefined;
}

/** Asks one node what it holds. Discovery, a restore at start and `doctor` all use this. */
export async function surveySeed(
  seed: Seed,
  call: (action: AdminCommand["action"]) => Promise<AdminResult>,
): Promise<SeedResponse | SeedFailure> {
  const described = await call("describe");
  if (described instanceof ReplicationError)
    return { seed, error: described.message, field: described.details.field };
  const health = described as unknown as Health | null;
  if (!Array.isArray(health?.peers)) return { seed, error: `${seed.address} is not a member` };
  if (health.leaderId !== null || health.mode === "ha_standby") return { seed, health };
  const report = await call("bootstrap report");
  if (report instanceof ReplicationError) return { seed, error: report.message };
  return { seed, health, report: decodeBootstrapReport(report) };
}

/**
 * The one node that founds an empty cluster, or restores its backup: the lowest id among those
 * that may bootstrap. `self` is one of them.
 */
export function founderOf(self: string, responses: readonly SeedResponse[]): string {
  const others = responses.filter(({ report }) => report?.initialVoters != null);
  return [self, ...others.map(({ health }) => health.nodeId)].sort()[0] ?? self;
}

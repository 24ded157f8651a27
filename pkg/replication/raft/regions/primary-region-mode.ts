import { type JsonValue, parseRegionId } from "../../../base/index.ts";
import { sh } from "../../../base/shell.ts";
import { noMetrics } from "../../../runtime/index.ts";
import { ReplicationError } from "../../errors.ts";
import { RegionMetrics } from "../../health/region-metrics.ts";
import type {
  AdminCommand,
  AdminResult,
  AdminTimeout,
  Handler,
  ModeHealth,
} from "../../mode/mode.ts";
import { termAt } from "../../progress/index.ts";
import { REQUESTS } from "../../requests.ts";
import { findVoter, primaryRegionOf } from "../core/membership.ts";
import { membershipOf } from "../core/turn.ts";
import { RaftMode } from "../mode.ts";
import type { RaftModeDeps } from "../mode-deps.ts";
import { regionStatus, withRegions } from "./health.ts";

const METRICS_INTERVAL_MS = 1_000;

/**
 * Mode `multi_region` with a primary region: one Raft group, whose voters are in one region. This
 * class adds the region commands and the regions' health.
 */
export class PrimaryRegionMode extends RaftMode {
  readonly #region: string;
  readonly #metrics: RegionMetrics;
  #nextMetricsMs = Number.NEGATIVE_INFINITY;

  constructor(deps: RaftModeDeps, region: string) {
    super(deps);
    this.#region = region;
    this.#metrics = new RegionMetrics(deps.metrics ?? noMetrics);
  }

  override health(): ModeHealth {
    return withRegions(super.health(), this.core.view(this.host.state()), this.#region);
  }

  /** A switchover defaults to this node's region, and returns when the new leader has taken over. */
  override async administer(command: AdminCommand, timeout: AdminTimeout): Promise<AdminResult> {
    if (command.action !== "promote region") return super.administer(command, timeout);
    const region = command.args.region ?? this.#region;
    const result = await super.administer({ ...command, args: { region } }, timeout);
    await this.waitForSuccessor(() => !(result instanceof ReplicationError || this.#leads(region)));
    return result;
  }

  /** True if the leader is in this region, and has committed an entry of its term. */
  #leads(region: JsonValue): boolean {
    const state = this.host.state();
    const { leader, log, hard } = state;
    if (leader === null || termAt(log, hard.commit) !== hard.term) return false;
    return findVoter(membershipOf(state), leader)?.region === region;
  }

  protected override handlers() {
    const ofRegions = [...REQUESTS].filter(([, { modes }]) => modes.join() === "multi_region");
    return {
      ...Object.fromEntries(ofRegions.map(([name]) => [name, () => needsActiveActive(name)])),
      ...super.handlers(),
      "region status": (args) => this.#status(args),
      "promote region": ({ region }) => this.#switchOver(toRegion(region)),
      "give up region": ({ region }) =>
        this.commands.change({ kind: "remove_region", region: toRegion(region) }),
    } satisfies Record<string, Handler>;
  }

  /** Reports the leader's view. Just after a switchover, a request can still reach the former leader. */
  async #status(args: AdminCommand["args"]): Promise<AdminResult> {
    await this.transferEnded();
    const { leader, lead } = this.host.state();
    if (leader === null || lead !== null) return regionStatus(this.host.health());
    return this.admin.at(leader, { action: "region status", args });
  }

  async #switchOver(region: string): Promise<AdminResult> {
    const state = this.host.state();
    const was = primaryRegionOf(membershipOf(state)) ?? null;
    if (state.leader === null && was !== null && was !== region) {
      const message = `region ${region} was not promoted: a switchover needs a leader in the primary region ${was}`;
      const hint = `start or reconnect it; if it is lost, stop one node of ${region} and run ${sh`nornicctl doctor --lost ${was}`} there`;
      throw new ReplicationError("NO_LEADER", message, { hint });
    }
    const since = { index: state.hard.commit, round: state.round };
    const result = await this.commands.change({ kind: "promote_region", region, since });
    if (result instanceof ReplicationError) return result;
    const epoch: number = Object(result).index;
    return { promoted: region, primary_region: region, epoch, was, missing: [] };
  }

  protected override onSlowTick(nowMs: number): void {
    super.onSlowTick(nowMs);
    if (nowMs < this.#nextMetricsMs) return;
    this.#nextMetricsMs = nowMs + METRICS_INTERVAL_MS;
    this.#metrics.forget();
    if (this.host.view().isLeader) this.#metrics.measure(this.health().regions ?? []);
  }
}

function needsActiveActive(action: string): ReplicationError {
  const message = `"${action}" applies to active-active regions; with cluster.primary_region, all regions share one log`;
  const hint = "use the commands of a Raft cluster: nornicctl member add, verify and rejoin";
  return new ReplicationError("CONFLICT", message, { hint });
}

function toRegion(value: JsonValue | undefined): string {
  const region = typeof value === "string" ? parseRegionId(value) : undefined;
  if (region !== undefined) return region;
  throw new ReplicationError("INVALID", "region must be the name of a region", { field: "region" });
}

import { type JsonValue, parseRegionId } from "../../../base/index.js";
import { sh } from "../../../base/shell.js";
import { noMetrics } from "../../../runtime/index.js";
import { ADMIN_COMMANDS, type AdminAction } from "../../admin/commands.js";
import { ReplicationError } from "../../errors.js";
import { RegionMetrics } from "../../health/region-metrics.js";
import type { AdminCommand, AdminTask, ModeHealth, SettleAdminCommand } from "../../mode/mode.js";
import { termAt } from "../../progress/index.js";
import { findVoter, primaryRegionOf } from "../core/membership.js";
import { membershipOf } from "../core/turn.js";
import { RaftMode } from "../mode.js";
import type { RaftModeDeps } from "../mode-deps.js";
import { regionStatus, withRegions } from "./health.js";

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
  protected override routeCommand(command: AdminCommand, settle: SettleAdminCommand): void {
    if (command.action !== "promote region") {
      super.routeCommand(command, settle);
      return;
    }
    const region = command.args.region ?? this.#region;
    super.routeCommand({ ...command, args: { region } }, (result) => {
      const isPending = (): boolean =>
        !(result instanceof ReplicationError) && !this.#leads(region);
      void this.waitForSuccessor(isPending).then(() => settle(result));
    });
  }

  /** True if the leader is in this region, and has committed an entry of its term. */
  #leads(region: JsonValue): boolean {
    const state = this.host.state();
    const { leader, log, hard } = state;
    if (leader === null || termAt(log, hard.commit) !== hard.term) return false;
    return findVoter(membershipOf(state), leader)?.region === region;
  }

  protected override taskOf(command: AdminCommand): AdminTask | undefined {
    if (command.action === "region status") return () => this.#status(command);
    return super.taskOf(command);
  }

  /** Reports the leader's view. Just after a switchover, a request can still reach the former leader. */
  async #status(command: AdminCommand): Promise<JsonValue> {
    await this.waitForSuccessor(() => Boolean(this.host.state().lead?.transfer));
    const { leader, lead } = this.host.state();
    if (leader === null || lead !== null) return regionStatus(this.host.health());
    const result = await this.admin.at(leader, command);
    if (result instanceof ReplicationError) throw result;
    return result;
  }

  protected override submitCommand(command: AdminCommand, settle: SettleAdminCommand): void {
    const { action, args } = command;
    if (action === "promote region") this.#switchOver(toRegion(args.region), settle);
    else if (action === "give up region") {
      const change = { kind: "remove_region", region: toRegion(args.region) } as const;
      this.commands.begin({ kind: "change_members", change }, settle);
    } else if (ADMIN_COMMANDS[action as AdminAction]?.modes?.join() === "multi_region") {
      const message = `"${action}" applies to active-active regions; with cluster.primary_region, all regions share one log`;
      const hint = "use the commands of a Raft cluster: nornicctl member add, verify and rejoin";
      throw new ReplicationError("CONFLICT", message, { hint });
    } else super.submitCommand(command, settle);
  }

  #switchOver(region: string, settle: SettleAdminCommand): void {
    const state = this.host.state();
    const was = primaryRegionOf(membershipOf(state)) ?? null;
    if (state.leader === null && was !== null && was !== region) {
      const message = `region ${region} was not promoted: a switchover needs a leader in the primary region ${was}`;
      const hint = `start or reconnect it; if it is lost, stop one node of ${region} and run ${sh`nornicctl doctor --lost ${was}`} there`;
      throw new ReplicationError("NO_LEADER", message, { hint });
    }
    const since = { index: state.hard.commit, round: state.round };
    const change = { kind: "promote_region", region, since } as const;
    this.commands.begin({ kind: "change_members", change }, (result) => {
      if (result instanceof ReplicationError) return settle(result);
      const epoch: number = Object(result).index;
      settle({ promoted: region, primary_region: region, epoch, was, missing: [] });
    });
  }

  protected override onSlowTick(nowMs: number): void {
    super.onSlowTick(nowMs);
    if (nowMs < this.#nextMetricsMs) return;
    this.#nextMetricsMs = nowMs + METRICS_INTERVAL_MS;
    this.#metrics.forget();
    if (this.host.view().isLeader) this.#metrics.measure(this.health().regions ?? []);
  }
}

function toRegion(value: JsonValue | undefined): string {
  const region = typeof value === "string" ? parseRegionId(value) : undefined;
  if (region !== undefined) return region;
  throw new ReplicationError("INVALID", "region must be the name of a region", { field: "region" });
}

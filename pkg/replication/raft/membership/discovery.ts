import type { NodeId } from "../../../base/index.ts";
import type { Clock, Logger } from "../../../runtime/index.ts";
import { callAdminCommand } from "../../admin/admin-rpc.ts";
import { ReplicationError } from "../../errors.ts";
import type { Health } from "../../health-types.ts";
import type { AdminCommand, AdminResult } from "../../mode/mode.ts";
import { type PeerConnection, type Transport, TransportError } from "../../ports/index.ts";
import { holdsNoData } from "../core/bootstrap.ts";
import { MEMBERS_MAX, type Membership } from "../core/membership.ts";
import type { RaftState } from "../core/state.ts";
import { isBootstrapLog } from "../core/turn.ts";
import type { RaftMessage } from "../messages.ts";
import type { BootstrapReport } from "./bootstrap-report.ts";
import { awaitsLeader, type DiscoveryPlan, planDiscovery } from "./discovery-plan.ts";
import { encodeMemberSettings, type MemberSettings } from "./placement.ts";
import { type Seed, type SeedFailure, type SeedResponse, surveySeed } from "./survey.ts";

export interface DiscoverySettings {
  /** The other nodes to ask. Without any, this node only responds. */
  readonly seeds: readonly Seed[];
  /**
   * What this node does if the seeds are empty: `bootstrap` founds a cluster with them, `join`
   * waits, and `rejoin` also keeps them from founding one with this node.
   */
  readonly intent: "bootstrap" | "join" | "rejoin";
}

export interface DiscoveryDeps {
  readonly discovery: DiscoverySettings;
  readonly own: { readonly id: NodeId; readonly address: string };
  readonly settings: MemberSettings & {
    readonly awaitsRestore?: boolean | undefined;
  };
  readonly transport: Transport;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly timing: { readonly callTimeoutMs: number; readonly electionMs: number };
}

export interface DiscoveryCallbacks {
  state(): RaftState;
  health(): Health;
  bootstrap(membership: Membership): void;
}

/** Intervals, in election timeouts. */
const ROUND_INTERVAL = 0.2;
/** Long enough for a surviving member that is not among the seeds to request a vote. */
const BOOTSTRAP_DELAY = 2;
/** Each attempt displaces the connections of the member whose id this node duplicates. */
const DUPLICATE_INTERVAL = 10;
const LOG_INTERVAL = 3;

/**
 * A member blocks a host after repeated wrong secrets, and then no longer tells it the cause. This
 * interval stays below that rate.
 */
const WRONG_SECRET_RETRY_MS = 5_000;

const MUST_RESTORE =
  "all initial members are empty, but this node does not bootstrap while its backup may hold a database; restart it, so that it checks or restores the backup";

/**
 * RA-44, RA-45: finds the cluster of a node that has no membership. It asks the seeds until it can
 * join their cluster or bootstrap one with them.
 */
export class Discovery {
  readonly #deps: DiscoveryDeps;
  readonly #node: DiscoveryCallbacks;
  readonly #connections = new Map<string, PeerConnection>();
  readonly #wrongSecrets = new Map<string, { readonly error: Error; readonly untilMs: number }>();
  readonly #survivors = new Set<NodeId>();
  #reason = "looking for the cluster";
  #logged = "";
  #startedMs: number | undefined;
  #nextRoundMs = Number.NEGATIVE_INFINITY;
  #nextLogMs = Number.NEGATIVE_INFINITY;
  #closed = false;

  constructor(deps: DiscoveryDeps, node: DiscoveryCallbacks) {
    this.#deps = deps;
    this.#node = node;
  }

  /** What this node waits for; undefined once it has a membership or a leader. */
  get reason(): string | undefined {
    return this.#isActive() ? this.#reason : undefined;
  }

  report(): BootstrapReport {
    const { own, discovery } = this.#deps;
    const state = this.#node.state();
    const ids = [own.id, ...discovery.seeds.flatMap(({ id }) => id ?? [])];
    const empty = discovery.intent === "rejoin" ? "rejoining" : "empty";
    return {
      state: holdsNoData(state) ? empty : "data",
      disk: state.disk,
      initialVoters: discovery.intent === "bootstrap" ? ids.sort() : null,
      firstMembership: isBootstrapLog(state) ? (state.configs[0]?.membership ?? null) : null,
      survivors: [...this.#survivors],
    };
  }

  /** Records the members of an existing cluster that request this empty node's vote. */
  onMessage(from: NodeId, body: RaftMessage): void {
    if (body.kind !== "vote_request" || body.lastIndex <= 1) return;
    if (this.#survivors.size < MEMBERS_MAX && holdsNoData(this.#node.state()))
      this.#survivors.add(from);
  }

  tick(nowMs: number): void {
    this.#startedMs ??= nowMs;
    if (nowMs < this.#nextRoundMs || !this.#isActive()) return;
    this.#nextRoundMs = Number.POSITIVE_INFINITY;
    const mayFound = nowMs >= this.#startedMs + BOOTSTRAP_DELAY * this.#deps.timing.electionMs;
    void this.#round(mayFound).then((interval) => {
      this.#nextRoundMs = this.#after(interval);
    });
  }

  /** Call before dialling the members: a peer accepts only one set of connections per node. */
  disconnect(): void {
    for (const connection of this.#connections.values()) void connection.close();
    this.#connections.clear();
  }

  close(): void {
    this.#closed = true;
    this.disconnect();
  }

  #isActive(): boolean {
    if (this.#closed || this.#deps.discovery.seeds.length === 0) return false;
    const { configs, leader, phase } = this.#node.state();
    return configs.length === 0 && leader === null && phase === "ready";
  }

  /** @returns the interval until the next round */
  async #round(mayFound: boolean): Promise<number> {
    const { own, discovery } = this.#deps;
    const results = await Promise.all(discovery.seeds.map((seed) => this.#survey(seed)));
    if (!this.#isActive()) return ROUND_INTERVAL;
    const plan = planDiscovery({
      self: own,
      health: this.#node.health(),
      report: this.report(),
      responses: results.filter((result) => "health" in result),
      failures: results.filter((result) => "error" in result),
    });
    if (plan.kind === "join") await this.#join(plan);
    else if ("reason" in plan) this.#wait(plan.reason);
    else if (plan.kind === "found" && this.#deps.settings.awaitsRestore) this.#wait(MUST_RESTORE);
    else if (plan.kind === "adopt" || mayFound) this.#node.bootstrap(plan.membership);
    else this.#wait("all initial members are empty; about to bootstrap the cluster");
    if (plan.kind !== "duplicate") return ROUND_INTERVAL;
    this.disconnect();
    return DUPLICATE_INTERVAL;
  }

  #survey(seed: Seed): Promise<SeedResponse | SeedFailure> {
    return surveySeed(seed, (action) => this.#call(seed.address, { action, args: {} }));
  }

  async #join({ leader, address }: Extract<DiscoveryPlan, { kind: "join" }>): Promise<void> {
    const { own, settings, logger, discovery } = this.#deps;
    const args = { node_id: own.id, address: own.address, ...encodeMemberSettings(settings) };
    const result = await this.#call(address, { action: "add member", args });
    if (!discovery.seeds.some((seed) => seed.address === address)) this.#disconnectFrom(address);
    if (result instanceof ReplicationError) {
      const { hint } = result.details;
      const next = result.code === "CONFLICT" && hint !== undefined ? hint : "retrying";
      if (this.#isActive()) this.#wait(`cannot join through ${leader}: ${result.message}; ${next}`);
      return;
    }
    this.#reason = awaitsLeader(own.address);
    logger.log("info", "cluster_joined", "[raft] Joined the cluster as a learner", { leader });
  }

  #call(address: string, command: AdminCommand): Promise<AdminResult> {
    const { transport, timing, clock } = this.#deps;
    return callAdminCommand(address, command, async (message) => {
      if (!this.#isActive()) throw new ReplicationError("CONFLICT", "discovery has ended");
      const refusal = this.#wrongSecrets.get(address);
      if (refusal !== undefined && clock.monotonicMs() < refusal.untilMs) throw refusal.error;
      const connection = this.#connections.get(address) ?? transport.connect({ address });
      this.#connections.set(address, connection);
      return connection
        .call(message, { timeoutMs: timing.callTimeoutMs })
        .catch((error: unknown) => {
          if (error instanceof TransportError && error.details.reason === "wrong_secret") {
            const untilMs = clock.monotonicMs() + WRONG_SECRET_RETRY_MS;
            this.#wrongSecrets.set(address, { error, untilMs });
            this.#disconnectFrom(address);
          }
          throw error;
        });
    });
  }

  #disconnectFrom(address: string): void {
    void this.#connections.get(address)?.close();
    this.#connections.delete(address);
  }

  #wait(reason: string): void {
    const { clock, logger } = this.#deps;
    this.#reason = reason;
    if (reason === this.#logged || clock.monotonicMs() < this.#nextLogMs) return;
    this.#logged = reason;
    this.#nextLogMs = this.#after(LOG_INTERVAL);
    logger.log("info", "cluster_awaited", "[raft] Not in a cluster yet", { reason });
  }

  #after(elections: number): number {
    return this.#deps.clock.monotonicMs() + elections * this.#deps.timing.electionMs;
  }
}

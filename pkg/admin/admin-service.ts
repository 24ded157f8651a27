import type { JsonValue, Position } from "../base/index.ts";
import { messageOf } from "../base/message-of.ts";
import { type ApplicationStatus, applicationOf } from "../replication/client/application-status.ts";
import {
  type ClusterApplication,
  clusterApplicationOf,
} from "../replication/client/cluster-application.ts";
import type { ReplicatorClient } from "../replication/client/replicator-client.ts";
import { sendAdminCommand } from "../replication/client/send.ts";
import { withProblems } from "../replication/health/verdict.ts";
import {
  type Health,
  type Receipt,
  ReplicationError,
  type Replicator,
} from "../replication/index.ts";
import { damageText, isValidContent } from "../replication/ports/content.ts";
import type { SnapshotReader, StateMachine } from "../replication/ports/index.ts";
import { StateMachineError } from "../replication/ports/state-machine.ts";
import type { ReadLevel } from "../replication/replicator.ts";
import type { AdminAction } from "../replication/requests.ts";
import type { Metrics, RuntimeDeps } from "../runtime/index.ts";
import type { AdminService, ReplicasReport, ServiceEvent, VerifyReport } from "./admin-api.ts";
import { Admission } from "./admission.ts";
import { AuditLog } from "./auth/audit-log.ts";
import { type AuthenticationPolicy, Authenticator } from "./auth/authentication.ts";
import type { UserSource } from "./auth/stored-users.ts";
import { SERVICE_LIMITS, type ServiceLimits } from "./limits.ts";
import type { RequestMemory } from "./memory/request-memory.ts";
import { EventBroadcaster } from "./monitoring/event-broadcaster.ts";
import {
  CHECK_NAMES,
  type CheckName,
  examine,
  type HealthSources,
  resultsOf,
  runChecks,
  workerProblems,
} from "./monitoring/health-checks.ts";
import { History } from "./monitoring/history.ts";
import { countLeaderChanges } from "./monitoring/leader-changes.ts";
import { ReplicationGauges } from "./monitoring/replication-gauges.ts";
import { WriteMetrics } from "./monitoring/write-metrics.ts";
import type { CanRead } from "./read-availability.ts";
import { VerificationRunner } from "./verification-runner.ts";

export interface AdminServiceDeps extends RuntimeDeps, Pick<HealthSources, "workers"> {
  readonly replicator: Replicator & Pick<ReplicatorClient, "order" | "onConflict" | "read">;
  /** Needed if the replicator learns its id only when it starts. */
  readonly nodeId?: string | undefined;
  readonly storage: Pick<
    StateMachine,
    "getWALPosition" | "durablePosition" | "digest" | "snapshot" | "content"
  >;
  readonly metrics: Metrics;
  readonly authentication: AuthenticationPolicy;
  readonly limits?: Partial<ServiceLimits> | undefined;
  /** Absent if the node has no memory budget. */
  readonly memory?: RequestMemory | undefined;
  /** Opens a snapshot for a backup. Defaults to the storage's `snapshot` method. */
  readonly snapshot?: (() => Promise<SnapshotReader>) | undefined;
  /** Compares this region with the others. Present only in mode `multi_region`. */
  readonly verifyRegions?: (() => Promise<ReplicasReport>) | undefined;
  /** Compares the replicas of all members. Absent on a standalone node. */
  readonly verifyReplicas?: (() => Promise<ReplicasReport>) | undefined;
  /** The persisted role changes of this node, oldest first. */
  readonly failovers?: (() => Promise<JsonValue>) | undefined;
  /** Fetches the leader's health report, which covers all members. */
  readonly leaderHealth?: (() => Promise<Health>) | undefined;
  /** Absent on a standalone node. */
  readonly canRead?: CanRead | undefined;
  /** For a service that starts after its node: the events, which the caller records. */
  readonly history?: History | undefined;
}

/** Health, metrics, authentication and admin commands, for a node of any state machine. */
export class NodeAdminService implements AdminService {
  readonly admission: Admission;
  readonly audit: AuditLog;
  readonly authenticator: Authenticator;
  readonly limits: ServiceLimits;
  readonly memory: RequestMemory | undefined;
  readonly nodeId: string;
  protected readonly writeMetrics: WriteMetrics;
  readonly #deps: AdminServiceDeps;
  readonly #history: History;
  readonly #events: EventBroadcaster;
  readonly #gauges: ReplicationGauges;
  readonly #verifications: VerificationRunner;
  readonly #stopRecording: readonly (() => void)[];

  /** @param users - the users in the replicated state, which only the graph has */
  constructor(deps: AdminServiceDeps, users?: UserSource) {
    const { replicator, clock, metrics } = deps;
    const limits = { ...SERVICE_LIMITS, ...deps.limits };
    this.limits = limits;
    this.memory = deps.memory;
    this.#deps = deps;
    this.nodeId = deps.nodeId ?? replicator.nodeId();
    this.admission = new Admission({
      requestsMax: limits.requestsInFlightMax,
      bytesMax: limits.bytesInFlightMax,
    });
    this.audit = new AuditLog(deps);
    this.authenticator = new Authenticator(deps.authentication, clock, {
      logger: deps.logger,
      audit: this.audit,
      nodeId: this.nodeId,
      directory: users,
    });
    this.#history = deps.history ?? new History(limits.historyEventsMax);
    this.#events = new EventBroadcaster(deps, limits);
    this.#verifications = new VerificationRunner(
      clock,
      (read) => this.#verifyAll(read),
      () => this.countRecords(),
    );
    this.#gauges = new ReplicationGauges(metrics);
    this.writeMetrics = new WriteMetrics(metrics, clock);
    this.#stopRecording = [
      ...(deps.history ? [] : [this.#history.record(replicator)]),
      countLeaderChanges(replicator, metrics),
    ];
  }

  /** Counts a write that the application has passed directly to the replicator. */
  async observeWrite(write: Promise<Receipt>): Promise<Receipt> {
    const startedMs = this.writeMetrics.now();
    try {
      const receipt = await write;
      this.writeMetrics.acknowledged(startedMs, receipt.replayed);
      return receipt;
    } catch (error) {
      this.writeMetrics.failed(error);
      throw error;
    }
  }

  onEvent(listener: (event: ServiceEvent) => void): () => void {
    return this.#events.add(listener);
  }

  async health(): Promise<Health> {
    return withProblems(await this.#deps.replicator.health(), workerProblems(this.#deps));
  }

  application(): ApplicationStatus | undefined {
    return applicationOf(this.#deps.replicator);
  }

  clusterApplication(): Promise<ClusterApplication | undefined> {
    return clusterApplicationOf(this.#deps.replicator);
  }

  async canRead(health: Health): Promise<boolean> {
    return this.#deps.canRead?.(health) ?? true;
  }

  async clusterHealth(): Promise<Health> {
    const own = await this.health();
    const { leaderHealth, logger } = this.#deps;
    if (!leaderHealth || own.leaderId === null || own.leaderId === own.nodeId) return own;
    try {
      return await leaderHealth();
    } catch (error) {
      const reason = messageOf(error);
      logger.log("debug", "leader_silent", "The leader did not return its health report", {
        reason,
      });
      return own;
    }
  }

  checks(names: readonly CheckName[] = CHECK_NAMES) {
    return runChecks(names, { ...this.#deps, limits: this.limits });
  }

  async refreshMetrics(): Promise<void> {
    this.writeMetrics.publish();
    const checkTimeoutMs = this.limits.scrapeWaitMs;
    const sources = { ...this.#deps, limits: { ...this.limits, checkTimeoutMs } };
    const examination = await examine(CHECK_NAMES, sources);
    const checks = resultsOf(CHECK_NAMES, examination.problems);
    this.#gauges.set(examination, checks);
    this.#gauges.setApplication(this.application());
    const isStorageHealthy = checks.every(({ name, ok }) => ok || name !== "storage");
    if (isStorageHealthy) await this.refreshStorageMetrics();
  }

  history() {
    return this.#history.entries();
  }

  async failovers() {
    return (await this.#deps.failovers?.()) ?? [];
  }

  async walPosition(): Promise<{ applied: Position; durable: Position }> {
    const { storage } = this.#deps;
    return {
      applied: await storage.getWALPosition(),
      durable: await storage.durablePosition(),
    };
  }

  verify(): Promise<VerifyReport> {
    return this.#verifications.join();
  }

  verification() {
    return this.#verifications.state();
  }

  async #verifyAll(read: Int32Array): Promise<VerifyReport> {
    // Compare from the outside in: each comparison may repair what the next one reads.
    const regions = await this.#compare(this.#deps.verifyRegions);
    const replicas = await this.#compare(this.#deps.verifyReplicas);
    const own = await this.verifyStorage(read);
    const unequal = [regions, replicas].filter((one) => one?.equal === false);
    const compared = unequal.every((one) => one?.result === "unknown") ? "unknown" : "different";
    const result = !own.equal ? "different" : unequal.length > 0 ? compared : "equal";
    const report = { ...own, equal: result === "equal", result } as const;
    return { ...report, ...(replicas && { replicas }), ...(regions && { regions }) };
  }

  async #compare(verify: AdminServiceDeps["verifyReplicas"]): Promise<ReplicasReport | undefined> {
    try {
      return await verify?.();
    } catch (error) {
      if (!(error instanceof ReplicationError)) throw error;
      return { equal: false, result: "unknown", reason: error.message };
    }
  }

  /** Checks the local state against its own checksums. `shards` is 0 if it keeps none. */
  protected async verifyStorage(_read: Int32Array): Promise<Omit<VerifyReport, "result">> {
    const { storage } = this.#deps;
    const found = await storage.content?.check?.();
    if (found === undefined)
      return { equal: true, position: await storage.getWALPosition(), shards: 0, differing: [] };
    const { shards } = await storage.digest();
    return {
      equal: isValidContent(found),
      position: found.position,
      shards: shards.length,
      differing: found.shards,
      ...(found.isStructural && { structural: true }),
      ...(!isValidContent(found) && { corruption: damageText(found) }),
    };
  }

  /** The total for the progress of `verifyStorage`; 0 if it reports none. */
  protected async countRecords(): Promise<number> {
    return 0;
  }

  protected async refreshStorageMetrics(): Promise<void> {}

  async snapshot(level?: ReadLevel): Promise<SnapshotReader> {
    if (level !== "ONE") await this.#deps.replicator.read({ level }).catch(rethrowAsStale);
    try {
      return await (this.#deps.snapshot?.() ?? this.#deps.storage.snapshot());
    } catch (error) {
      if (!(error instanceof StateMachineError && error.code === "STORAGE_FULL")) throw error;
      const hint = "free disk space on the node, or save the snapshot from another member";
      throw new ReplicationError("CONFLICT", error.message, { hint });
    }
  }

  administer(
    action: AdminAction,
    args: { readonly [name: string]: JsonValue },
  ): Promise<JsonValue> {
    return sendAdminCommand(this.#deps.replicator, action, args);
  }

  close(): void {
    this.admission.close();
    this.audit.close();
    this.#events.close();
    for (const stop of this.#stopRecording) stop();
  }
}

function rethrowAsStale(error: unknown): never {
  if (!(error instanceof ReplicationError)) throw error;
  const message = `this node may lack acknowledged writes: ${error.message}`;
  const hint = "use another member, or accept older data with --consistency ONE";
  throw new ReplicationError(error.code, message, { ...error.details, hint });
}

import type { ApplicationStatus } from "../../replication/client/application-status.ts";
import type { BackupHealth, Health } from "../../replication/index.ts";
import type { Gauge, Metrics } from "../../runtime/index.ts";
import type { CheckResult, Examination } from "./health-checks.ts";
import { ProblemGauge } from "./problem-gauge.ts";

/** Gauges that are set from a health report. Counters are incremented where their events occur. */
export class ReplicationGauges {
  readonly #gauges;
  readonly #metrics: Metrics;
  #lagBytes: Gauge | undefined;
  #serving: Gauge | undefined;
  #peers: ReadonlySet<string> = new Set();

  constructor(metrics: Metrics) {
    this.#metrics = metrics;
    const gauge = (name: string, help: string, labels: readonly string[] = []) =>
      metrics.gauge(name, help, labels);
    this.#gauges = {
      mode: gauge("nornicdb_replication_mode", "1 for the mode this node runs in", ["mode"]),
      isLeader: gauge("nornicdb_replication_is_leader", "1 while this node accepts writes"),
      commitIndex: gauge("nornicdb_replication_commit_index", "Last committed log index"),
      appliedIndex: gauge("nornicdb_replication_applied_index", "Last applied log index"),
      lagEntries: gauge(
        "nornicdb_replication_lag_entries",
        "Replication lag of this node in log entries",
      ),
      lagSeconds: gauge(
        "nornicdb_replication_lag_seconds",
        "Replication lag of this node in seconds",
      ),
      peerHealthy: gauge(
        "nornicdb_replication_peer_healthy",
        "1 while the peer responds and is ready",
        ["peer"],
      ),
      peer: gauge("nornicdb_peer_healthy", "1 while the peer responds and is ready", ["peer"]),
      term: gauge("nornicdb_raft_term", "Current term"),
      walPosition: gauge("nornicdb_wal_position", "Last index in the write-ahead log"),
      walBytes: gauge("nornicdb_wal_size_bytes", "Size of the write-ahead log in bytes"),
      pending: gauge("nornicdb_proposals_pending", "Writes waiting for acknowledgement"),
      diverged: gauge(
        "nornicdb_diverged_replicas",
        "Replicas that differ until an operator names the one to keep",
      ),
      conflicts: gauge("nornicdb_history_conflicts", "Peers with a forked or foreign history"),
      setAside: gauge("nornicdb_set_aside_bytes", "Size of the replaced data that this node keeps"),
      blocked: gauge("nornicdb_repair_blocked", "1 while a repair cannot set the old data aside"),
      problems: new ProblemGauge(metrics),
      ready: gauge("nornicdb_ready", "1 while the /readyz check passes", ["check"]),
    };
  }

  /** Only a node that hosts an application has this gauge. */
  setApplication(status: ApplicationStatus | undefined): void {
    if (status === undefined) return;
    const help = "1 while the application serves on this member";
    this.#serving ??= this.#metrics.gauge("nornicdb_application_serving", help);
    this.#serving.set(status.state === "serving" ? 1 : 0);
  }

  /**
   * Updates the gauges from a health report and the health check results. If `health` is undefined
   * because the node did not respond, only the gauges of the checks and problems are updated.
   */
  set({ health, problems }: Examination, checks: readonly CheckResult[]): void {
    const gauges = this.#gauges;
    for (const { name, ok } of checks) gauges.ready.set(ok ? 1 : 0, { check: name });
    gauges.problems.set(problems);
    if (health === undefined) return;
    gauges.mode.set(1, { mode: health.mode });
    gauges.isLeader.set(health.isLeader && health.state === "ready" ? 1 : 0);
    gauges.commitIndex.set(health.commitIndex);
    gauges.appliedIndex.set(health.appliedIndex);
    gauges.lagEntries.set(health.lagEntries);
    gauges.lagSeconds.set(health.lagMs / 1000);
    gauges.term.set(health.term);
    gauges.walPosition.set(health.lastIndex);
    gauges.walBytes.set(health.logBytes);
    gauges.pending.set(health.pendingProposals);
    gauges.diverged.set(health.divergence?.nodes.length ?? 0);
    gauges.conflicts.set(health.history?.conflicts.length ?? 0);
    gauges.setAside.set(health.setAside?.bytes ?? 0);
    gauges.blocked.set(health.setAside?.blocked ? 1 : 0);
    const before = this.#peers;
    this.#peers = new Set(health.peers.map(({ id }) => id));
    for (const gauge of [gauges.peerHealthy, gauges.peer]) {
      for (const { id, healthy } of health.peers) gauge.set(healthy ? 1 : 0, { peer: id });
      for (const peer of before) if (!this.#peers.has(peer)) gauge.forget({ peer });
    }
    if (health.backup !== undefined) this.#setBackup(health.backup);
    if (health.mode === "raft" || health.mode === "multi_region") this.#setLagBytes(health, before);
  }

  /** A node that does not write the backup has no samples, so that no alert sees stale values. */
  #setBackup({ url, state, ageMs, archivedIndex, snapshotAtMs, warnings }: BackupHealth): void {
    const set = (name: string, help: string, value: number | null) => {
      const gauge = this.#metrics.gauge(name, help, ["url"]);
      if (value === null || state === "passive") gauge.forget({ url });
      else gauge.set(value, { url });
    };
    set(
      "nornicdb_backup_age_seconds",
      "Time since the backup last held every committed write",
      ageMs && ageMs / 1000,
    );
    set("nornicdb_backup_warnings", "Number of warnings about the backup", warnings?.length ?? 0);
    set("nornicdb_backup_archived_index", "Last log index in the backup", archivedIndex);
    set(
      "nornicdb_backup_snapshot_timestamp_seconds",
      "Unix time of the backup's newest snapshot",
      snapshotAtMs && snapshotAtMs / 1000,
    );
    set(
      "nornicdb_backup_failing",
      "1 while uploads, snapshots or retention fail",
      state === "failing" ? 1 : 0,
    );
  }

  /**
   * Sets each peer's lag in bytes, which only the leader knows. Not used in hot standby mode, whose
   * replication code sets this gauge directly.
   */
  #setLagBytes({ peers }: Health, before: ReadonlySet<string>): void {
    this.#lagBytes ??= this.#metrics.gauge(
      "nornicdb_replication_lag_bytes",
      "Bytes of the leader's log that a member has not acknowledged, estimated from the mean entry size",
      ["peer"],
    );
    for (const peer of before) this.#lagBytes.forget({ peer });
    for (const { id, lagBytes } of peers) {
      if (typeof lagBytes === "number") this.#lagBytes.set(lagBytes, { peer: id });
    }
  }
}

import type { Metrics } from "../../runtime/index.ts";
import type { Effect } from "../core/effects.ts";
import type { PeerDeps, PeerSettings, PeerTiming } from "../peers/peer-deps.ts";
import type { PromiseFile } from "../peers/promise-file.ts";
import type { Arbiter } from "../ports/index.ts";
import type { SalvageSnapshots } from "../salvage/salvage-snapshots.ts";
import type { HaEffect } from "./core/effects.ts";
import type { SyncMode } from "./core/options.ts";
import type { HaCore } from "./core/step.ts";
import type { FailoverPause } from "./failover-pause.ts";
import type { InstallMarker } from "./install-marker.ts";
import type { PeerAddress } from "./peers.ts";

/** The effects that the driver leaves to this mode. */
export type HaOwnEffect = Exclude<HaEffect, Pick<Effect, "kind">>;

/** Operator settings; durations are in milliseconds. */
export interface HaSettings extends PeerSettings {
  /** This node's id and address as its peers know them. */
  readonly own: PeerAddress;
  readonly peers: readonly PeerAddress[];
  /** False if nodes are configured by address only; `id` is then derived from the address. */
  readonly named: boolean;
  /**
   * Whether peers may run NornicDB, a separate database whose replication protocol this project
   * extends. If set, a peer is sent the extensions only once it is known to support them.
   */
  readonly open?: boolean | undefined;
  readonly startsAsPrimary: boolean;
  readonly arbiter: "peer" | "witness" | "etcd";
  readonly policy: "consistency" | "availability";
  readonly syncMode: SyncMode;
  /** In `sync` mode, accept writes without a standby after this long. Null: keep refusing them. */
  readonly fallbackMs: number | null;
  readonly autoFailover: boolean;
  readonly failoverTimeoutMs: number;
  /** Silence after which a peer counts as disconnected, if longer than three heartbeats. */
  readonly contactTimeoutMs?: number | undefined;
  readonly leaseTtlMs: number;
  readonly batchEntriesMax: number;
  /**
   * The longest time that the primary may batch WAL entries before sending them, unless a write
   * waits for a standby's acknowledgement.
   */
  readonly batchTimeoutMs: number;
}

export interface OpenHaStandbyDeps extends PeerDeps<HaSettings> {
  readonly clusterId: string;
  readonly arbiter: Arbiter;
}

export interface HaModeDeps
  extends OpenHaStandbyDeps,
    Pick<HaSettings, "own" | "peers" | "named" | "syncMode"> {
  readonly core: HaCore;
  readonly open: boolean;
  readonly installing: InstallMarker;
  readonly salvageSnapshots: SalvageSnapshots;
  readonly pause: FailoverPause;
  readonly metrics: Metrics;
  readonly promises: PromiseFile;
  readonly timing: HaTiming;
}

export interface HaTiming extends PeerTiming {
  /** Interval between probes that check whether a silent peer's process is down. */
  readonly probeMs: number;
  readonly leaseTtlMs: number;
  /** The batch timeout of `async`; 0 in the other sync modes. */
  readonly batchTimeoutMs: number;
}

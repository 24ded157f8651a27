import type { OpenAdminService } from "../../admin/open-admin-service.ts";
import type { Config } from "../../config/index.ts";
import type { DataDirectories } from "../../data-dir/layout.ts";
import type { StoredKind } from "../../data-dir/stored-kinds.ts";
import type { MultiRegionDeps } from "../../replication/client/multi-region-replicator.ts";
import type { LevelProtection } from "../../replication/history/health.ts";
import type { ContentCheck, StateMachine } from "../../replication/ports/index.ts";
import type { OfflineState } from "../../replication/ports/state-kind.ts";
import type { RulesModule } from "./command-rules.ts";

/** The features that a kind of state may lack. `multi_region` stands for active-active regions. */
export type Capability =
  | "multi_region"
  | "lowDiskDeletes"
  | "offline"
  | "salvageReplay"
  | "skipEntry"
  | "snapshotSettings";

/** The part of a descriptor that the replication thread receives. It is plain data. */
export interface KindTraits extends StoredKind {
  /** The reason for each missing feature. Errors and the manual quote it. */
  readonly unsupported: { readonly [Name in Capability]?: string | undefined };
  /** True if apply runs the application's code, whose results and progress are then checked. */
  readonly runsUserCode: boolean;
  /** The format level from which a replay of the log no longer runs that code. */
  readonly replayLevel?: number | undefined;
  /** The identity of the application's code. With it, a command that throws can be aborted. */
  readonly codeId?: string;
  /** True if the state may have been filled before its first log entry. */
  readonly canBePreloaded: boolean;
  /** True if `digest` reads no data, so that the backup can record it with every segment. */
  readonly hasIncrementalDigest: boolean;
  /** See `ReplicationLimits`. Only a state that is durable without snapshots benefits from it. */
  readonly bulkLogBytesMax?: number;
  /** The status lists those that the format level in effect lacks. */
  readonly protections?: readonly LevelProtection[] | undefined;
}

/** WI-22: everything in which kinds of state differ. Other code never tests for a kind. */
export interface StateKind extends KindTraits {
  /** Whether the setting `hrana.addr` opens a listener. */
  readonly servesHrana?: boolean;
  readonly commandRules?: RulesModule | undefined;
  /** The names under which earlier releases may have recorded this kind. */
  readonly formerNames?: readonly string[] | undefined;
  /** The name that peers compare, if it is not `name`. */
  readonly peerName?: string | undefined;
  /** Throws if the open state machine cannot honour the settings. */
  checkConfig?(config: Config, machine: StateMachine): void;
  /** Defined if the kind supports active-active regions. */
  regionDeps?(machine: StateMachine): RegionDeps;
  /** Replaces the default service behind the admin listener. */
  readonly openAdminService?: OpenAdminService | undefined;
  /** Loads the access to a stopped node. Defined unless `unsupported.offline` is. */
  offline?(): Promise<OfflineAccess>;
}

export type RegionDeps = Pick<MultiRegionDeps, "conflictStore" | "encodeResolution">;

/** A stopped node whose directories the caller has locked. */
export interface StoppedNode extends DataDirectories {
  readonly clusterId: string;
  readonly access: "read" | "write";
}

export interface StoppedState extends OfflineState {
  /** What `ContentCheck.things` counts. */
  readonly unit?: string;
  /** The newest valid state, for a kind whose `snapshot` refuses one that is behind the log. */
  checkpoint?: OfflineState["snapshot"];
  /** Deletes the corrupt records, and returns descriptions of what was lost. */
  dropCorrupt?(found: ContentCheck): Promise<readonly string[]>;
}

export interface OfflineAccess {
  /** @throws ReplicationError `NOT_FOUND` if only the application can produce the current state */
  withState<T>(node: StoppedNode, use: (state: StoppedState) => Promise<T>): Promise<T>;
  /** Replaces the default way of setting a corrupt state aside. Returns its new path. */
  setAside?(node: DataDirectories, nowMs: number): string;
}

export const NO_CONFLICT_RESOLUTION =
  "regions apply concurrent writes in different orders, so the state needs conflict resolution, which only the built-in graph has";
export const NO_SNAPSHOT_FILES =
  "this store is durable without snapshot files; the setting applies to defineStateMachine";
export const NO_PRECONDITIONS =
  "a command may contain an id that the new primary has since assigned to something else, so a replay needs --force";

export function traitsOf({ commandRules: _, ...kind }: StateKind): KindTraits {
  const data = Object.entries(kind).filter(([, value]) => typeof value !== "function");
  return Object.fromEntries(data) as unknown as KindTraits;
}

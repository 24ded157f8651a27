import type { Position } from "../../base/index.ts";
import { invariant } from "../../base/index.ts";
import { ReplicationError } from "../errors.ts";
import { operationOptions, READ_RULES, TIMEOUT_OPTIONS } from "../options/call-options.ts";
import type { SnapshotReader, StateMachine } from "../ports/index.ts";
import type { ReclaimedSpace } from "../ports/state-machine.ts";
import type { Mode, ReadLevel, Receipt } from "../replicator.ts";
import type { AdminAction, AdminArgs } from "../requests.ts";
import type {
  ConflictChoice,
  ConflictPageOptions,
  RegionConflictPage,
  ResolveConflictOptions,
} from "./conflict-types.ts";
import { type ClientDeps, ReplicatorClient } from "./replicator-client.ts";
import { sendAdminCommand } from "./send.ts";

export interface ReplicatorDeps extends Omit<ClientDeps, "mode"> {
  readonly stateMachine: Pick<StateMachine, "snapshot">;
  readonly writeSnapshot?: ((reader: SnapshotReader, path: string) => Promise<void>) | undefined;
  readonly adminUrl?: (() => string | null) | undefined;
}

export interface OperationOptions {
  /**
   * Timeout in milliseconds; the default depends on the operation. On timeout the call rejects with
   * `COMMIT_UNKNOWN`, and the operation is not cancelled.
   */
  readonly timeoutMs?: number | undefined;
}

export interface SnapshotOptions extends OperationOptions {
  /**
   * The snapshot contains every write that a read at this consistency level would see. Default:
   * `LEADER`.
   */
  readonly level?: ReadLevel | undefined;
}

/** The result of log compaction: the position up to which the state machine is durable. */
export interface CompactionResult extends Position {
  /** The oldest entry still in the log. */
  readonly firstIndex: number;
}

export interface UpgradeStatus {
  /**
   * The cluster's current format level: the version of the rules by which log entries are applied.
   */
  readonly level: number;
  /** The newest format level that this node supports. */
  readonly newest: number;
  readonly members: readonly {
    readonly node: string;
    /**
     * Whether the member can be upgraded. `ready`: yes. `old`: it runs an older release. `silent`:
     * it did not respond.
     */
    readonly state: "ready" | "old" | "silent";
    readonly level: number | null;
    readonly newest: number | null;
    readonly reason: string | null;
  }[];
}

const SNAPSHOT_OPTIONS = operationOptions<SnapshotOptions>({ level: READ_RULES.level });

/** Base class with the admin operations that every replication mode supports. */
export abstract class BaseReplicator<M extends Mode> extends ReplicatorClient {
  /**
   * The replication mode, as a property so that TypeScript can narrow a union of replicator types.
   */
  readonly kind: M;
  readonly #deps: ReplicatorDeps;

  protected constructor(kind: M, deps: ReplicatorDeps) {
    super({ ...deps, mode: kind });
    this.kind = kind;
    this.#deps = deps;
  }

  /** @internal The level of a read that names none. */
  get readLevel(): ReadLevel {
    return this.#deps.readLevel ?? "ONE";
  }

  /** Only active-active regions have conflicts, so the page is empty in any other deployment. */
  async listConflicts(_options?: ConflictPageOptions): Promise<RegionConflictPage> {
    return { conflicts: [], next: null };
  }

  /** @throws ReplicationError `NOT_FOUND`, except in active-active regions */
  async resolveConflict(
    id: string,
    _choice: ConflictChoice | { readonly keep: "loser"; readonly entity?: boolean | undefined },
    _options?: ResolveConflictOptions,
  ): Promise<Receipt> {
    const message = `there is no conflict "${id}": only active-active regions have conflicts`;
    throw new ReplicationError("NOT_FOUND", message);
  }

  /**
   * Opens a consistent snapshot of this node's state, in the format that `StateMachine.restore`
   * reads. Writes continue meanwhile. The caller closes it.
   */
  async snapshot(options?: SnapshotOptions): Promise<SnapshotReader> {
    const { level = "LEADER", timeoutMs } = SNAPSHOT_OPTIONS.check(options, this.logger);
    await this.read(level, { timeoutMs });
    return this.#deps.stateMachine.snapshot();
  }

  /** Atomically writes a snapshot to a file that `nornicctl snapshot restore` accepts. */
  async saveSnapshot(path: string, options?: SnapshotOptions): Promise<Position> {
    const { writeSnapshot } = this.#deps;
    invariant(writeSnapshot !== undefined, "the replicator must come from createReplicator");
    const reader = await this.snapshot(options);
    await writeSnapshot(reader, path).finally(() => reader.close());
    return reader.position;
  }

  /** The URL of the admin listener; null unless `admin.addr` is set and the node has started. */
  adminUrl(): string | null {
    return this.#deps.adminUrl?.() ?? null;
  }

  /** Makes this node's state durable and drops the log segments that are no longer needed. */
  async compact(options?: OperationOptions): Promise<CompactionResult> {
    type Response = Position & { first_index: number };
    const { index, term, first_index }: Response = await this.admin("compact", {}, options);
    return { index, term, firstIndex: first_index };
  }

  /**
   * Returns the free space in this node's log and state to the file system. Writes wait meanwhile.
   * @throws ReplicationError `CONFLICT` naming the free space that it needs
   */
  async reclaimSpace(options?: OperationOptions): Promise<ReclaimedSpace> {
    type Response = { before_bytes: number; after_bytes: number };
    const response: Response = await this.admin("reclaim space", {}, options);
    return { beforeBytes: response.before_bytes, afterBytes: response.after_bytes };
  }

  /** @throws ReplicationError `CONFLICT` if the state machine has no format levels */
  upgradeStatus(options?: OperationOptions): Promise<UpgradeStatus> {
    return this.admin("upgrade status", {}, options);
  }

  /**
   * Finishes a rolling upgrade by raising the cluster's format level to the newest one. Nodes of
   * older releases cannot join afterwards.
   * @throws ReplicationError `CONFLICT` naming the members that are not ready
   */
  finishUpgrade(options?: OperationOptions): Promise<UpgradeStatus & { readonly raised: boolean }> {
    return this.admin("finish upgrade", {}, options);
  }

  protected admin<Response, Action extends AdminAction>(
    action: Action,
    args: AdminArgs<Action>,
    options?: OperationOptions,
  ): Promise<Response> {
    const { timeoutMs } = TIMEOUT_OPTIONS.check(options, this.logger);
    return sendAdminCommand(this, action, args, timeoutMs) as Promise<Response>;
  }
}

import type { JsonValue, Position } from "../../base/index.js";
import { operationOptions } from "../options/call-options.js";
import { ANY } from "../options/rules.js";
import type { OperationOptions, ReplicatorDeps } from "./base-replicator.js";
import {
  ClusterReplicator,
  TRANSFER_OPTIONS,
  type TransferOptions,
  type TransferResult,
} from "./cluster-replicator.js";

export interface PromoteOptions extends OperationOptions {
  /** Promote a standby that is not in sync. Acknowledged writes that it lacks are lost. */
  readonly force?: boolean | undefined;
  /** With `force`: the operator confirms that the nodes that do not respond are stopped. */
  readonly othersStopped?: boolean | undefined;
}

export interface PromotionResult extends Position {
  /** True if this node was already the primary before the call. */
  readonly already: boolean;
}

export interface FailoverPauseResult {
  /**
   * The time at which automatic failover resumes, in Unix milliseconds; null if it is not paused.
   */
  readonly until: number | null;
  /** The nodes that could not be reached. Failover on them stays paused or enabled, as it was. */
  readonly failed: readonly { readonly node: string; readonly reason: string }[];
}

/**
 * A file of writes that a former primary had logged and the new primary lacks, kept so that an
 * operator can replay or discard them.
 */
export interface SalvageFile {
  readonly id: string;
  readonly firstIndex: number;
  readonly lastIndex: number;
  readonly commands: number;
  readonly sizeBytes: number;
  /** Creation time of the file, in Unix milliseconds. */
  readonly createdAt: number;
  readonly replayedAt: number | null;
  /** Whether the file may hold a write that has not been recovered. */
  readonly pending?: boolean | undefined;
}

export interface SalvagedWrite {
  readonly index: number;
  readonly term: number;
  readonly requestId: string | undefined;
  /** The write's command type code, as in `Command.type`. */
  readonly type: number;
  /** `Command.data` parsed as JSON; undefined if it is not JSON. */
  readonly json: JsonValue | undefined;
  /** `Command.data` in base64; undefined if it is JSON. */
  readonly base64: string | undefined;
  /** For a SQLite file: the statements, with their parameters as literals. */
  readonly sql?: string | undefined;
  /** True if the write is known to have had no effect on the former primary. */
  readonly rejected?: boolean | undefined;
}

export interface SalvageReplayOptions extends OperationOptions {
  /** Confirms that the commands of a state machine are right for the new primary's data. */
  readonly force?: boolean | undefined;
}

export interface SalvagePageOptions extends OperationOptions {
  /** Pagination cursor: the `next` value of the previous page. */
  readonly after?: number | undefined;
  /** Page size, from 1 to 1,000. Default: 1,000. */
  readonly limit?: number | undefined;
}

export interface SalvagePage {
  readonly writes: readonly SalvagedWrite[];
  /** Cursor to pass as `after` for the next page; null on the last page. */
  readonly next: number | null;
}

export interface SalvageReplayResult {
  readonly applied: number;
  /** Number of writes that were skipped because their request id had already been applied. */
  readonly duplicates: number;
  readonly refusedCount: number;
  /** The first 1,000 replayed writes that were refused, with their errors. */
  readonly refused: readonly {
    readonly index: number;
    readonly code: string;
    readonly message: string;
  }[];
}

interface FileResponse extends Pick<SalvageFile, "id" | "commands" | "pending"> {
  readonly first: number;
  readonly last: number;
  readonly size_bytes: number;
  readonly at: number;
  readonly replayed_at: number | null;
}

interface WriteResponse
  extends Pick<SalvagedWrite, "index" | "term" | "type" | "sql" | "rejected"> {
  readonly request_id?: string;
  readonly operations?: JsonValue;
  readonly data?: string;
}

interface ReplayResponse extends Pick<SalvageReplayResult, "applied" | "refused"> {
  readonly known: number;
  readonly refused_count: number;
}

const PROMOTE_OPTIONS = operationOptions<PromoteOptions>({ force: ANY, othersStopped: ANY });
const REPLAY_OPTIONS = operationOptions<SalvageReplayOptions>({ force: ANY });
const PAGE_OPTIONS = operationOptions<SalvagePageOptions>({ after: ANY, limit: ANY });

/**
 * Mode `ha_standby`: a primary streams its WAL to standbys, and acknowledges a write as its sync
 * mode requires. Promotion and the operations on salvage files (unreplicated writes of a former
 * primary) act on this node; the other operations act on the primary and all its standbys.
 */
export class HaStandbyReplicator extends ClusterReplicator<"ha_standby"> {
  /** @deprecated Internal: `createReplicator` creates the instance. */
  constructor(deps: ReplicatorDeps) {
    super("ha_standby", deps);
  }

  /** Makes this standby the primary after the primary has failed. */
  async promote(given?: PromoteOptions): Promise<PromotionResult> {
    const { force, othersStopped, ...options } = PROMOTE_OPTIONS.check(given, this.logger);
    const args = { force, others_stopped: othersStopped };
    type Response = Position & { already?: boolean };
    const { index, term, already = false }: Response = await this.admin("promote", args, options);
    return { index, term, already };
  }

  /** A planned switchover: the primary waits for a standby to catch up, then they swap roles. */
  transferLeadership(given?: TransferOptions): Promise<TransferResult> {
    const { target, ...options } = TRANSFER_OPTIONS.check(given, this.logger);
    return this.admin("switch over", { target }, options);
  }

  /** Suspends automatic failover for up to 7 days. The pause survives restarts. */
  pauseFailover(durationMs: number, options?: OperationOptions): Promise<FailoverPauseResult> {
    return this.admin("pause failover", { for_ms: durationMs }, options);
  }

  resumeFailover(options?: OperationOptions): Promise<FailoverPauseResult> {
    return this.admin("resume failover", {}, options);
  }

  async listSalvage(options?: OperationOptions): Promise<readonly SalvageFile[]> {
    const { files }: { files: FileResponse[] } = await this.admin("list salvage", {}, options);
    return files.map((file) => ({
      id: file.id,
      firstIndex: file.first,
      lastIndex: file.last,
      commands: file.commands,
      sizeBytes: file.size_bytes,
      createdAt: file.at,
      replayedAt: file.replayed_at,
      pending: file.pending,
    }));
  }

  async readSalvage(id: string, given?: SalvagePageOptions): Promise<SalvagePage> {
    type Response = { entries: WriteResponse[]; after: number | null };
    const { after: cursor, limit, ...options } = PAGE_OPTIONS.check(given, this.logger);
    const args = { id, after: cursor, limit };
    const { entries, after }: Response = await this.admin("show salvage", args, options);
    const writes = entries.map(
      ({ index, term, type, request_id, operations, data, sql, rejected }) => {
        return {
          index,
          term,
          type,
          requestId: request_id,
          json: operations,
          base64: data,
          sql,
          rejected,
        };
      },
    );
    return { writes, next: after };
  }

  /**
   * Sends the writes of a salvage file to the primary under their original request ids. Idempotent.
   * @throws ReplicationError `CONFLICT` for a SQLite file, and for a state machine without `force`
   */
  async replaySalvage(id: string, given?: SalvageReplayOptions): Promise<SalvageReplayResult> {
    const { force, ...options } = REPLAY_OPTIONS.check(given, this.logger);
    const report: ReplayResponse = await this.admin("replay salvage", { id, force }, options);
    const { applied, known, refused_count, refused } = report;
    return { applied, duplicates: known, refusedCount: refused_count, refused };
  }

  /** Deletes a salvage file, and with it the only copy of its writes that were not replayed. */
  async discardSalvage(id: string, options?: OperationOptions): Promise<void> {
    await this.admin("discard salvage", { id }, options);
  }
}

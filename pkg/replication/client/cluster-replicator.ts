import type { Position } from "../../base/index.ts";
import type { FailoverEvent } from "../failover-log.ts";
import { operationOptions } from "../options/call-options.ts";
import { ANY } from "../options/rules.ts";
import type { Mode } from "../replicator.ts";
import type { KeepReplicaResult, RoundReport } from "../verification/report.ts";
import { BaseReplicator, type OperationOptions } from "./base-replicator.ts";
import type {
  FileResponse,
  ReplayResponse,
  SalvageFile,
  SalvagePage,
  SalvagePageOptions,
  SalvageReplayOptions,
  SalvageReplayResult,
  WriteResponse,
} from "./salvage-types.ts";

export interface TransferOptions extends OperationOptions {
  /** The id of the next leader. Default: the most up-to-date node. */
  readonly target?: string | undefined;
}

export const TRANSFER_OPTIONS = operationOptions<TransferOptions>({
  target: { ...ANY, aliases: ["to", "nodeId"] },
});

export interface TransferResult extends Position {
  /** The node that was asked to take over. */
  readonly successor?: string;
}

export interface VerificationResult {
  /**
   * The result of the last verification round. `unknown`: no difference was found, but a replica
   * did not respond.
   */
  readonly result: RoundReport["result"];
  /**
   * The verification rounds, oldest first. A round that finds a difference starts a repair, which
   * the next round checks.
   */
  readonly rounds: readonly RoundReport[];
}

interface VerifyResponse extends VerificationResult {
  /**
   * The result of the verification that the next leader ran. Set if the first leader found that its
   * own data differed from the other replicas, and stepped down.
   */
  readonly then?: VerifyResponse | null;
}

const REPLAY_OPTIONS = operationOptions<SalvageReplayOptions>({ force: ANY });
const PAGE_OPTIONS = operationOptions<SalvagePageOptions>({ after: ANY, limit: ANY });

/** The operations of every mode with several nodes. Any node accepts them. */
export abstract class ClusterReplicator<M extends Mode> extends BaseReplicator<M> {
  /** Hands leadership to another node without losing a write. */
  abstract transferLeadership(options?: TransferOptions): Promise<TransferResult>;

  /** Compares the full content of all replicas, and repairs those that differ from the majority. */
  async verify(options?: OperationOptions): Promise<VerificationResult> {
    let response: VerifyResponse = await this.admin("verify", {}, options);
    const rounds = [...response.rounds];
    while (response.then) {
      response = response.then;
      rounds.push(...response.rounds);
    }
    return { result: response.result, rounds };
  }

  /**
   * Replaces the state of a follower or standby with a snapshot of a verified replica.
   * @returns the log index of the snapshot
   */
  reseed(nodeId: string, options?: OperationOptions): Promise<{ readonly index: number }> {
    return this.admin("reseed", { node_id: nodeId }, options);
  }

  /**
   * Resolves a divergence: replaces every replica that differs from `nodeId`, even a majority. A
   * leader that differs transfers leadership first.
   */
  keepReplica(nodeId: string, options?: OperationOptions): Promise<KeepReplicaResult> {
    return this.admin("keep replica", { node_id: nodeId }, options);
  }

  /** Role changes that this node has recorded. */
  failovers(options?: OperationOptions): Promise<readonly FailoverEvent[]> {
    return this.admin("failovers", {}, options);
  }

  /** The salvage files of this node. */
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

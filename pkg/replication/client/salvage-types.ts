import type { JsonValue } from "../../base/index.ts";
import type { OperationOptions } from "./base-replicator.ts";

/**
 * A file of writes that this node had logged and a failover has discarded, kept so that an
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

export interface FileResponse extends Pick<SalvageFile, "id" | "commands" | "pending"> {
  readonly first: number;
  readonly last: number;
  readonly size_bytes: number;
  readonly at: number;
  readonly replayed_at: number | null;
}

export interface WriteResponse
  extends Pick<SalvagedWrite, "index" | "term" | "type" | "sql" | "rejected"> {
  readonly request_id?: string;
  readonly operations?: JsonValue;
  readonly data?: string;
}

export interface ReplayResponse extends Pick<SalvageReplayResult, "applied" | "refused"> {
  readonly known: number;
  readonly refused_count: number;
}

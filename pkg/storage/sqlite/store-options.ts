import type { Logger } from "../../runtime/index.ts";
import { STORAGE_LIMITS } from "../limits.ts";

export interface StoreOptions {
  /** The database file. Its directory is created if missing. */
  readonly path: string;
  /** If set, a file that belongs to another cluster is refused. */
  readonly clusterId?: string | undefined;
  readonly logger?: Logger | undefined;
  /**
   * The number of recent log entries whose request ids are retained to detect retries. Must be
   * equal on all nodes; fixed when the file is created.
   */
  readonly rememberedRequestsMax?: number | undefined;
  /** Maximum size of the database file. Writes beyond it fail with `STORAGE_FULL`. */
  readonly sizeBytesMax?: number | undefined;
  /** Bytes of changes to retain. Default: a tenth of the volume, and at most 1 GiB. */
  readonly changeHistoryBytes?: number | undefined;
  /** Free disk space that a snapshot must leave. */
  readonly diskReserveBytes?: number | undefined;
}

export function storeSettings(model: string, options: StoreOptions) {
  const { path, clusterId, sizeBytesMax, changeHistoryBytes, diskReserveBytes } = options;
  const rememberedRequestsMax =
    options.rememberedRequestsMax ?? STORAGE_LIMITS.rememberedRequestsMax;
  return {
    path,
    identity: { model, clusterId, rememberedRequestsMax },
    sizeBytesMax,
    changeHistoryBytes,
    diskReserveBytes,
  };
}

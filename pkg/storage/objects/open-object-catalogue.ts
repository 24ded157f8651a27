import type { LogIndex, Position } from "../../base/index.js";
import type { Digest } from "../../replication/ports/index.js";
import { type Logger, silentLogger, type Timers } from "../../runtime/index.js";
import { STORAGE_LIMITS } from "../limits.js";
import { openFile } from "../sqlite/open-file.js";
import { SqliteMachine } from "../sqlite/sqlite-machine.js";
import type { ObjectCatalogue, ObjectEffect, PageQuery } from "./catalogue.js";
import { CatalogueReader } from "./catalogue-reader.js";
import type { CatalogueRules } from "./rules.js";
import { catalogueModel } from "./sqlite-catalogue.js";

export interface ObjectCatalogueOptions {
  /** The database file. Its directory is created if missing. */
  readonly path: string;
  /** If set, a file that belongs to another cluster is refused. */
  readonly clusterId?: string | undefined;
  /**
   * Enables group commit. Without timers, each applied batch of log entries is committed to SQLite
   * immediately.
   */
  readonly timers?: Timers | undefined;
  readonly logger?: Logger | undefined;
  /**
   * The number of recent log entries whose request ids are retained to detect retries. Must be
   * equal on all nodes; fixed when the file is created.
   */
  readonly rememberedRequestsMax?: number | undefined;
  /** Maximum size of the database file. Writes beyond it fail with `STORAGE_FULL`. */
  readonly sizeBytesMax?: number | undefined;
}

/** An object catalogue that is stored in one SQLite file and runs in the calling thread. */
export interface SqliteObjectCatalogue extends ObjectCatalogue {
  /** Recomputes the digest from the rows, ignoring their stored hashes. */
  recomputeDigest(): Promise<Digest>;
}

/**
 * Opens or creates a catalogue. It holds `<path>.lock` until it is closed.
 * @throws StateMachineError `STORAGE_FAILED` if the file is unusable or another process has it open
 */
export function openObjectCatalogue(
  options: ObjectCatalogueOptions,
): Promise<SqliteObjectCatalogue> {
  const { path, clusterId, timers, sizeBytesMax } = options;
  const rememberedRequestsMax =
    options.rememberedRequestsMax ?? STORAGE_LIMITS.rememberedRequestsMax;
  return openFile(
    path,
    (lock) =>
      new Catalogue({
        model: catalogueModel,
        path,
        identity: { model: catalogueModel.name, clusterId, rememberedRequestsMax },
        timers,
        logger: options.logger ?? silentLogger,
        sizeBytesMax,
        requestCheckpoint: undefined,
        lock,
        newReader: (connection) => new CatalogueReader(connection),
      }),
  );
}

class Catalogue
  extends SqliteMachine<CatalogueRules, CatalogueReader>
  implements SqliteObjectCatalogue
{
  async getObject(key: string, atLeast: Position) {
    return this.readerAt(atLeast).getObject(key);
  }

  async findObjects(
    query: PageQuery & { readonly prefix?: string | undefined },
    atLeast: Position,
  ) {
    return this.readerAt(atLeast).findObjects(query);
  }

  async pendingPuts(query: PageQuery, atLeast: Position) {
    return this.readerAt(atLeast).pendingPuts(query);
  }

  async segments(atLeast: Position) {
    return this.readerAt(atLeast).segments();
  }

  async evictable(query: PageQuery, atLeast: Position) {
    return this.readerAt(atLeast).evictable(query);
  }

  async counts(atLeast: Position) {
    return this.readerAt(atLeast).counts();
  }

  changes(after: LogIndex, limit: number) {
    return this.readChanges<ObjectEffect>(after, limit);
  }

  async recomputeDigest(): Promise<Digest> {
    const { reader, position } = this.latest();
    return { position, shards: reader.recomputeShards() };
  }
}

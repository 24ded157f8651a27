import type { LogIndex, Position } from "../../base/index.ts";
import type { Digest } from "../../replication/ports/index.ts";
import { silentLogger, type Timers } from "../../runtime/index.ts";
import { openFile } from "../sqlite/open-file.ts";
import { StoreMachine } from "../sqlite/store-machine.ts";
import { type StoreOptions, storeSettings } from "../sqlite/store-options.ts";
import type { ObjectCatalogue, ObjectEffect, PageQuery } from "./catalogue.ts";
import { CatalogueReader } from "./catalogue-reader.ts";
import type { CatalogueRules } from "./rules.ts";
import { catalogueModel } from "./sqlite-catalogue.ts";

export interface ObjectCatalogueOptions extends StoreOptions {
  /**
   * Enables group commit. Without timers, each applied batch of log entries is committed to SQLite
   * immediately.
   * @internal
   */
  readonly timers?: Timers | undefined;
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
  return openFile(
    options.path,
    (lock) =>
      new Catalogue({
        model: catalogueModel,
        ...storeSettings(catalogueModel.name, options),
        timers: options.timers,
        logger: options.logger ?? silentLogger,
        lock,
        newReader: (connection) => new CatalogueReader(connection),
      }),
  );
}

class Catalogue
  extends StoreMachine<CatalogueRules, CatalogueReader>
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

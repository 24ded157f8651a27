import Database from "better-sqlite3";
import { byteBudget } from "../../../pkg/base/index.ts";
import type { WriteSet } from "../../../pkg/database/cypher/index.ts";
import { toOperations } from "../../../pkg/database/session/cypher/write-set-operations.ts";
import { toPosition } from "../../../pkg/storage/apply/state-engine.ts";
import { type CacheTuning, ReadCache } from "../../../pkg/storage/cache/read-cache.ts";
import { LEVEL_NEWEST, type Operation } from "../../../pkg/storage/index.ts";
import { DigestSums } from "../../../pkg/storage/integrity/digest-sums.ts";
import { graphModel } from "../../../pkg/storage/sqlite/graph/graph-model.ts";
import { SqliteSource } from "../../../pkg/storage/sqlite/graph/sqlite-source.ts";
import { definePropertiesText } from "../../../pkg/storage/sqlite/graph/stored-properties.ts";
import { prepareSchema, writeState } from "../../../pkg/storage/sqlite/schema.ts";
import { parseStoredMap, storedText } from "../../../pkg/storage/values/index.ts";

export interface CacheSettings {
  readonly bytes: number;
  readonly tuning: Partial<CacheTuning>;
}

/** Test graphs are small, so pages are small too, and are built at the first miss or the second. */
export const CACHES = {
  on: { bytes: 2 ** 26, tuning: { pageSize: 4, missesToCache: 1 } },
  off: { bytes: 0, tuning: {} },
  tiny: {
    bytes: 2_000,
    tuning: { pageSize: 2, missesToCache: 1, missesToBuffer: 2, bufferBytes: 1_500 },
  },
} satisfies Record<string, CacheSettings>;

let template: Buffer | undefined;

function emptyDatabase(): Database.Database {
  if (template === undefined) {
    const connection = new Database(":memory:");
    prepareSchema(
      connection,
      { model: "graph", clusterId: undefined, rememberedRequestsMax: 1 },
      graphModel,
    );
    template = connection.serialize();
  }
  const connection = new Database(template);
  definePropertiesText(connection);
  return connection;
}

/** The real store in an in-memory database, written without a log. It has one snapshot, the latest. */
export class TestGraph {
  readonly #connection = emptyDatabase();
  readonly #store = graphModel.open(this.#connection);
  readonly #digest = new DigestSums();
  #cache: ReadCache;
  #source: SqliteSource | undefined;
  #version = 0;

  constructor({ bytes, tuning }: CacheSettings = CACHES.on) {
    this.#cache = new ReadCache(byteBudget(bytes), tuning);
    this.#store.rules.level = LEVEL_NEWEST;
    this.apply([]);
  }

  get source(): SqliteSource {
    if (this.#source === undefined) {
      this.#source = new SqliteSource(this.#connection, this.#cache);
      this.#source.begin();
    }
    return this.#source;
  }

  apply(operations: readonly Operation[]): void {
    const { rules, work } = this.#store;
    this.#version += 1;
    const prepared = rules.prepareCommand(
      { requestId: "", timestampMs: 0, operations },
      this.#version,
    );
    if (!prepared.outcome.ok) throw new Error(prepared.outcome.message);
    prepared.commit(this.#digest);
    while (work?.isPending) work.step();
    this.#store.flush?.();
    const position = toPosition(this.#version, 1);
    const digest = this.#digest.encode();
    writeState(this.#connection, {
      position,
      counts: rules.counts,
      horizonMs: 0,
      digest,
      changesFrom: 0,
    });
    this.endSnapshot();
  }

  /** @param cache - replaces the read cache for the next snapshots */
  endSnapshot(cache = this.#cache): void {
    this.#source?.end();
    this.#source = undefined;
    this.#cache = cache;
  }

  addIndex(label: string, property: string): void {
    this.apply([{ op: "create_index", label, property }]);
  }

  commit(writeSet: WriteSet): void {
    if (!writeSet.isClean) this.apply(toOperations(writeSet, new Set()));
  }

  close(): void {
    this.#connection.close();
  }

  /** The ids, labels and single properties as sets of strings, for counting side effects. */
  inventory(): Readonly<
    Record<"nodes" | "relationships" | "labels" | "properties", ReadonlySet<string>>
  > {
    const all = { limit: 2 ** 31 };
    const [nodes, edges] = [this.source.nodes(all), this.source.edges(undefined, all)];
    const properties = [...nodes, ...edges].flatMap((entity) =>
      [...parseStoredMap(entity.properties)].map(
        ([key, value]) => `${"from" in entity ? "e" : "n"}${entity.id} ${key} ${storedText(value)}`,
      ),
    );
    return {
      nodes: new Set(nodes.map(({ id }) => id)),
      relationships: new Set(edges.map(({ id }) => id)),
      labels: new Set(this.source.labels()),
      properties: new Set(properties),
    };
  }
}

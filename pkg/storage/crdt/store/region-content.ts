import type { JsonValue } from "../../../base/index.ts";
import type { ContentRecord } from "../../../replication/ports/index.ts";
import type { AppliedRow } from "../../apply/state-engine.ts";
import type { IndexCheck } from "../../integrity/check-records.ts";
import {
  type ContentShape,
  type ContentSource,
  ContentTotals,
} from "../../integrity/inspect-content.ts";
import {
  type StoredRecord as GraphThing,
  keyOf as graphKeyOf,
  graphShape,
} from "../../integrity/stored-record.ts";
import type { Connection } from "../../sqlite/connection.ts";
import { repairStore } from "../../sqlite/integrity/repair.ts";
import { SqliteContent } from "../../sqlite/integrity/sqlite-content.ts";
import { idSlices, rowSlices } from "../../sqlite/integrity/table-slices.ts";
import type { Repaired } from "../../sqlite/model.ts";
import {
  entityDigestKey,
  entityRecord,
  noteDigestKey,
  noteRecord,
  type TextRecord,
  textHash,
} from "./region-store.ts";
import { ENTITY_COLUMNS, NOTE_COLUMNS, type SqliteRegionStore } from "./sqlite-regions.ts";

/** A record that the digest covers. */
export type RegionRecord =
  | { readonly kind: "graph"; readonly graph: GraphThing }
  | { readonly kind: "entity" | "note"; readonly row: TextRecord };

const DIGEST_KEY = { entity: entityDigestKey, note: noteDigestKey } as const;
const TABLES = { entity: "region_things", note: "region_notes" } as const;
const COLUMNS = { entity: ENTITY_COLUMNS, note: NOTE_COLUMNS } as const;
const ID = { entity: "key", note: "id" } as const;

type TextKind = "entity" | "note";

function keyOf(record: RegionRecord): string {
  return record.kind === "graph"
    ? graphKeyOf(record.graph)
    : DIGEST_KEY[record.kind](record.row.id);
}

function hashOf(record: RegionRecord): number {
  if (record.kind === "graph") return graphShape.hashOf(record.graph);
  return textHash(keyOf(record), record.row.text, record.row.version);
}

export const regionShape: ContentShape<RegionRecord> = {
  keyOf,
  hashOf,
  storedHashOf: (record) => (record.kind === "graph" ? record.graph.row.hash : record.row.hash),
  versionOf: (record) =>
    record.kind === "graph" ? graphShape.versionOf(record.graph) : record.row.version,
  toValue: (record) => {
    if (record.kind === "graph") return graphShape.toValue(record.graph);
    const { text, version } = record.row;
    return { text, version };
  },
};

function textKindOf(key: string): TextKind | undefined {
  return key.startsWith("r:") ? "entity" : key.startsWith("s:") ? "note" : undefined;
}

/** Reads the records visible to a connection. No SQLite statement stays open between batches. */
export class RegionContent implements ContentSource<RegionRecord> {
  readonly shape = regionShape;
  readonly #connection: Connection;
  readonly #graph: SqliteContent;

  constructor(connection: Connection, indexCheck?: IndexCheck) {
    this.#connection = connection;
    this.#graph = new SqliteContent(connection, indexCheck);
  }

  *records(): Iterable<readonly RegionRecord[]> {
    for (const slice of this.#graph.records()) {
      yield slice.map((record) => ({ kind: "graph", graph: record }));
    }
    yield* this.texts("entity");
    yield* this.texts("note");
  }

  *texts(kind: TextKind): Iterable<readonly (RegionRecord & { readonly kind: TextKind })[]> {
    for (const rows of rowSlices<TextRecord>(this.#connection, TABLES[kind], COLUMNS[kind]))
      yield rows.map((row) => ({ kind, row }));
  }

  *keys(): Iterable<readonly string[]> {
    yield* this.#graph.keys();
    for (const kind of ["entity", "note"] as const) {
      for (const ids of idSlices(this.#connection, TABLES[kind], ID[kind]))
        yield ids.map(DIGEST_KEY[kind]);
    }
  }

  record(key: string): RegionRecord | undefined {
    const kind = textKindOf(key);
    if (kind === undefined) {
      const record = this.#graph.record(key);
      return record === undefined ? undefined : { kind: "graph", graph: record };
    }
    const row = this.#connection
      .prepare(`SELECT ${COLUMNS[kind]} FROM ${TABLES[kind]} WHERE ${ID[kind]} = ?`)
      .get(key.slice(2));
    return row === undefined ? undefined : { kind, row: row as TextRecord };
  }

  isFindable(record: RegionRecord): boolean {
    return record.kind !== "graph" || this.#graph.isFindable(record.graph);
  }

  orphanedEntries(): Iterable<number> {
    return this.#graph.orphanedEntries();
  }

  appliedRow(index: number): AppliedRow | undefined {
    return this.#graph.appliedRow(index);
  }
}

/** Overwrites records of the graph or its CRDT metadata to repair them; see `ModelStore.repair`. */
export function repairRegion(
  connection: Connection,
  store: SqliteRegionStore,
  records: readonly ContentRecord[],
): Repaired {
  const graph = records.filter(({ key }) => textKindOf(key) === undefined);
  for (const { key, value } of records) {
    const kind = textKindOf(key);
    const id = key.slice(2);
    if (kind === "entity") store.replaceEntity(id, toRecord(entityRecord, id, value));
    if (kind === "note") store.changeNote({ ...NO_TEXT, id }, toRecord(noteRecord, id, value));
  }
  const repaired = repairStore(connection, store, graph);
  const content = new RegionContent(connection);
  const totals = new ContentTotals(repaired.content);
  for (const kind of ["entity", "note"] as const) {
    const set = connection.prepare(`UPDATE ${TABLES[kind]} SET hash = ? WHERE ${ID[kind]} = ?`);
    for (const slice of content.texts(kind)) {
      for (const record of slice) {
        const hash = hashOf(record);
        totals.add(keyOf(record), hash);
        if (record.row.hash !== hash) set.run(hash, record.row.id);
      }
    }
  }
  return { content: totals.result(), counts: repaired.counts };
}

const NO_TEXT: TextRecord = { id: "", text: "", version: 0, hash: 0 };

function toRecord(make: typeof entityRecord, id: string, value: JsonValue): TextRecord | undefined {
  if (value === null) return undefined;
  const { text, version } = value as { readonly [name: string]: JsonValue };
  if (typeof text !== "string" || typeof version !== "number") {
    throw new Error(`the repair record for ${id} is malformed`);
  }
  return make(id, text, version);
}

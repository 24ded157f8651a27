import { corruptionError, guardRead } from "../../integrity/corruption.ts";
import type { FulltextIndex } from "../../keyed-graph.ts";
import { plainName } from "../../values/index.ts";
import { type Connection, type Prepare, statementCache } from "../connection.ts";
import { fulltextDefinition, type IndexRow } from "./documents.ts";
import { readIndexState } from "./layout.ts";
import { StoredPostings } from "./stored-postings.ts";

/** Opens the full-text indexes in the snapshot that a connection holds. */
export class FulltextReader {
  readonly #connection: Connection;
  readonly #prepare: Prepare;
  readonly #opened = new Map<string, FulltextIndex>();

  constructor(connection: Connection) {
    this.#connection = connection;
    this.#prepare = statementCache(connection);
  }

  /** Call when the snapshot has changed. */
  invalidate(): void {
    this.#opened.clear();
  }

  open(name: string): FulltextIndex | undefined {
    const index = this.#opened.get(name) ?? guardRead(() => this.#read(name));
    if (index !== undefined) this.#opened.set(name, index);
    return index;
  }

  #read(name: string): FulltextIndex | undefined {
    const rows = this.#prepare("SELECT id, label, property FROM indexes").all() as IndexRow[];
    const definition = rows.map(fulltextDefinition).find((one) => one?.name === name);
    if (definition === undefined) return undefined;
    const { id, entity, labels, properties, analyzer } = definition;
    const state = readIndexState(this.#connection, id);
    if (state === undefined) throw corruptionError(`the full-text index ${name}`);
    const postings = new StoredPostings(this.#prepare, definition, state);
    return { entity, labels, properties: properties.map(plainName), analyzer, postings };
  }
}

/** @returns undefined unless the index is a full-text index whose backfill is in progress */
export function fulltextPercent(connection: Connection, index: IndexRow): number | undefined {
  const definition = fulltextDefinition(index);
  if (definition === undefined) return undefined;
  const { indexedTo = 0 } = readIndexState(connection, index.id) ?? {};
  if (indexedTo === null) return undefined;
  const sql = `SELECT max(key) FROM ${definition.entity === "node" ? "nodes" : "edges"}`;
  const lastKey = Number(connection.prepare(sql).pluck().get());
  return (100 * indexedTo) / (Math.max(lastKey, indexedTo) + 1);
}

import type { RecordSource } from "../../cache/cached-records.js";
import { verifyEdge, verifyNode } from "../../graph/records.js";
import type { SourceNode } from "../../graph-source.js";
import { corruptionError, guardRead, isCorruption } from "../../integrity/corruption.js";
import type { Key, KeyedEdge } from "../../keyed-graph.js";
import type { Connection, Statement } from "../connection.js";
import { linkChecksum } from "./link-checksum.js";
import { propertiesText, type StoredProperties } from "./stored-properties.js";

/** A record with larger properties is read only when a statement needs it. */
const VISITED_BYTES_MAX = 4_096;
/** Size limit of the cache of parsed label lists. A graph has few distinct ones. */
const LABEL_LISTS_MAX = 1_000;

type Common = [key: Key, properties: StoredProperties, version: number, hash: number, id: string];
type NodeRow = [...Common, labels: string];
type EdgeRow = [...Common, from: string, to: string, type: string, Key, number, Key, number];

/** Reads the records of one table by key, and verifies each against its hash. */
abstract class KeyedRecords<Row extends readonly [...Common, ...unknown[]], Entity>
  implements RecordSource<Entity>
{
  readonly #find: Statement;
  readonly #one: Statement;
  readonly #range: Statement;
  readonly #lists = new Map<string, readonly string[]>();

  constructor(connection: Connection, table: string, columns: string) {
    const select = (properties: string): string =>
      `SELECT key, ${properties}, version, hash, id, ${columns} FROM ${table}`;
    const bounded = `iif(octet_length(properties) <= ${VISITED_BYTES_MAX}, properties, NULL)`;
    this.#find = connection.prepare(`SELECT key FROM ${table} WHERE id = ?`).pluck();
    this.#one = connection.prepare(`${select("properties")} WHERE key = ?`).raw();
    this.#range = connection.prepare(`${select(bounded)} WHERE key >= ? AND key < ?`).raw();
  }

  find(id: string): Key | undefined {
    return guardRead(() => this.#find.get(id) as Key | undefined);
  }

  record(key: Key): Entity | undefined {
    return guardRead(() => {
      const row = this.#one.get(key) as Row | undefined;
      return row && this.decode(row);
    });
  }

  visit(from: Key, to: Key, visitor: (key: Key, entity: Entity | undefined) => void): boolean {
    const rows = unlessCorrupt(() => this.#range.all(from, to) as Row[]);
    if (rows === undefined || rows.some(([key]) => !(key >= from && key < to))) return false;
    for (const row of rows)
      visitor(row[0], row[1] === null ? undefined : unlessCorrupt(() => this.decode(row)));
    return true;
  }

  protected abstract decode(row: Row): Entity;

  /** Equal lists of names share one array, so that a label test can remember its last result. */
  protected interned(text: string, parse: (text: string) => readonly string[]): readonly string[] {
    let names = this.#lists.get(text);
    if (names === undefined) {
      names = parse(text);
      if (this.#lists.size < LABEL_LISTS_MAX) this.#lists.set(text, names);
    }
    return names;
  }
}

export function unlessCorrupt<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (isCorruption(error)) return undefined;
    throw error;
  }
}

export class KeyedNodes extends KeyedRecords<NodeRow, SourceNode> {
  constructor(connection: Connection) {
    super(connection, "nodes", "labels");
  }

  protected decode([, stored, version, hash, id, text]: NodeRow): SourceNode {
    const properties = propertiesText(stored);
    const record = { id, labels: text, properties, version, hash };
    verifyNode(record);
    return { id, labels: this.interned(text, JSON.parse), properties, version };
  }
}

export class KeyedEdges extends KeyedRecords<EdgeRow, KeyedEdge> {
  constructor(connection: Connection) {
    super(connection, "edges", "from_id, to_id, type, source, token, target, link");
  }

  protected decode(row: EdgeRow): KeyedEdge {
    const [key, stored, version, hash, id, from, to, type, source, token, target, link] = row;
    const labels = this.interned(type, (name) => [name]);
    const edge = {
      id,
      from,
      to,
      type,
      labels,
      properties: propertiesText(stored),
      version,
      hash,
      source,
      target,
    };
    verifyEdge(edge);
    if (linkChecksum(key, source, token, target) !== link) throw corruptionError(`edge "${id}"`);
    return edge;
  }
}

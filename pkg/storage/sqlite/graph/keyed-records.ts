import type { Entity, FloatVisitor, RecordSource, Visitor } from "../../cache/cached-records.ts";
import { contentHash } from "../../canonical.ts";
import { verifyEdge, verifyNode } from "../../graph/records.ts";
import { corruptionError, guardRead, isCorruption } from "../../integrity/corruption.ts";
import type { Key, KeyedEdge, SourceNode } from "../../keyed-graph.ts";
import type { Connection, Statement } from "../connection.ts";
import { FloatRunFinder } from "./float-run.ts";
import { keyList, parseKeys } from "./key-list.ts";
import { linkChecksum } from "./link-checksum.ts";
import { type PackedProperties, unseal, unsealAt } from "./sealed-properties.ts";
import { propertiesText, SEALED_MARKER, type StoredProperties } from "./stored-properties.ts";

/** A record with larger properties is read only when a statement needs it. */
const VISITED_BYTES_MAX = 4_096;
/** The same for a sealed blob, which is read without converting its floats. */
const SEALED_BYTES_MAX = 65_536;
/** Blobs that are read as one buffer. */
const BLOBS_MAX = 32;
/** Size limit of the cache of parsed label lists. A graph has few distinct ones. */
const LABEL_LISTS_MAX = 1_000;
/** In the text of a range, these stand for the content of a record that is left out. */
const [LARGE, PACKED] = ["large", "packed"];
const SEPARATOR = "\u0001";

type Common = [properties: StoredProperties, version: number, hash: number, id: string];
type NodeRow = [...Common, labels: string];
type EdgeRow = [...Common, from: string, to: string, type: string, Key, number, Key, number];

interface Table {
  readonly name: string;
  /** The columns of a row after the common ones. */
  readonly columns: string;
  /** What the record's hash covers before its properties. The last part names its labels. */
  readonly hashed: string;
  readonly parseLabels: (text: string) => readonly string[];
}

/** A record as the text that its hash covers: kind, id, …, labels, properties and version. */
class HashedText implements Entity {
  readonly text: string;
  readonly labels: readonly string[];
  readonly properties: string;
  source: Key | undefined;
  target: Key | undefined;

  constructor(text: string, labels: readonly string[], properties: string) {
    this.text = text;
    this.labels = labels;
    this.properties = properties;
  }

  get id(): string {
    return this.#field(1);
  }

  get from(): string {
    return this.#field(2);
  }

  get to(): string {
    return this.#field(3);
  }

  #field(number: number): string {
    const { text } = this;
    let start = 2;
    for (let at = 1; at < number; at += 1) start = text.indexOf("\0", start) + 1;
    return copyOf(text.slice(start, text.indexOf("\0", start)));
  }
}

/** A slice would keep the whole text of its range in memory. */
const copyOf = (slice: string): string => JSON.parse(JSON.stringify(slice));

/** Reads the records of one table by key, and verifies each against its hash. */
abstract class KeyedRecords<Row, Found extends Entity> implements RecordSource<Found> {
  readonly #table: Table;
  readonly #namesBeforeProperties: number;
  readonly #find: Statement;
  readonly #one: Statement;
  readonly #range: Statement;
  readonly #prepareBlobs: () => Statement;
  #blobs: Statement | undefined;
  readonly #lists = new Map<string, readonly string[]>();

  constructor(connection: Connection, table: Table) {
    const { name, columns, hashed } = table;
    this.#table = table;
    this.#namesBeforeProperties = hashed.split(",").length - 1;
    this.#find = connection.prepare(`SELECT key FROM ${name} WHERE id = ?`).pluck();
    this.#one = connection
      .prepare(`SELECT properties, version, hash, id, ${columns} FROM ${name} WHERE key = ?`)
      .raw();
    // One string costs a third of what the binding takes to convert as many rows.
    const content = `CASE WHEN octet_length(properties) > ${VISITED_BYTES_MAX} THEN
        iif(typeof(properties) = 'blob' AND octet_length(properties) <= ${SEALED_BYTES_MAX}
          AND substr(properties, 1, 1) = x'0${SEALED_MARKER}', '${PACKED}', '${LARGE}')
      WHEN typeof(properties) <> 'text' THEN '${PACKED}'
      ELSE concat_ws(char(0), ${hashed}, properties, version) END`;
    this.#range = connection
      .prepare(
        `SELECT group_concat(concat_ws(char(1), key, hash, ${content}), char(1)) FROM ${name} WHERE key >= ? AND key < ?`,
      )
      .pluck();
    this.#prepareBlobs = () =>
      connection
        .prepare(
          `SELECT group_concat(concat_ws(char(1), key, length(properties), concat_ws(char(0), ${hashed}, version, hash)), char(1)),
         CAST(group_concat(properties, '') AS BLOB)
       FROM (SELECT value FROM json_each(?)) CROSS JOIN ${name} ON key = value
       WHERE typeof(properties) = 'blob' AND length(properties) <= ${SEALED_BYTES_MAX}`,
        )
        .raw();
  }

  find(id: string): Key | undefined {
    return guardRead(() => this.#find.get(id) as Key | undefined);
  }

  record(key: Key): Found | undefined {
    return guardRead(() => this.#read(key));
  }

  visit(from: Key, to: Key, visitor: Visitor): boolean {
    const text = unlessCorrupt(() => this.#range.get(from, to) as string | null);
    if (text === undefined) return false;
    for (let at = 0; text !== null && at < text.length;) {
      const keyEnd = text.indexOf(SEPARATOR, at);
      const hashEnd = text.indexOf(SEPARATOR, keyEnd + 1);
      const end = text.indexOf(SEPARATOR, hashEnd + 1);
      const key = integerAt(text, at, keyEnd);
      if (keyEnd < 0 || hashEnd < 0 || !(key >= from && key < to)) return false;
      const content = text.slice(hashEnd + 1, end < 0 ? text.length : end);
      if (content === PACKED)
        visitor(
          key,
          unlessCorrupt(() => this.#read(key)),
        );
      else if (contentHash(content) !== integerAt(text, keyEnd + 1, hashEnd))
        visitor(key, undefined);
      else visitor(key, this.#parse(content));
      at = hashEnd + content.length + 2;
    }
    return true;
  }

  visitFloats(keys: readonly Key[], name: string, visitor: FloatVisitor): void {
    this.#blobs ??= guardRead(this.#prepareBlobs);
    const finder = new FloatRunFinder(name);
    for (let first = 0; first < keys.length; first += BLOBS_MAX) {
      const list = JSON.stringify(keys.slice(first, first + BLOBS_MAX));
      const [text, bytes] = guardRead(() => this.#blobs?.get(list) as [string, Buffer | null]);
      if (bytes === null) continue;
      const fields = text.split(SEPARATOR);
      for (let at = 0, start = 0; at + 2 < fields.length; at += 3) {
        const end = start + Number(fields[at + 1]);
        // The seal does not cover the record's kind.
        const blob = unsealAt((fields[at + 2] as string).slice(2), bytes, start, end);
        // A separator inside a name would misalign the fields of the remaining records.
        if (blob === undefined) break;
        const run = finder.find(blob);
        if (run !== undefined) visitor(Number(fields[at]), run);
        start = end;
      }
    }
  }

  protected abstract decode(key: Key, row: Row): Found;

  /** Equal lists of names share one array, so that a label test can remember its last result. */
  protected labelsOf(text: string): readonly string[] {
    let names = this.#lists.get(text);
    if (names === undefined) {
      const own = copyOf(text);
      names = this.#table.parseLabels(own);
      if (this.#lists.size < LABEL_LISTS_MAX) this.#lists.set(own, names);
    }
    return names;
  }

  #read(key: Key): Found | undefined {
    const row = this.#one.get(key) as Row | undefined;
    return row && this.decode(key, row);
  }

  #parse(text: string): Entity {
    // `lastIndexOf` is slow over the length of the properties. Neither they nor a name has U+0000.
    let [start, properties] = [0, 1];
    for (let field = this.#namesBeforeProperties; field > 0; field -= 1) {
      start = properties + 1;
      properties = text.indexOf("\0", start);
    }
    const version = text.indexOf("\0", properties + 1);
    const labels = text.slice(start, properties);
    return new HashedText(text, this.labelsOf(labels), text.slice(properties + 1, version));
  }
}

/** NaN unless the range holds only digits. */
function integerAt(text: string, from: number, to: number): number {
  let value = 0;
  for (let at = from; at < to; at += 1) {
    const digit = text.charCodeAt(at) - 48;
    value = digit >= 0 && digit <= 9 ? value * 10 + digit : Number.NaN;
  }
  return value;
}

export function unlessCorrupt<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (isCorruption(error)) return undefined;
    throw error;
  }
}

/** A getter per record would be allocated in the old generation, and keep its blob alive there. */
const LAZY_TEXT = {
  enumerable: true,
  get(this: { readonly packed: PackedProperties }): string {
    return this.packed.text;
  },
};

const withLazyText = <Fields extends { readonly packed: PackedProperties }>(fields: Fields) =>
  Object.defineProperty(fields, "properties", LAZY_TEXT) as Fields & {
    readonly properties: string;
  };

export class KeyedNodes extends KeyedRecords<NodeRow, SourceNode> {
  constructor(connection: Connection) {
    super(connection, {
      name: "nodes",
      columns: "labels",
      hashed: "'n', id, labels",
      parseLabels: JSON.parse,
    });
  }

  protected decode(_: Key, [stored, version, hash, id, labels]: NodeRow): SourceNode {
    const packed =
      typeof stored === "string" ? undefined : unseal({ id, labels, version, hash }, stored);
    if (packed) return withLazyText({ id, labels: this.labelsOf(labels), version, packed });
    const properties = propertiesText(stored);
    verifyNode({ id, labels, properties, version, hash });
    return { id, labels: this.labelsOf(labels), properties, version };
  }
}

const ENDS = keyList(
  "source, token, target, link",
  "SELECT source, token, target, link FROM edges WHERE key >= ? AND key < ? ORDER BY key",
);
const END_FIELDS = 4;

export class KeyedEdges extends KeyedRecords<EdgeRow, KeyedEdge> {
  readonly #connection: Connection;
  #ends: Statement | undefined;

  constructor(connection: Connection) {
    super(connection, {
      name: "edges",
      columns: "from_id, to_id, type, source, token, target, link",
      hashed: "'e', id, from_id, to_id, type",
      parseLabels: (type) => [type],
    });
    this.#connection = connection;
  }

  /** The hash does not cover the keys of the ends, which have their own checksum. */
  override visit(from: Key, to: Key, visitor: Visitor, withEnds = false): boolean {
    if (!withEnds) return super.visit(from, to, visitor);
    const links = unlessCorrupt(() => {
      this.#ends ??= this.#connection.prepare(ENDS).pluck();
      return parseKeys(this.#ends.get(from, to));
    });
    if (links === undefined) return false;
    let at = 0;
    return super.visit(from, to, (key, entity) => {
      const [source = 0, token = 0, target = 0, link] = links.slice(at, at + END_FIELDS);
      at += END_FIELDS;
      if (entity instanceof HashedText) {
        entity.source = source;
        entity.target = target;
      }
      visitor(key, linkChecksum(key, source, token, target) === link ? entity : undefined);
    });
  }

  protected decode(key: Key, row: EdgeRow): KeyedEdge & Entity {
    const [stored, version, hash, id, from, to, type, source, token, target, link] = row;
    if (linkChecksum(key, source, token, target) !== link) throw corruptionError(`edge "${id}"`);
    const labels = this.labelsOf(type);
    const packed =
      typeof stored === "string"
        ? undefined
        : unseal({ id, from, to, type, version, hash }, stored);
    if (packed)
      return withLazyText({ id, from, to, type, labels, version, source, target, packed });
    const properties = propertiesText(stored);
    verifyEdge({ id, from, to, type, properties, version, hash });
    return { id, from, to, type, labels, properties, version, source, target };
  }
}

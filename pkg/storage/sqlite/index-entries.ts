import { crc32 } from "node:zlib";
import { compareUtf8 } from "../../base/index.js";
import { isInForce } from "../format-level.js";
import { entryKey } from "../graph/definitions.js";
import { rangeKey } from "../graph/range-key.js";
import type { IndexRecord, NodeRecord } from "../graph/records.js";
import { type Connection, limitedBy, type Statement } from "./connection.js";
import type { Work } from "./model.js";

export interface FillSizes {
  /** Nodes, or entries, that one step looks at: writes wait for a step at most. */
  readonly step: number;
  /**
   * Entries that are gathered and sorted before they are written. Written as the nodes come, each of
   * them would change another page.
   */
  readonly batch: number;
}

/** Of properties that one step reads. */
const STEP_CHARS = 1024 * 1024;

const SIZES: FillSizes = { step: 500, batch: 50_000 };

export interface StoredIndex extends IndexRecord {
  readonly id: number;
}

/**
 * Entries of an index: those by equal values have its id, those in the order of values the same below zero.
 */
interface EntrySet extends Pick<IndexRecord, "label" | "property"> {
  readonly id: number;
}

/**
 * By the id of a set: the last node whose entry is there; null: all are. A set by equal values that is not named
 * has all, one in order does not exist.
 */
type Fills = ReadonlyMap<number, string | null>;

function keyOf(set: EntrySet, properties: Properties): string | Buffer | undefined {
  return set.id > 0 ? entryKey(set, properties) : rangeKey(set, properties);
}

interface Batch {
  readonly set: EntrySet;
  /** The last node that was read; undefined: all were. */
  end: string | undefined;
  /** Key and node, with a zero byte between them, which no key has: those in order are written as digits. */
  readonly found: string[];
  /** How many of them are written. Until the first one is, more are gathered. */
  written: number;
  /** Nodes that were written to since they were read. */
  readonly changed: Set<string>;
}

/**
 * The entries of all declared indexes. A new index of many nodes is filled in steps beside other writes,
 * in the order of the nodes' ids; those of a dropped one go in steps, too.
 */
export class IndexEntries implements Work {
  readonly #connection: Connection;
  readonly #sizes: FillSizes;
  readonly #statements = new Map<string, Statement>();
  #sets: readonly EntrySet[] = [];
  readonly #fills = new Map<number, string | null>();
  #isSaved = true;
  /** Of dropped indexes. */
  #leftOver: number[] = [];
  #batch: Batch | undefined;

  constructor(connection: Connection, sizes = SIZES) {
    this.#connection = connection;
    this.#sizes = sizes;
  }

  get isLeft(): boolean {
    return this.#leftOver.length > 0 || this.#sets.some((set) => !this.isFilled(set));
  }

  /** Reads again what is kept in memory. */
  reload(indexes: readonly StoredIndex[]): void {
    this.#batch = undefined;
    this.#fills.clear();
    const fills = new IndexList(this.#connection).fills();
    for (const { id } of indexes) {
      for (const set of [id, -id]) {
        const after = fills === undefined ? "" : fills.get(set);
        if (after !== undefined) this.#fills.set(set, after);
      }
    }
    this.#sets = indexes.flatMap((index) =>
      this.#fills.has(-index.id) ? [index, inOrder(index)] : [index],
    );
    const known = new Set(this.#sets.map(({ id }) => id));
    this.#leftOver = this.#ids().filter((id) => !known.has(id));
    this.#isSaved = fills !== undefined;
  }

  /** Writes down how far indexes are filled, before a commit. */
  save(): void {
    if (this.#isSaved) return;
    this.#prepared("INSERT OR REPLACE INTO meta VALUES (?, ?)").run(KEY, textOf(this.#fills));
    this.#isSaved = true;
  }

  /** Above all that are or were there, so that entries of a dropped index are never taken for another's. */
  newId(): number {
    const ids = [...this.#sets.map(({ id }) => id), ...this.#leftOver];
    return Math.max(0, ...ids.map(Math.abs)) + 1;
  }

  isFilled({ id }: EntrySet): boolean {
    return (this.#fills.get(id) ?? null) === null;
  }

  /** Whether there are indexes without entries in the order of values. */
  get lacksOrders(): boolean {
    return this.#sets.some(({ id }) => id > 0 && !this.#fills.has(-id));
  }

  addOrders(): void {
    for (const index of this.#sets) {
      if (index.id < 0 || this.#fills.has(-index.id)) continue;
      const set = inOrder(index);
      this.#sets = [...this.#sets, set];
      this.#setFill(set.id, "");
      if (this.#isSmall(set)) this.complete(set);
    }
  }

  /** Whether two nodes have the same key. */
  hasEqual({ id }: StoredIndex): boolean {
    const sql = `SELECT 1 FROM index_entries WHERE index_id = ?
                 GROUP BY value_key HAVING count(*) > 1 LIMIT 1`;
    return this.#prepared(sql).get(id) !== undefined;
  }

  /** Whether every node of the label has a key. */
  hasAll({ id, label }: StoredIndex): boolean {
    const sql = `SELECT (SELECT count(*) FROM index_entries WHERE index_id = ?)
                      = (SELECT count(*) FROM node_labels WHERE label = ?)`;
    return this.#prepared(sql).pluck().get(id, label) === 1;
  }

  /** @param isGradual - `step` fills it, unless it is small */
  add(index: StoredIndex, isGradual: boolean): void {
    this.#sets = [...this.#sets, index];
    this.#setFill(index.id, "");
    if (!isGradual || this.#isSmall(index)) this.complete(index);
    // At once, or the index would be reported online before range seeks can use it.
    if (isGradual) this.addOrders();
  }

  /** The entries of the one are those of the other from now on. */
  rename(before: StoredIndex, after: StoredIndex): void {
    this.#sets = this.#sets.map((set) => {
      if (Math.abs(set.id) !== before.id) return set;
      return set.id > 0 ? after : inOrder(after);
    });
    this.#batch = undefined;
  }

  /** @param isGradual - `step` removes its entries */
  drop(index: StoredIndex, isGradual: boolean): void {
    const dropped = this.#sets.filter(({ id }) => Math.abs(id) === index.id);
    this.#sets = this.#sets.filter((set) => !dropped.includes(set));
    this.#batch = undefined;
    for (const { id } of dropped) {
      this.#fills.delete(id);
      if (isGradual) this.#leftOver.push(id);
      else this.#prepared("DELETE FROM index_entries WHERE index_id = ?").run(id);
    }
    this.#isSaved = false;
  }

  /** Fills it to its end at once. */
  complete(set: EntrySet): void {
    if (this.#batch?.set.id !== set.id) this.#batch = undefined;
    while (!this.isFilled(set)) this.#fill(set);
  }

  /** Makes all entries anew. */
  rebuild(): void {
    this.#connection.exec("DELETE FROM index_entries");
    this.#leftOver = [];
    this.#batch = undefined;
    for (const set of this.#sets) {
      this.#setFill(set.id, "");
      this.complete(set);
    }
    this.save();
  }

  step(): void {
    const set = this.#batch?.set ?? this.#sets.find((one) => !this.isFilled(one));
    if (set !== undefined) this.#fill(set);
    else this.#removeSome();
  }

  change(id: string, before: NodeRecord | undefined, after: NodeRecord | undefined): void {
    if (this.#sets.length === 0) return;
    const [old, now] = [parsed(before), parsed(after)];
    for (const set of this.#sets) {
      const key = old?.labels.includes(set.label) ? keyOf(set, old.properties) : undefined;
      const next = now?.labels.includes(set.label) ? keyOf(set, now.properties) : undefined;
      const filledTo = this.#fills.get(set.id) ?? null;
      const isDue = filledTo === null || compareUtf8(id, filledTo) <= 0;
      if (isDue && isSameKey(key, next)) continue;
      // Also where it has none yet: a step before the last stop may have left it.
      this.#remove(set, id, key);
      if (isDue) this.#insert(set, id, next);
      else if (this.#batch?.set.id === set.id) {
        const { end, changed } = this.#batch;
        if (end === undefined || compareUtf8(id, end) <= 0) changed.add(id);
      }
    }
  }

  #fill(set: EntrySet): void {
    const end = this.#fills.get(set.id) as string;
    this.#batch ??= { set, end, found: [], written: 0, changed: new Set() };
    const batch = this.#batch;
    if (batch.end !== undefined && batch.written === 0 && batch.found.length < this.#sizes.batch) {
      this.#gather(batch, batch.end);
    } else if (batch.written < batch.found.length) this.#writeSome(batch);
    else if (batch.changed.size > 0) this.#catchUp(batch);
    else {
      this.#setFill(set.id, batch.end ?? null);
      this.#batch = undefined;
    }
  }

  #gather(batch: Batch, after: string): void {
    const nodes = this.#prepared(
      `SELECT n.id, n.properties FROM node_labels l JOIN nodes n ON n.id = l.node_id
       WHERE l.label = ? AND l.node_id > ? ORDER BY l.node_id`,
    ).iterate(batch.set.label, after) as Iterable<Pick<NodeRecord, "id" | "properties">>;
    let [count, chars] = [0, 0];
    batch.end = undefined;
    for (const { id, properties } of nodes) {
      const key = keyOf(batch.set, JSON.parse(properties));
      if (typeof key === "string") batch.found.push(`${key}\0${id}`);
      else if (key !== undefined) batch.found.push(`${key.toString("hex")}\0${id}`);
      count += 1;
      chars += properties.length;
      if (count < this.#sizes.step && chars < STEP_CHARS) continue;
      batch.end = id;
      break;
    }
    if (batch.end === undefined || batch.found.length >= this.#sizes.batch) batch.found.sort();
  }

  #writeSome(batch: Batch): void {
    const { found, written, changed, set } = batch;
    const insert = this.#prepared("INSERT OR IGNORE INTO index_entries VALUES (?, ?, ?)");
    batch.written = Math.min(found.length, written + this.#sizes.step);
    for (const entry of found.slice(written, batch.written)) {
      const end = entry.indexOf("\0");
      const id = entry.slice(end + 1);
      const key = entry.slice(0, end);
      if (!changed.has(id)) insert.run(set.id, set.id > 0 ? key : Buffer.from(key, "hex"), id);
    }
  }

  #catchUp({ changed, set }: Batch): void {
    const read = this.#prepared("SELECT labels, properties FROM nodes WHERE id = ?");
    for (const id of [...changed].slice(0, this.#sizes.step)) {
      changed.delete(id);
      const node = parsed(read.get(id) as NodeRecord | undefined);
      if (node?.labels.includes(set.label)) this.#insert(set, id, keyOf(set, node.properties));
    }
  }

  #removeSome(): void {
    const [id] = this.#leftOver;
    const { changes } = this.#prepared(
      `DELETE FROM index_entries WHERE (index_id, value_key, node_id) IN (
         SELECT index_id, value_key, node_id FROM index_entries WHERE index_id = ? ${limitedBy("?")}
       )`,
    ).run(id, this.#sizes.step);
    if (changes < this.#sizes.step) this.#leftOver.shift();
  }

  #insert(set: EntrySet, id: string, key: string | Buffer | undefined): void {
    if (key === undefined) return;
    this.#prepared("INSERT OR IGNORE INTO index_entries VALUES (?, ?, ?)").run(set.id, key, id);
  }

  #remove(set: EntrySet, id: string, key: string | Buffer | undefined): void {
    if (key === undefined) return;
    this.#prepared(
      "DELETE FROM index_entries WHERE index_id = ? AND value_key = ? AND node_id = ?",
    ).run(set.id, key, id);
  }

  #isSmall({ label }: EntrySet): boolean {
    const most = 2 * this.#sizes.step;
    const sql = `SELECT count(*) FROM (SELECT 1 FROM node_labels WHERE label = ? ${limitedBy("?")})`;
    return (this.#prepared(sql).pluck().get(label, most) as number) < most;
  }

  #setFill(id: number, after: string | null): void {
    if (after === null && id > 0) this.#fills.delete(id);
    else this.#fills.set(id, after);
    this.#isSaved = false;
  }

  /** Of which indexes there are entries; jumps from one to the next. */
  #ids(): readonly number[] {
    const next = this.#prepared("SELECT min(index_id) FROM index_entries WHERE index_id > ?");
    const ids: number[] = [];
    for (let last: number | null = Number.MIN_SAFE_INTEGER; ; ) {
      last = next.pluck().get(last) as number | null;
      if (last === null) return ids;
      ids.push(last);
    }
  }

  #prepared(sql: string): Statement {
    let statement = this.#statements.get(sql);
    if (statement === undefined) {
      statement = this.#connection.prepare(sql);
      this.#statements.set(sql, statement);
    }
    return statement;
  }
}

/** From format level 2 on indexes are in order, too; those that are there already are made so. */
export function workOf(entries: IndexEntries, rules: { readonly level: number }): Work {
  const lacksOrders = () => isInForce("gradualIndexes", rules.level) && entries.lacksOrders;
  return {
    get isLeft() {
      return entries.isLeft || lacksOrders();
    },
    step: () => (lacksOrders() ? entries.addOrders() : entries.step()),
  };
}

type Properties = Readonly<Record<string, never>>;

function inOrder({ id, label, property }: EntrySet): EntrySet {
  return { id: -id, label, property };
}

function isSameKey(one: string | Buffer | undefined, other: string | Buffer | undefined): boolean {
  return one === other || (Buffer.isBuffer(one) && Buffer.isBuffer(other) && one.equals(other));
}

function parsed(node: NodeRecord | undefined) {
  if (node === undefined) return undefined;
  const labels: readonly string[] = JSON.parse(node.labels);
  return { labels, properties: JSON.parse(node.properties) as Properties };
}

/** Beside the state in `meta`: a checksum, then JSON. Missing: all indexes are whole. */
const KEY = "index_fills";

function textOf(fills: Fills): string {
  const text = JSON.stringify([...fills]);
  return `${crc32(text)} ${text}`;
}

/** @returns undefined when it is damaged: then nothing is known of any index */
function fillsOf(stored: unknown): Fills | undefined {
  if (stored === undefined) return new Map();
  const [sum, text = ""] = String(stored).split(/ (.*)/s);
  return sum === String(crc32(text)) ? new Map(JSON.parse(text)) : undefined;
}

/** Entries of an index as readers see them. */
export interface ReadableEntries extends EntrySet {
  /** The last node that they have, while they are being made: nothing can be looked up in them yet. */
  readonly filledTo?: string;
}

/** The key that a node must have among the entries by now. */
export function dueKey(
  entries: ReadableEntries,
  node: {
    readonly id: string;
    readonly labels: readonly string[];
    readonly properties: Properties;
  },
): string | Buffer | undefined {
  const isDue = node.labels.includes(entries.label) && isWithin(entries, node.id);
  return isDue ? keyOf(entries, node.properties) : undefined;
}

export function isWithin({ filledTo }: ReadableEntries, nodeId: string): boolean {
  return filledTo === undefined || compareUtf8(nodeId, filledTo) <= 0;
}

/** Which indexes a connection sees. */
export class IndexList {
  readonly #indexes: Statement;
  readonly #fills: Statement;

  constructor(connection: Connection) {
    const sql = "SELECT id, label, property FROM indexes ORDER BY label, property";
    this.#indexes = connection.prepare(sql);
    this.#fills = connection.prepare("SELECT value FROM meta WHERE key = ?").pluck();
  }

  fills(): Fills | undefined {
    return fillsOf(this.#fills.get(KEY));
  }

  /** By label and property; those in order behind those by equal values. */
  all(): readonly ReadableEntries[] {
    const indexes = this.#indexes.all() as EntrySet[];
    if (indexes.length === 0) return [];
    const fills = this.fills();
    const readable = (set: EntrySet) => {
      const filledTo = fills === undefined ? "" : (fills.get(set.id) ?? null);
      return filledTo === null ? set : { ...set, filledTo };
    };
    const ordered = indexes.filter(({ id }) => fills?.has(-id)).map(inOrder);
    return [...indexes, ...ordered].map(readable);
  }
}

import { crc32 } from "node:zlib";
import type { ChangedKeys, ChangePosition } from "../../keyed-graph.ts";
import type { Connection, Statement } from "../connection.ts";

/**
 * The local keys that commits have changed. The read cache follows this table, whose rows are
 * numbered without gaps. It is no part of the replicated state.
 */
export interface KeyChanges extends ChangePosition, ChangedKeys {
  /** `LINK_FIELDS` numbers per change: relationship (negative if removed), source, type, target. */
  readonly links: ArrayLike<number>;
  /** The commit changed no node, and too many relationships to list them. */
  readonly resetsEdges?: boolean;
}

export const LINK_FIELDS = 4;

/** A reader that is further behind than this many commits empties its cache. */
const COMMITS_KEPT = 4_096;
/** Older rows are also deleted once the rows hold this many numbers in total. */
const NUMBERS_KEPT = 512 * 1024;
/** A larger commit is recorded as a reset: rebuilding the cache costs less than following it. */
const COMMIT_NUMBERS_MAX = 128 * 1024;
const PRUNE_EVERY = 256;

/** Marks an empty row as `resetsEdges`. Version 0.4.0 reads any empty row as a reset. */
const edgeResetChecksum = (sequence: number): number => crc32("edges", sequence >>> 0);

/** Collects the changes of the writer's open transaction. */
export class KeyChangeWriter {
  readonly #last: Statement;
  readonly #add: Statement;
  readonly #prune: Statement;
  #nodes: number[] = [];
  #edges: number[] = [];
  #links: number[] = [];
  #isReset = false;
  #mayChangeNodes = false;
  #sequence = 0;
  /** The numbers written since `#prunedAt`, the sequence at the last pruning by size. */
  #written = 0;
  #prunedAt = 0;

  constructor(connection: Connection) {
    this.#last = connection.prepare("SELECT max(sequence) FROM key_changes").pluck();
    this.#add = connection.prepare("INSERT INTO key_changes VALUES (?, ?, ?)");
    this.#prune = connection.prepare("DELETE FROM key_changes WHERE sequence < ?");
  }

  reload(): void {
    this.#clear();
    this.#sequence = (this.#last.get() as number | null) ?? 0;
    this.#prunedAt = this.#sequence;
  }

  node(key: number): void {
    this.#mayChangeNodes = true;
    if (this.#hasSpace()) this.#nodes.push(key);
  }

  edge(key: number): void {
    if (this.#hasSpace()) this.#edges.push(key);
  }

  /** @param edge - negated if the relationship no longer joins these nodes */
  link(edge: number, source: number, type: number, target: number): void {
    if (this.#hasSpace()) this.#links.push(edge, source, type, target);
  }

  /** Makes every reader empty its cache. For a change that was not recorded key by key. */
  reset(): void {
    this.#clear();
    this.#isReset = true;
    this.#mayChangeNodes = true;
  }

  /** Call before each commit. */
  save(): void {
    if (this.#size === 0 && !this.#isReset) return;
    const [nodes, edges, links] = [this.#nodes, this.#edges, this.#links];
    const numbers = this.#isReset ? [] : [nodes.length, edges.length].concat(nodes, edges, links);
    const bytes = Buffer.from(Float64Array.from(numbers).buffer);
    this.#sequence += 1;
    const checksum =
      this.#isReset && !this.#mayChangeNodes
        ? edgeResetChecksum(this.#sequence)
        : crc32(bytes, this.#sequence >>> 0);
    this.#add.run(this.#sequence, bytes, checksum);
    this.#clear();
    this.#written += numbers.length;
    if (this.#written > NUMBERS_KEPT / 2) {
      this.#prune.run(this.#prunedAt);
      [this.#prunedAt, this.#written] = [this.#sequence, 0];
    } else if (this.#sequence % PRUNE_EVERY === 0) this.#prune.run(this.#sequence - COMMITS_KEPT);
  }

  get #size(): number {
    return this.#nodes.length + this.#edges.length + this.#links.length;
  }

  #hasSpace(): boolean {
    if (this.#size >= COMMIT_NUMBERS_MAX) {
      const mayChangeNodes = this.#mayChangeNodes;
      this.reset();
      this.#mayChangeNodes = mayChangeNodes;
    }
    return !this.#isReset;
  }

  #clear(): void {
    [this.#nodes, this.#edges, this.#links, this.#isReset] = [[], [], [], false];
    this.#mayChangeNodes = false;
  }
}

export class KeyChangeReader {
  readonly #last: Statement;
  readonly #since: Statement;

  constructor(connection: Connection) {
    this.#last = connection.prepare("SELECT max(sequence) FROM key_changes").pluck();
    this.#since = connection
      .prepare("SELECT sequence, changes, checksum FROM key_changes WHERE sequence > ?")
      .raw();
  }

  /** The sequence number of the snapshot. */
  last(): number {
    return (this.#last.get() as number | null) ?? 0;
  }

  /** @returns undefined if a later commit is missing, corrupt or a reset, or if more than `keysMax` keys have changed */
  since(sequence: number, keysMax: number): readonly KeyChanges[] | undefined {
    const all: KeyChanges[] = [];
    let keys = 0;
    for (const [own, bytes, checksum] of this.#since.iterate(sequence) as Iterable<
      [number, Buffer, number]
    >) {
      const isNext = own === sequence + all.length + 1 && Buffer.isBuffer(bytes);
      if (isNext && bytes.length === 0 && checksum === edgeResetChecksum(own)) {
        all.push({ sequence: own, nodes: [], edges: [], links: [], resetsEdges: true });
        continue;
      }
      if (!isNext || bytes.length === 0 || crc32(bytes, own >>> 0) !== checksum) return undefined;
      const numbers = new Float64Array(new Uint8Array(bytes).buffer);
      const edgesAt = 2 + (numbers[0] as number);
      const linksAt = edgesAt + (numbers[1] as number);
      keys += linksAt - 2;
      if (keys > keysMax) return undefined;
      all.push({
        sequence: own,
        nodes: numbers.subarray(2, edgesAt),
        edges: numbers.subarray(edgesAt, linksAt),
        links: numbers.subarray(linksAt),
      });
    }
    return all;
  }
}

import type { Entry } from "../../../replication/ports/index.ts";
import type { EntityRecord } from "../../index/membership.ts";
import type { Connection } from "../connection.ts";
import type { BackgroundWork } from "../model.ts";
import { fulltextDefinition, type IndexRow } from "./documents.ts";
import { FulltextWriter } from "./index-writer.ts";
import { dropTables } from "./layout.ts";

/** Indexing this much text takes about 100 ms. */
const SHORT_BYTES_MAX = 512 * 1024;

/** Maintains all full-text indexes of a store. Indexes of other kinds are ignored. */
export class FulltextIndexes implements BackgroundWork {
  readonly #connection: Connection;
  readonly #stepSize: number;
  #writers: readonly FulltextWriter[] = [];

  /** @param stepSize - the most entities that one step of a backfill reads */
  constructor(connection: Connection, stepSize: number) {
    this.#connection = connection;
    this.#stepSize = stepSize;
  }

  /** Whether analyzing the entries' text could block a shared thread for too long. */
  isExpensive(entries: readonly Entry[]): boolean {
    const count = this.#writers.length;
    if (count === 0) return false;
    return count * entries.reduce((sum, { payload }) => sum + payload.length, 0) > SHORT_BYTES_MAX;
  }

  get isPending(): boolean {
    return this.#writers.some(({ isComplete }) => !isComplete);
  }

  step(): void {
    this.#writers.find(({ isComplete }) => !isComplete)?.backfill(this.#stepSize);
  }

  /** Discards buffered changes. */
  reload(indexes: readonly IndexRow[]): void {
    this.#writers = indexes.flatMap((index) => this.#writerOf(index) ?? []);
  }

  add(index: IndexRow): void {
    const writer = this.#writerOf(index);
    if (writer === undefined) return;
    this.#writers = [...this.#writers, writer];
    this.#restart(writer);
  }

  drop({ id }: IndexRow): void {
    const others = this.#writers.filter(({ definition }) => definition.id !== id);
    if (others.length < this.#writers.length) dropTables(this.#connection, id);
    this.#writers = others;
  }

  /** Searches stay correct meanwhile, because they read what a backfill has not reached. */
  rebuild(): void {
    for (const writer of this.#writers) this.#restart(writer);
  }

  change(key: number, before: EntityRecord | undefined, after: EntityRecord | undefined): void {
    for (const writer of this.#writers) writer.change(key, before, after);
  }

  save(): void {
    for (const writer of this.#writers) writer.save();
  }

  /** The first step runs at once, so that an index on few entities is never seen incomplete. */
  #restart(writer: FulltextWriter): void {
    writer.reset();
    writer.backfill(this.#stepSize);
  }

  #writerOf(index: IndexRow): FulltextWriter | undefined {
    const definition = fulltextDefinition(index);
    return definition && new FulltextWriter(this.#connection, definition);
  }
}

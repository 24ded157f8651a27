import type { Position } from "../../../pkg/base/index.ts";
import type {
  ApplyResult,
  Digest,
  Entry,
  SnapshotReader,
  StateMachine,
} from "../../../pkg/replication/ports/index.ts";
import { delay, type Timers } from "../../../pkg/runtime/index.ts";
import { createMemoryStorage, type MemoryStorage } from "../../../pkg/storage/index.ts";
import type { SeededRandom } from "../../support/index.ts";

/** Observes every change of the state. */
export interface StorageObserver {
  onApplied(entries: readonly Entry[], results: readonly ApplyResult[], digest: Digest): void;
  onRestored(digest: Digest): void;
}

/**
 * Models a database file as a snapshot plus the entries applied since. The first `durable` entries
 * survive a crash, and a random prefix of the rest does.
 */
export class StateFile {
  #snapshot: readonly Uint8Array[] = [];
  #entries: Entry[] = [];
  #durable = 0;

  async load(storage: MemoryStorage): Promise<void> {
    if (this.#snapshot.length > 0) await storage.restore(streamOf(this.#snapshot));
    if (this.#entries.length > 0) storage.applyBatch(this.#entries);
  }

  append(entries: readonly Entry[]): void {
    this.#entries.push(...entries);
  }

  makeDurable(): void {
    this.#durable = this.#entries.length;
  }

  replace(snapshot: readonly Uint8Array[]): void {
    this.#snapshot = snapshot;
    this.#entries = [];
    this.#durable = 0;
  }

  /** Simulates a crash: drops a random suffix of the entries that are not durable. */
  crash(random: SeededRandom): void {
    this.#entries.length = random.between(this.#durable, this.#entries.length);
    this.#durable = this.#entries.length;
  }
}

interface Deps {
  readonly file: StateFile;
  readonly witness: StorageObserver;
  readonly timers: Timers;
  readonly random: SeededRandom;
}

/**
 * Memory storage backed by a `StateFile` that outlives the process. Like SQLite, it may lose its
 * latest entries in a crash.
 */
export class SurvivingStorage implements StateMachine {
  readonly memory = createMemoryStorage();
  readonly #deps: Deps;
  #durable: Position;
  #ended = false;

  constructor(deps: Deps) {
    this.#deps = deps;
    this.#durable = this.memory.getWALPosition();
  }

  static async open(deps: Deps): Promise<SurvivingStorage> {
    const storage = new SurvivingStorage(deps);
    await storage.load();
    return storage;
  }

  /** Reads the file. Call once, before any other method. */
  async load(): Promise<void> {
    await this.#deps.file.load(this.memory);
    this.#durable = this.memory.getWALPosition();
  }

  get content() {
    return this.memory.content;
  }

  /** Marks the process as dead, so that its remaining callbacks no longer change the file. */
  end(): void {
    this.#ended = true;
  }

  applyBatch(entries: readonly Entry[]): readonly ApplyResult[] {
    const results = this.memory.applyBatch(entries);
    if (this.#ended) return results;
    this.#deps.file.append(entries);
    this.#deps.witness.onApplied(entries, results, this.memory.digest());
    return results;
  }

  getWALPosition(): Position {
    return this.memory.getWALPosition();
  }

  /** Randomly simulates a checkpoint since the last call. */
  durablePosition(): Position {
    return this.#deps.random.chance(2, 3) ? this.flush() : this.#durable;
  }

  flush(): Position {
    if (!this.#ended) this.#deps.file.makeDurable();
    this.#durable = this.memory.getWALPosition();
    return this.#durable;
  }

  digest(): Digest {
    return this.memory.digest();
  }

  snapshot(): Promise<SnapshotReader> {
    return this.memory.snapshot();
  }

  async restore(chunks: AsyncIterable<Uint8Array>): Promise<Position> {
    const { file, witness, timers, random } = this.#deps;
    const snapshot: Uint8Array[] = [];
    for await (const chunk of chunks) snapshot.push(chunk);
    await delay(timers, random.below(20));
    const position = await this.memory.restore(streamOf(snapshot));
    if (this.#ended) return position;
    file.replace(snapshot);
    this.#durable = position;
    witness.onRestored(this.memory.digest());
    await delay(timers, random.below(20));
    return position;
  }

  close(): Promise<void> {
    return this.memory.close();
  }
}

export async function* streamOf(snapshot: readonly Uint8Array[]): AsyncIterable<Uint8Array> {
  yield* snapshot;
}

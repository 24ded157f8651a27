import { MEMORY_LIMITS } from "../../admin/memory/limits.ts";
import type { ClientHold, OutputMemory } from "../../admin/memory/output-memory.ts";
import type { LogIndex, Position } from "../../base/index.ts";
import type { Change } from "../../storage/index.ts";

export interface ChangeEncoding {
  /** Encodings of the same name produce the same text. */
  readonly name: string;
  encode(change: Change): string;
}

/** Valid until the stream's next batch is requested. */
export interface EncodedBatch {
  readonly changes: Buffer[];
  /** Undefined for a small batch, and without a memory budget. */
  readonly hold: ClientHold | undefined;
}

/** The result of one read of a change stream. */
export interface BatchRead<Batch> {
  readonly batch: Batch;
  /** Of the last change. Undefined if there are no further changes up to `applied`. */
  readonly last: Position | undefined;
  /** The log position that had been applied before the read. */
  readonly applied: Position;
  /** Call once. */
  release?(): void;
}

/** Without the effects, which would be retained and copied to the thread that reads the next batch. */
export function lastPosition(changes: readonly Change[]): Position | undefined {
  const last = changes.at(-1);
  return last && { index: last.index, term: last.term };
}

interface SharedBatchesDeps {
  read(after: LogIndex | Position, charsMax?: number): Promise<readonly Change[]>;
  readonly memory: OutputMemory | undefined;
  readonly closing: AbortSignal;
}

interface Shared {
  readonly read: Promise<BatchRead<EncodedBatch>>;
  users: number;
}

/**
 * Reads and encodes a batch once for all streams at its position. Live streams all need the same
 * change at the same time, so that a large one would otherwise cost each its own copy.
 */
export class SharedBatches {
  readonly #deps: SharedBatchesDeps;
  readonly #shared = new Map<string, Shared>();

  constructor(deps: SharedBatchesDeps) {
    this.#deps = deps;
  }

  /** @throws ReplicationError `COMPACTED`, `OVERLOADED` */
  async read(
    after: LogIndex | Position,
    applied: Position,
    encoding: ChangeEncoding,
  ): Promise<BatchRead<EncodedBatch>> {
    // A restore or a failover that undoes changes begins a new term.
    const from = typeof after === "number" ? after : `${after.index}/${after.term}`;
    const key = `${encoding.name} ${applied.term} ${from}`;
    const shared = this.#shared.get(key) ?? {
      read: this.#encode(after, applied, encoding),
      users: 0,
    };
    this.#shared.set(key, shared);
    shared.users += 1;
    const forget = (): void => {
      if (this.#shared.get(key) === shared) this.#shared.delete(key);
    };
    const read = await shared.read.catch((error: unknown) => {
      forget();
      throw error;
    });
    if (read.last === undefined) {
      forget();
      // A read that began earlier may lack a write that this stream's client has seen.
      return read.applied.index < applied.index ? this.read(after, applied, encoding) : read;
    }
    const release = (): void => {
      shared.users -= 1;
      if (shared.users > 0) return;
      forget();
      // The consumer of an idle stream still refers to its last batch.
      read.batch.changes.length = 0;
      read.batch.hold?.release();
    };
    return { release, ...read };
  }

  async #encode(
    after: LogIndex | Position,
    applied: Position,
    encoding: ChangeEncoding,
  ): Promise<BatchRead<EncodedBatch>> {
    const { read, memory, closing } = this.#deps;
    const found = await (memory?.read((charsMax) => read(after, charsMax), closing) ?? read(after));
    const changes = found.map((change) => Buffer.from(encoding.encode(change)));
    const bytes = changes.reduce((sum, { length }) => sum + length, 0);
    const hold = bytes > MEMORY_LIMITS.smallBytes ? memory?.hold(bytes) : undefined;
    return { batch: { changes, hold }, last: lastPosition(found), applied };
  }
}

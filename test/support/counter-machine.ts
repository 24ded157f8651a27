import { crc32 } from "node:zlib";
import { NO_POSITION } from "../../pkg/base/index.ts";
import { ReplicationError } from "../../pkg/replication/errors.ts";
import {
  type ApplyResult,
  type Entry,
  type SnapshotReader,
  type StateMachine,
  StateMachineError,
} from "../../pkg/replication/ports/index.ts";
import { type DecodedEntry, decodeEntry } from "../../pkg/state-machine/decode-entry.ts";

const INCREMENT = 128;

export const increment = (key: string) => ({ type: INCREMENT, data: Buffer.from(key) });

/**
 * An in-memory counter store with only the required members of `StateMachine`. Tests plant bugs by
 * replacing its members.
 */
export class CounterMachine implements StateMachine {
  state = {
    position: NO_POSITION,
    counters: {} as Record<string, number>,
    results: {} as Record<string, ApplyResult>,
  };
  step = 1;
  #closed = false;

  applyBatch(entries: readonly Entry[], _reportProgress?: () => void) {
    if (this.#closed) throw new ReplicationError("CLOSED", "the machine is closed");
    const results = entries.flatMap((entry) => {
      const command = decodeEntry(entry);
      const result = command === undefined ? [] : [this.#applyOnce(entry, command)];
      this.state.position = { index: entry.index, term: entry.term };
      return result;
    });
    return results as ReturnType<StateMachine["applyBatch"]>;
  }

  #applyOnce({ index }: Entry, { type, data, requestId }: DecodedEntry): ApplyResult {
    const { counters, results } = this.state;
    const first = results[requestId];
    if (first !== undefined) return { ...first, index, replayed: true };
    const key = data.toString();
    const isValid = type === INCREMENT && key !== "";
    if (isValid) counters[key] = (counters[key] ?? 0) + this.step;
    const result: ApplyResult = isValid
      ? { index, replayed: false, ok: true, value: this.resultOf(key) }
      : { index, replayed: false, ok: false, code: "INVALID", message: "a key is required" };
    if (requestId !== "") results[requestId] = result;
    return result;
  }

  resultOf(key: string): number {
    return this.state.counters[key] as number;
  }

  getWALPosition() {
    return this.state.position;
  }

  durablePosition() {
    return NO_POSITION;
  }

  flush() {
    return this.durablePosition();
  }

  digest() {
    const shards = new Array<number>(1024).fill(0);
    for (const [key, count] of Object.entries(this.state.counters)) {
      (shards[crc32(key) % 1024] as number) += crc32(`${key}=${count}`);
    }
    return { position: this.state.position, shards };
  }

  async snapshot(): Promise<SnapshotReader> {
    const bytes = Buffer.from(JSON.stringify(this.state));
    return {
      position: this.state.position,
      sizeBytes: bytes.length,
      chunks: async function* () {
        yield bytes;
      },
      close: async () => {},
    };
  }

  async restore(chunks: AsyncIterable<Uint8Array>) {
    const parts: Uint8Array[] = [];
    for await (const chunk of chunks) parts.push(chunk);
    try {
      this.state = JSON.parse(Buffer.concat(parts).toString());
    } catch {
      throw new StateMachineError("SNAPSHOT_INVALID", "the snapshot is not JSON");
    }
    return this.state.position;
  }

  close(): void | Promise<void> {
    this.#closed = true;
  }
}

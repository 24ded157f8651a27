import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import path from "node:path";
import { buffer } from "node:stream/consumers";
import { crc32 } from "node:zlib";
import {
  type ApplyResult,
  type DecodedEntry,
  type Digest,
  decodeEntry,
  type Entry,
  type Position,
  type SnapshotReader,
  type StateMachine,
} from "../../../pkg/api/index.ts";
import type { Content } from "./driver.ts";

const SHARDS = 1_024;

interface State {
  position: Position;
  readonly items: Content;
  readonly requests: Record<string, { readonly command: string; readonly result: ApplyResult }>;
}

/** The format of the file, and of a snapshot. */
export interface Codec {
  encode(state: State): Buffer;
  decode(bytes: Buffer): State;
}

/** A `StateMachine` as its guide describes it, which keeps its whole state in one file. */
export class FileMachine implements StateMachine {
  state: State = { position: { index: 0, term: 0 }, items: {}, requests: {} };
  readonly #file: string;
  readonly #codec: Codec;
  #durable: Position;

  constructor(file: string, codec: Codec) {
    this.#file = file;
    this.#codec = codec;
    if (existsSync(file)) this.state = codec.decode(readFileSync(file));
    this.#durable = this.state.position;
  }

  applyBatch(entries: readonly Entry[]): readonly ApplyResult[] {
    return entries.flatMap((entry) => {
      this.state.position = { index: entry.index, term: entry.term };
      const decoded = decodeEntry(entry);
      return decoded === undefined ? [] : this.#applyOnce(decoded);
    });
  }

  #applyOnce({ data, requestId }: DecodedEntry): ApplyResult {
    const { requests, position } = this.state;
    const { index } = position;
    const command = data.toString();
    const first = requests[requestId];
    if (first?.command === command || first?.result.ok === false)
      return { ...first.result, index, replayed: true };
    if (first !== undefined)
      return { index, replayed: false, ok: false, code: "KEY_REUSED", message: "use a new id" };
    const result = this.#apply(command);
    if (requestId !== "") requests[requestId] = { command, result };
    return result;
  }

  #apply(command: string): ApplyResult {
    const { items, position } = this.state;
    const { index } = position;
    const { op, key, value } = JSON.parse(command);
    if (op === "insert" && key in items)
      return { index, replayed: false, ok: false, code: "CONFLICT", message: "the key exists" };
    if (op === "remove") delete items[key];
    else items[key] = value;
    return { index, replayed: false, ok: true, value: index };
  }

  getWALPosition(): Position {
    return this.state.position;
  }

  durablePosition(): Position {
    return this.#durable;
  }

  flush(): Position {
    if (this.#durable === this.state.position) return this.#durable;
    mkdirSync(path.dirname(this.#file), { recursive: true });
    writeFileSync(`${this.#file}.new`, this.#codec.encode(this.state), { flush: true });
    renameSync(`${this.#file}.new`, this.#file);
    this.#durable = this.state.position;
    return this.#durable;
  }

  digest(): Digest {
    const shards = new Array<number>(SHARDS).fill(0);
    for (const [key, value] of Object.entries(this.state.items))
      (shards[crc32(key) % SHARDS] as number) += crc32(`${key}=${value}`);
    return { position: this.state.position, shards };
  }

  async snapshot(): Promise<SnapshotReader> {
    const bytes = this.#codec.encode(this.state);
    return {
      position: this.state.position,
      sizeBytes: bytes.length,
      async *chunks() {
        yield bytes;
      },
      close: async () => {},
    };
  }

  async restore(chunks: AsyncIterable<Uint8Array>): Promise<Position> {
    this.state = this.#codec.decode(await buffer(chunks));
    return this.flush();
  }

  close(): void {
    this.flush();
  }
}

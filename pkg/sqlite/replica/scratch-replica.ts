import { writeFile } from "node:fs/promises";
import type { Awaitable, Position } from "../../base/index.ts";
import type { ApplyResult, Digest, Entry } from "../../replication/ports/index.ts";
import { silentLogger } from "../../runtime/index.ts";
import { temporaryFile } from "../file/files.ts";
import { Scanner } from "../scan/scanner.ts";
import { Writer } from "../writer/writer.ts";

/** A replica without a node or threads, for a command that replays a log and then deletes the file. */
export class ScratchReplica {
  readonly #file: string;
  readonly #writer: Writer;

  /** @param onCall - receives the name of a transaction function, whose entry then fails */
  constructor(file: string, onCall: (name: string) => void) {
    this.#file = file;
    this.#writer = new Writer({
      file,
      newestVersion: Number.MAX_SAFE_INTEGER,
      callbacks: {
        logger: silentLogger,
        callFunction({ name }) {
          onCall(name);
          return { code: "STORAGE_FAILED", message: `${name} is not defined` };
        },
        withoutReaders: (replace) => replace(),
        onModified() {},
      },
    });
  }

  async restore(chunks: AsyncIterable<Uint8Array>, expected: Position): Promise<void> {
    const received = temporaryFile(this.#file);
    await writeFile(received, chunks, { mode: 0o600 });
    this.#writer.restore(received, expected);
  }

  async applyBatch(entries: readonly Entry[]): Promise<readonly ApplyResult[]> {
    return this.#writer.applyBatch(entries, () => {});
  }

  digest(): Promise<Digest> {
    return this.#scan(async (scanner, position) => {
      return { position, shards: (await scanner.checksums(undefined)).sums };
    });
  }

  findCorruption(): Promise<string | undefined> {
    return this.#scan((scanner) => scanner.findCorruption());
  }

  close(): void {
    this.#writer.close();
  }

  async #scan<T>(use: (scanner: Scanner, position: Position) => Awaitable<T>): Promise<T> {
    const scanner = new Scanner();
    try {
      return await use(scanner, scanner.pin(this.#file));
    } finally {
      scanner.release();
    }
  }
}

import { setImmediate as nextTurn } from "node:timers/promises";
import type { Position } from "../../base/index.ts";
import type { ContentSums } from "../../replication/ports/index.ts";
import { type Connection, connect } from "../file/connection.ts";
import { toStorageError } from "../file/files.ts";
import { readMetadata } from "../file/metadata.ts";
import { checksums, type Slice } from "./checksums.ts";
import { checkIntegrity } from "./integrity.ts";

const CACHE_KIB = 2_000;

/** Long reads of the database at one log position, while the writer continues. */
export class Scanner {
  #connection: Connection | undefined;
  #scan: Generator<void, unknown> | undefined;
  #queue: Promise<unknown> = Promise.resolve();

  pin(file: string): Position {
    this.release();
    try {
      this.#connection = connect(file, "read");
      this.#connection.exec(`PRAGMA cache_size = -${CACHE_KIB}; BEGIN`);
      return readMetadata(this.#connection).position;
    } catch (error) {
      throw toStorageError(error, file);
    }
  }

  release(): void {
    this.#scan?.return(undefined);
    this.#connection?.close();
    this.#connection = undefined;
  }

  checksums(slices: readonly Slice[] | undefined): Promise<ContentSums> {
    return this.#run((connection) => checksums(connection, slices));
  }

  findCorruption(): Promise<string | undefined> {
    return this.#run(checkIntegrity);
  }

  #run<T>(start: (connection: Connection) => Generator<void, T>): Promise<T> {
    const connection = this.pinned();
    const result = this.#queue.then(async () => {
      const scan = start(connection);
      this.#scan = scan;
      while (connection.open) {
        const step = scan.next();
        if (step.done) return step.value;
        await nextTurn();
      }
      throw new Error("the content was released during the scan");
    });
    this.#queue = result.catch(() => {});
    return result;
  }

  pinned(): Connection {
    if (this.#connection === undefined) throw new Error("no content is pinned");
    return this.#connection;
  }
}

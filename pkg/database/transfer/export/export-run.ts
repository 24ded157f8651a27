import type { Database } from "../database.ts";
import type { TransferDeps } from "../import/import-run.ts";
import type { ExportOptions, ExportResult } from "../options.ts";
import { writeOutput } from "./output-file.ts";

export interface ExportDeps extends TransferDeps {
  /** Receives the file `-`. */
  readonly writeStandardOutput?: ((bytes: Uint8Array) => Promise<void>) | undefined;
}

const CHUNK_CHARS = 64 * 1024;
const CHUNK_PARTS = 2_000;

/** The state that the stages of one export share: counts, warnings and progress. */
export class ExportRun {
  readonly options: ExportOptions;
  readonly database: Database;
  nodes = 0;
  relationships = 0;
  rows = 0;
  position: ExportResult["position"];
  /** The number of entities that the export will have, if it is known. */
  total: number | undefined;
  readonly #deps: ExportDeps;
  readonly #warnings = new Set<string>();
  readonly #startMs: number;

  constructor(deps: ExportDeps, options: ExportOptions) {
    this.options = options;
    this.#deps = deps;
    this.database = deps.database;
    this.#startMs = deps.clock.monotonicMs();
  }

  readonly warn = (message: string): void => void this.#warnings.add(message);

  reportProgress(): void {
    const entities = this.nodes + this.relationships;
    this.options.signal?.throwIfAborted();
    this.options.onProgress?.({
      phase: "exporting",
      records: entities + this.rows,
      fraction: this.total && entities < this.total ? entities / this.total : undefined,
      elapsedMs: this.#deps.clock.monotonicMs() - this.#startMs,
    });
  }

  /** @param writeNext - writes another file, without which this one is not kept */
  async write(
    path: string,
    parts: Iterable<string> | AsyncIterable<string>,
    writeNext?: () => Promise<void>,
  ): Promise<void> {
    const chunks = Symbol.asyncIterator in parts ? parts : this.#inChunks(parts);
    const { writeStandardOutput } = this.#deps;
    if (path !== "-" || writeStandardOutput === undefined)
      return writeOutput(path, chunks, writeNext);
    for await (const chunk of chunks) await writeStandardOutput(Buffer.from(chunk));
    await writeNext?.();
  }

  /** Joins the parts, and yields to the event loop between chunks. */
  async *#inChunks(parts: Iterable<string>): AsyncGenerator<string> {
    let [chunk, count] = ["", 0];
    for (const part of parts) {
      chunk += part;
      count += 1;
      if (chunk.length < CHUNK_CHARS && count < CHUNK_PARTS) continue;
      if (chunk !== "") yield chunk;
      [chunk, count] = ["", 0];
      await new Promise<void>((resolve) => this.#deps.timers.soon(resolve));
      this.options.signal?.throwIfAborted();
    }
    yield chunk;
  }

  get result(): ExportResult {
    const { nodes, relationships, rows, position } = this;
    return { nodes, relationships, rows, position, warnings: [...this.#warnings] };
  }
}

import { closeSync, fstatSync, openSync, readSync, type Stats, statSync } from "node:fs";
import { TextDecoder } from "node:util";
import {
  CsvError,
  countLineEndings,
  decodeFileText,
  decompress,
  EncodingError,
} from "../csv/index.ts";
import { inputError, usageError } from "./errors.ts";
import { TRANSFER_LIMITS } from "./limits.ts";

const CHUNK_BYTES = 64 * 1024;
const UTF_8_MARK = "\xef\xbb\xbf";
const REMEDY =
  "save it as UTF-8, or name its encoding, as in --encoding windows-1252 or --encoding utf-16le";

export interface InputOptions {
  readonly encoding?: string | undefined;
  /** Finds the encoding that the start of a file declares. */
  readonly declared?: ((start: string) => string | undefined) | undefined;
  readonly onBytes?: ((count: number) => void) | undefined;
}

/** A text file, possibly gzipped, that is read once for each pass of an import. */
export class InputFile {
  readonly path: string;
  readonly size: number;
  readonly #options: InputOptions;
  readonly #stats: Stats;

  constructor(path: string, options: InputOptions = {}) {
    this.path = path;
    this.#options = options;
    this.#stats = statSync(path);
    this.size = this.#stats.size;
    if (this.#stats.isFile()) return;
    throw usageError(`${path} is not a regular file`, "name a file, or - for standard input");
  }

  /** @throws EncodingError, which `locate` converts */
  *text(): Generator<string> {
    yield* decodeFileText(decompress(this.#bytes()), { encoding: this.encoding, remedy: REMEDY });
  }

  /** Like `text`, with errors that name the file and the line. */
  *checkedText(): Generator<string> {
    let line = 1;
    try {
      for (const chunk of this.text()) {
        yield chunk;
        line += countLineEndings(chunk, 0, chunk.length);
      }
    } catch (error) {
      throw this.locate(error, line);
    }
  }

  /** Splits at line feeds. A carriage return before one is kept, since it may be data. */
  *lines(): Generator<string> {
    let pending = "";
    let separator: string | undefined;
    let count = 0;
    for (const chunk of this.checkedText()) {
      if (!chunk.includes("\n") && /\r./s.test(chunk)) separator ??= "\r";
      else if (chunk.includes("\n")) separator ??= "\n";
      const parts = chunk.split(separator ?? "\n");
      parts[0] = pending + parts[0];
      pending = parts.pop() as string;
      count += parts.length;
      yield* parts;
      if (pending.length > TRANSFER_LIMITS.recordCharsMax) {
        const message = `line ${count + 1} has more than ${TRANSFER_LIMITS.recordCharsMax} characters`;
        throw inputError(this.path, message, "write one record per line");
      }
    }
    if (pending !== "") yield pending;
  }

  /** Adds the file's name to an error of a decoder. */
  locate(error: unknown, line = 1): unknown {
    const hint =
      error instanceof CsvError && /quote|too_long/.test(error.code)
        ? "correct the file, or pass --quote none if quotes are ordinary characters in it"
        : "correct the file or the option, then run the import again";
    if (error instanceof CsvError) return inputError(this.path, error.message, hint);
    if (!(error instanceof EncodingError)) return error;
    return inputError(this.path, `line ${line + error.lineOffset} ${error.message}`, hint);
  }

  get encoding(): string {
    const [first = new Uint8Array()] = decompress(this.#bytes(false));
    const start = Buffer.from(first.subarray(0, 4096)).toString("latin1");
    // `--encoding` applies to all files of an import, and would garble one that is marked as UTF-8.
    if (start.startsWith(UTF_8_MARK)) return "utf-8";
    const encoding = this.#options.encoding ?? this.#options.declared?.(start);
    try {
      return new TextDecoder(encoding).encoding;
    } catch {
      throw usageError(`${this.path}: the encoding ${encoding} is unknown`, REMEDY);
    }
  }

  *#bytes(isCounted = true): Generator<Uint8Array> {
    const file = openSync(this.path, "r");
    try {
      for (;;) {
        const chunk = Buffer.allocUnsafeSlow(CHUNK_BYTES);
        const count = readSync(file, chunk);
        const { size, mtimeMs } = fstatSync(file);
        if (size !== this.size || mtimeMs !== this.#stats.mtimeMs)
          throw inputError(this.path, "it changed during the import", "run the import again");
        if (count === 0) return;
        if (isCounted) this.#options.onBytes?.(count);
        yield chunk.subarray(0, count);
      }
    } finally {
      closeSync(file);
    }
  }
}

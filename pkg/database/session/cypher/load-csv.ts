import {
  closeSync,
  constants,
  fstatSync,
  openSync,
  readSync,
  realpathSync,
  statSync,
} from "node:fs";
import { isAbsolute, join, relative, resolve, sep } from "node:path";
import { redactPasswords } from "../../../base/redact-passwords.ts";
import type { Value } from "../../../storage/values/index.ts";
import { CsvError, csvRows, decodeFileText, decodeRecords, decompress } from "../../csv/index.ts";
import { type CsvReads, CypherError, type QueryContext } from "../../cypher/index.ts";
import { QUERY_LIMITS } from "../limits.ts";

const CHUNK_BYTES = 256 * 1024;

const IGNORE_EXTRA = "?extraColumns=ignore";

/**
 * The file reader of LOAD CSV, confined to the import directory.
 * @param folder - null if no import directory is configured
 * @param reads - receives what the statement's warnings need
 */
export function csvReader(
  folder: string | null,
  reads: CsvReads,
): NonNullable<QueryContext["readCsv"]> {
  return function* (url, { headers, separator, onRecord }): Generator<Value> {
    if (folder === null) {
      const hint =
        "name a folder in NORNICDB_IMPORT_DIR, or pass the rows as a parameter and UNWIND them";
      throw refused(`LOAD CSV is off: ${hint}`);
    }
    const ignoresExtra = url.endsWith(IGNORE_EXTRA);
    const name = fileNameOf(ignoresExtra ? url.slice(0, -IGNORE_EXTRA.length) : url);
    const file = openInside(folder, name);
    try {
      const records = decodeRecords(decodeFileText(decompress(chunksOf(file))), {
        kind: "file-csv",
        delimiter: separator,
        recordCharsMax: QUERY_LIMITS.csvRecordCharsMax,
      });
      const path = resolve(join(folder, name));
      const reported = withCallback(records, ({ line }) => onRecord?.(path, line));
      yield* csvRows(reported, headers, {
        onHeader: (names) => reads.addColumns(names),
        onDropped: ignoresExtra ? (line) => reads.addDropped(name, line) : undefined,
      });
    } catch (error) {
      throw error instanceof CsvError ? refused(`${name}: ${error.message}`) : error;
    } finally {
      closeSync(file);
    }
  };
}

function* withCallback<T>(items: Iterable<T>, callback: (item: T) => void): Generator<T> {
  for (const item of items) {
    callback(item);
    yield item;
  }
}

/** Resolves `file:///people.csv` to `people.csv`, relative to the import directory. */
function fileNameOf(text: string): string {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (url?.protocol !== "file:" || url.host !== "") {
    throw refused(
      `LOAD CSV reads files of the import folder alone, as 'file:///people.csv', not ${redactPasswords(JSON.stringify(text))}`,
    );
  }
  if (url.search !== "" || url.hash !== "") {
    throw refused(`In ${JSON.stringify(text)}, write ? as %3F and # as %23`);
  }
  try {
    return decodeURIComponent(url.pathname.slice(1));
  } catch {
    throw refused(`In ${JSON.stringify(text)}, write % as %25`);
  }
}

/** Follows symbolic links only within the directory, even if a link is replaced during the call. */
function openInside(folder: string, name: string): number {
  const absent = `LOAD CSV cannot read ${JSON.stringify(name)}: there is no such file in the import folder`;
  const path = join(folder, name);
  if (!isInside(folder, path)) throw refused(absent);
  let file: number | undefined;
  try {
    const real = realpathSync(path);
    if (!isInside(realpathSync(folder), real)) throw refused(absent);
    // Without O_NONBLOCK, opening a FIFO would block.
    file = openSync(real, constants.O_RDONLY | (constants.O_NONBLOCK ?? 0));
    const opened = fstatSync(file, { bigint: true });
    const there = statSync(real, { bigint: true });
    const isSame = opened.ino === there.ino && opened.dev === there.dev;
    if (isSame && realpathSync(real) === real && opened.isFile()) return file;
    throw refused(absent);
  } catch (error) {
    if (file !== undefined) closeSync(file);
    const { code } = error as NodeJS.ErrnoException;
    if (error instanceof CypherError || code === undefined) throw error;
    throw refused(
      code === "ENOENT" ? absent : `LOAD CSV cannot read ${JSON.stringify(name)}: ${code}`,
    );
  }
}

function isInside(folder: string, path: string): boolean {
  const inner = relative(folder, path);
  return inner !== "" && !isAbsolute(inner) && inner.split(sep)[0] !== "..";
}

function* chunksOf(file: number): Generator<Uint8Array> {
  for (;;) {
    const chunk = new Uint8Array(CHUNK_BYTES);
    const size = readSync(file, chunk);
    if (size === 0) return;
    yield chunk.subarray(0, size);
  }
}

function refused(message: string): CypherError {
  return new CypherError("ArgumentError", "ExternalResourceFailed", message, { phase: "runtime" });
}

import {
  closeSync,
  constants,
  fstatSync,
  openSync,
  readSync,
  realpathSync,
  statSync,
} from "node:fs";
import { isAbsolute, join, relative, sep } from "node:path";
import { CsvError, csvRecords } from "../csv/decoder.js";
import { decodedText } from "../csv/file-encoding.js";
import { csvRows } from "../csv/rows.js";
import { CypherError, type QueryContext } from "../cypher/index.js";
import type { Value } from "../values/index.js";

const CHUNK_BYTES = 256 * 1024;

/**
 * Reads for LOAD CSV what lies in one folder, and nothing else.
 * @param folder - null: the operator has named none
 */
export function csvReader(folder: string | null): NonNullable<QueryContext["readCsv"]> {
  return function* (url, { headers, separator }): Generator<Value> {
    if (folder === null) {
      const hint =
        "name a folder in NORNICDB_IMPORT_DIR, or pass the rows as a parameter and UNWIND them";
      throw refused(`LOAD CSV is off: ${hint}`);
    }
    const name = nameIn(url);
    const file = openInside(folder, name);
    try {
      yield* csvRows(csvRecords(decodedText(chunksOf(file)), separator), headers);
    } catch (error) {
      throw error instanceof CsvError ? refused(`${name}: ${error.message}`) : error;
    } finally {
      closeSync(file);
    }
  };
}

/** `file:///people.csv` is people.csv in the folder. */
function nameIn(text: string): string {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (url?.protocol !== "file:" || url.host !== "") {
    throw refused(
      `LOAD CSV reads files of the import folder alone, as 'file:///people.csv', not ${JSON.stringify(text)}`,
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

/** A link may lead to another file of the folder, not out of it, also if it is changed meanwhile. */
function openInside(folder: string, name: string): number {
  const absent = `LOAD CSV cannot read ${JSON.stringify(name)}: there is no such file in the import folder`;
  const path = join(folder, name);
  if (!isInside(folder, path)) throw refused(absent);
  let file: number | undefined;
  try {
    const real = realpathSync(path);
    if (!isInside(realpathSync(folder), real)) throw refused(absent);
    // Without NONBLOCK a pipe would be waited for.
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
  const way = relative(folder, path);
  return way !== "" && !isAbsolute(way) && way.split(sep)[0] !== "..";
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

/**
 * Under `--run`, each member works in a copy of the application's directory, as on a machine of its
 * own. A trial then shows which files a failover loses.
 */

import {
  constants,
  cpSync,
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  type Stats,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import path from "node:path";

const ENTRIES_MAX = 20_000;
const BYTES_MAX = 1024 ** 3;
const COPIED_AT = ".nornic-copied";

export interface Application {
  readonly directory: string;
  /** The launcher's data. */
  readonly dataDir: string;
  readonly command: readonly string[];
  readonly env: NodeJS.ProcessEnv;
}

const leavesDirectory = (given: string): boolean =>
  path.isAbsolute(given) || path.normalize(given).split(path.sep)[0] === "..";

/** @returns why the members must share the application's directory */
export function obstacleToCopies(application: Application): string | undefined {
  const { command, env, directory } = application;
  // Such a script would find its database and its files beside the original.
  const script = command.slice(1).find((one) => leavesDirectory(one) && existsSync(one));
  const outside = [script, env.NORNICDB_SQLITE_FILE].find((one) => one && leavesDirectory(one));
  if (outside) return `${outside} is not a relative path below ${directory}`;
  let [count, bytes] = [0, 0];
  for (const { stats } of entriesOf(application)) {
    count += 1;
    bytes += stats.size;
    if (count > ENTRIES_MAX || bytes > BYTES_MAX) return `${directory} is too large to copy`;
  }
  return undefined;
}

/** Copies what has changed since the last start, so that a restart runs the current code. */
export function updateCopy(application: Application, copy: string): void {
  const { directory, env } = application;
  const marker = path.join(copy, COPIED_AT);
  const sinceMs = existsSync(marker) ? Number(readFileSync(marker, "utf8")) : undefined;
  const data = [env.NORNICDB_SQLITE_FILE, ...(env.NORNICDB_FILES?.split(",") ?? [])].flatMap(
    (one) => (one?.trim() ? path.resolve(directory, one.trim()) : []),
  );
  const isData = (file: string): boolean =>
    data.some((one) => file.startsWith(one) && /^($|[/-])/.test(file.slice(one.length)));
  const startMs = Date.now();
  mkdirSync(copy, { recursive: true });
  for (const { file, stats } of entriesOf(application)) {
    const target = path.join(copy, path.relative(directory, file));
    if (sinceMs !== undefined && (stats.ctimeMs < sinceMs || isData(file))) continue;
    if (path.basename(file) === "node_modules") {
      if (!existsSync(target)) symlinkSync(file, target, "junction");
    } else if (stats.isDirectory()) mkdirSync(target, { recursive: true });
    else cpSync(file, target, { preserveTimestamps: true, mode: constants.COPYFILE_FICLONE });
  }
  writeFileSync(marker, String(startMs));
}

function* entriesOf(
  application: Application,
  parent = application.directory,
): Iterable<{ readonly file: string; readonly stats: Stats }> {
  for (const name of readdirSync(parent)) {
    const file = path.join(parent, name);
    const stats = lstatSync(file);
    const isCopyable = stats.isFile() || stats.isDirectory() || stats.isSymbolicLink();
    if (!isCopyable || file === application.dataDir || /^\.git$|^\.nornic-|\.nornic$/.test(name))
      continue;
    yield { file, stats };
    if (stats.isDirectory() && name !== "node_modules") yield* entriesOf(application, file);
  }
}

/** The log would replace a listed script of a new release by that of the previous one. */

import { createRequire } from "node:module";
import path from "node:path";
import { sh } from "../../base/shell.js";
import type { FileSettings, ListedPaths } from "../../files/listed-paths.js";
import { canonicalPath } from "../../runtime/node/canonical-path.js";

/** The options of Node.js whose value may be the next argument. */
const TAKES_VALUE = /^(-r|-C|--(require|import|(experimental-)?loader|env-file|conditions|title))$/;

/** @returns undefined unless the command itself shows its script */
export function scriptOf([program = "", ...args]: readonly string[]): string | undefined {
  if (!/^node(js)?$/.test(path.basename(program)))
    return program.includes("/") ? program : undefined;
  const isScript = (one: string, at: number): boolean =>
    !one.startsWith("-") && !TAKES_VALUE.test(args[at - 1] ?? "");
  const at = args.findIndex(isScript);
  return /^(-e|-p|--(eval|print|run))$/.test(args[at - 1] ?? "") ? undefined : args[at];
}

/** @returns why this script must not start */
export function refusalOfScript(
  script: string,
  paths: Pick<ListedPaths, "isListed" | "isLeftOut">,
  { directory, local }: Pick<FileSettings, "directory" | "local">,
): string | undefined {
  const file = canonicalPath(resolveScript(path.resolve(directory, script)));
  if (!paths.isListed(file) || paths.isLeftOut(file)) return undefined;
  const setting = sh`NORNICDB_LOCAL_FILES=${[...local, path.relative(directory, file)].join()}`;
  return `NORNICDB_FILES includes the command's script ${file}, so the log would replace each new release by the previous one: list only the application's data, or set ${setting} and add the rest of its code there`;
}

/** Node.js also accepts a directory, and a name without its extension. */
function resolveScript(file: string): string {
  try {
    return createRequire(file).resolve(file);
  } catch {
    return file;
  }
}

/** The log would replace a listed script of a new release by that of the previous one. */

import { createRequire } from "node:module";
import path from "node:path";
import { sh } from "../../base/shell.ts";
import type { FileSettings, PathRules } from "../../files/path-rules.ts";
import { attempt } from "../../files/unlisted/record.ts";

/** The options of Node.js whose value may be the next argument. */
const TAKES_VALUE = /^(-r|-C|--(require|import|(experimental-)?loader|env-file|conditions|title))$/;

/** The scripts that a command shows, itself or in its script of `package.json`. The preload sees others. */
export function scriptsOf(command: readonly string[], directory: string): string[] {
  const [program = "", ...args] = command;
  const name = path.basename(program);
  if (/^(ba|da)?sh$/.test(name) && args[0] === "-c") return scriptsOfLine(args[1], directory);
  if (/^(npm|yarn|pnpm)$/.test(name)) {
    const wanted = args.find((one) => !/^(-|run(-script)?$)/.test(one)) ?? "";
    const line = attempt(
      () => createRequire(directory + path.sep)("./package.json").scripts[wanted],
    );
    // A script that calls another one could form a cycle.
    return scriptsOfLine(line?.replace(/\b(npm|yarn|pnpm) /g, "true "), directory);
  }
  if (!/^node(js)?$/.test(name)) return program.includes("/") ? [program] : [];
  const at = args.findIndex(
    (one, i) => !one.startsWith("-") && !TAKES_VALUE.test(args[i - 1] ?? ""),
  );
  return at < 0 || /^(-e|-p|--(eval|print|run))$/.test(args[at - 1] ?? "")
    ? []
    : args.slice(at, at + 1);
}

/** After a `cd`, only the preload knows the path. */
function scriptsOfLine(line = "", directory: string): string[] {
  const commands = line.replace(/\bcd .*/s, "").split(/[;&|\n]/);
  return commands.flatMap((one) =>
    scriptsOf(one.replace(/^\s*(exec\s+|\w+=\S*\s+)*/, "").split(/\s+/), directory),
  );
}

/** @returns why this script must not start */
export function refusalOfScript(
  script: string,
  paths: PathRules,
  { directory, local }: Pick<FileSettings, "directory" | "local">,
): string | undefined {
  const given = path.resolve(directory, script);
  // Node.js also accepts a directory, and a name without its extension.
  const file = attempt(() => createRequire(given).resolve(given));
  if (file === undefined || !paths.isListed(file) || paths.isLeftOut(file)) return undefined;
  const setting = sh`NORNICDB_LOCAL_FILES=${[...local, path.relative(directory, file)].join()}`;
  return `NORNICDB_FILES includes the command's script ${file}, so the log would replace each new release by the previous one: list only the application's data, or set ${setting} and add the rest of its code there`;
}

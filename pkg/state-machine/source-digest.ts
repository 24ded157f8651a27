/**
 * SM-24: hashes the program of this process: the Node.js version, every module that it has required
 * or can import, and the variables that its own files name. No path enters the hash, so machines may
 * install a release anywhere. The inspector could list the loaded scripts, but it permanently slows
 * promises, and discards block coverage.
 */

import { createHash, type Hash } from "node:crypto";
import { readFileSync, statSync } from "node:fs";
import { createRequire, isBuiltin } from "node:module";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { filesOf } from "./module-files.ts";

export interface SourceDigest {
  readonly hash: string;
  /** Why different programs may have this hash. */
  readonly gap?: string | undefined;
}

export interface Program {
  readonly entries: readonly string[];
  /** The CommonJS and JSON modules that are loaded. Any name that was computed is among them. */
  readonly required: readonly string[];
  /** The directory of this library, if it has its own. Its imports decide no command's outcome. */
  readonly library?: string | undefined;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** A file that has changed since then may differ from the module that was loaded. */
  readonly startMs: number;
  /** Without one, a digest with a gap proves nothing, and need not be completed. */
  readonly hasReleaseId: boolean;
}

const LIBRARY = /^nornic-replication(\/|$)/;
const SCRIPT = /\.[cm]?[jt]sx?$|(^|\/)[^./]+$/;
const IMPORT =
  /(?:^|[;}/])[ \t\ufeff]*(?:import\s*|(?:import|export)(?!\s+type\s+[^f])(?:[\w$\s{},*\u0080-\uffff]|\/\/.*\r?\n|\/\*(?:[^*]|\*(?!\/))*\*\/)+?\bfrom\s*)["']([^"'\n]+)["']/gm;
/** The name is missing if it is computed. */
const CALL = /(?<![\w$.])(import|require)\(\s*(?:["'`]([^"'`$\n]+)["'`]\s*[,)])?/g;
const VARIABLE = /\benv(?:\.|\[["'])([A-Z][A-Z\d_]*)/g;
/** These tell the members of one release apart. */
const OF_MEMBER = /^NORNICDB_|(^|_)(PORT|HOST|HOSTNAME|ADDR|ADDRESS|IP|URL|DIR|PATH|FILE|NAME|ID)$/;

const digests = new Map<string, SourceDigest>();

/** Call it synchronously from the application: a process manager or a framework may own `argv`. */
export function digestOfProcess(hasReleaseId: boolean): SourceDigest {
  const main = filesOf(mainScript(), path.sep);
  const entries = [...new Set([...main, ...callerFiles()])];
  const key = [hasReleaseId, ...entries].join("\0");
  // An application's CommonJS bundle has no `import.meta`.
  const own = toPath(import.meta.url ?? __filename);
  const isBundled = main.some((file) => path.dirname(file) === path.dirname(own));
  const program = {
    entries,
    required: Object.keys(createRequire(own).cache),
    library: isBundled ? undefined : path.dirname(own),
    env: process.env,
    hasReleaseId,
    startMs: performance.timeOrigin,
  };
  // The first node of a process makes it load further modules.
  const digest = digests.get(key) ?? digestOf(program);
  digests.set(key, digest);
  return digest;
}

export function digestOf(program: Program): SourceDigest {
  const { entries, required, library, env, startMs, hasReleaseId } = program;
  const hash = createHash("sha256").update(process.version);
  const files = new Set([...entries, ...required]);
  const hasOwnFile = entries.some((file) => path.dirname(file) !== library);
  let gap = hasOwnFile ? undefined : "the program has no file";
  for (const file of files) {
    if (gap !== undefined && !hasReleaseId) break;
    try {
      const bytes = readFileSync(file);
      hash.update(`${bytes.length} `).update(bytes);
      if (statSync(file).ctimeMs > startMs) gap ??= `${file} has changed since the process started`;
      if (!SCRIPT.test(file) || path.dirname(file) === library) continue;
      const text = bytes.toString();
      const unknown = addImports(file, text, files);
      // A package names optional dependencies, and variables of its own.
      if (file.includes(`${path.sep}node_modules${path.sep}`)) continue;
      gap ??= unknown;
      addVariables(text, env, hash);
    } catch {
      gap ??= `${file} cannot be read`;
    }
  }
  return { hash: hash.digest("hex"), gap };
}

/** @returns a description of an import that it cannot follow */
function addImports(file: string, text: string, files: Set<string>): string | undefined {
  const imports = [...text.matchAll(IMPORT)].map(([, name]) => ["import", name]);
  let unknown: string | undefined;
  for (const [kind, name] of [...imports, ...[...text.matchAll(CALL)].map((one) => one.slice(1))]) {
    if (name !== undefined && (isBuiltin(name) || LIBRARY.test(name))) continue;
    const found = name === undefined ? [] : filesOf(name, path.dirname(file));
    for (const one of found) files.add(one);
    if (found.length === 0 && kind === "import")
      unknown ??= `${file} imports ${name ?? "a computed name"}, which cannot be located`;
  }
  return unknown;
}

function addVariables(text: string, env: Program["env"], hash: Hash): void {
  for (const [, name = ""] of text.matchAll(VARIABLE))
    if (!OF_MEMBER.test(name)) hash.update(JSON.stringify([env[name]]));
}

/** After `--eval`, the first argument is no script. */
function mainScript(): string {
  const [, script = ""] = process.argv;
  return path.isAbsolute(script) ? script : "";
}

function callerFiles(): string[] {
  const { prepareStackTrace, stackTraceLimit } = Error;
  try {
    Error.stackTraceLimit = Number.POSITIVE_INFINITY;
    Error.prepareStackTrace = (_, sites) => sites;
    const sites = new Error().stack as unknown as NodeJS.CallSite[];
    const names = sites.flatMap((site) => site.getFileName() ?? []);
    // A name that is no file, such as that of `--eval`, stays, and leaves a gap.
    return names.filter((name) => !name.startsWith("node:")).map(toPath);
  } finally {
    Object.assign(Error, { prepareStackTrace, stackTraceLimit });
  }
}

function toPath(name: string): string {
  return name.startsWith("file:") ? fileURLToPath(name) : name;
}

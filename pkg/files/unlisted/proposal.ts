/** Turns the paths that an application has written into the settings that cover them. */

import { existsSync, lstatSync, readdirSync } from "node:fs";
import path from "node:path";
import { sh } from "../../base/shell.ts";
import { canonicalPath } from "../../runtime/node/canonical-path.ts";
import { FILE_LIMITS } from "../limits.ts";
import { isInside, PathRules } from "../path-rules.ts";
import { attempt, type Finding, isSqliteFile, type WritePolicy } from "./record.ts";

/** The files of a release. Replicating them would serve the previous release after a rollout. */
const CODE = /\.([cm]?[jt]sx?|map|tsbuildinfo)$|\bpackage(-lock)?\.json$/;
const ASSET = /\.(html|css|prisma|sql)$|^migrations$/;
/** Only these are proposed as local, because any other directory may hold all the data. */
const CACHE_DIRECTORY = /^.*?\/\.(next\/cache|angular|vite|turbo|parcel-cache|cache|pm2)(?=\/|$)/s;
const BUILD_DIRECTORY = /^.*?\/\.(next|nuxt|output|svelte-kit|astro|docusaurus)(?=\/|$)/s;
/** Build output if it has or receives code. */
const OUTPUT_DIRECTORY = /^\/(?:[^/]*\/)?(dist|build|out)(?=\/|$)/;
const DATA_NAME = /^\.|data(?!base)|storage|state|uploads|content|userdir/i;
/** Directories that several programs share. */
const SHARED =
  /^\/(var(\/[^/]+)?|srv|opt|etc|mnt|media|run|tmp|home(\/[^/]+)?|usr(\/[^/]+){0,2})$|\/(\.config|\.local(\/share|\/state)?|Library(\/[^/]+)?)$/;

/** A list is split at commas and trimmed, takes `*` for a pattern, and has no control characters. */
const UNLISTABLE = /[,*\p{Cc}]|\s$/u;
/** A list would trim such a name, or refuse it as shell syntax, unless it begins with `./`. */
const ODD_START = /^(?=[\s"'~$%])/;

export const isCode = (file: string): boolean => CODE.test(file);

/** Whether a path, relative to the working directory, seems to belong to a release. */
export function isOfRelease(relative: string): boolean {
  const file = `/${relative}`;
  return [CODE, ASSET, BUILD_DIRECTORY, OUTPUT_DIRECTORY].some((one) => one.test(file));
}

export class Proposal {
  readonly #policy: WritePolicy;
  readonly #findings: readonly Finding[];
  readonly #directory: string;
  /** No proposed path includes one of these. */
  readonly #outer: readonly string[];
  readonly #isBoundary = new Map<string, boolean>();

  constructor(policy: WritePolicy, findings: readonly Finding[]) {
    const { directory, home, localByDefault } = policy.settings;
    this.#policy = policy;
    this.#findings = findings;
    this.#directory = canonicalPath(directory);
    const outer = [directory, home ?? directory, ...(localByDefault ?? [])];
    this.#outer = outer.map((one) => canonicalPath(one));
  }

  /** Names the first of the files. */
  names(files: readonly string[]): string {
    const parents = new Set(files.map((one) => path.dirname(one)));
    const leaves = [...new Set(files)].filter((one) => !parents.has(one));
    const names = leaves.sort().map((one) => sh`${this.#show(one)}`);
    const others = names.length > FILE_LIMITS.namedMax ? " and more" : "";
    return names.slice(0, FILE_LIMITS.namedMax).join(", ") + others;
  }

  remedy(): string {
    const { settings, canList } = this.#policy;
    const { listed, local, unlistable, undecided, built } = this.#sort();
    const outermost = (all: readonly string[]) => (one: string) =>
      !all.some((other) => other !== one && isInside(one, other));
    const spell = (all: readonly string[]): string[] =>
      all.filter(outermost(all)).map((one) => {
        const shown = this.#show(one);
        // Without a slash, a pattern would match anywhere.
        return /^[^/]*\*[^/]*$/.test(shown) ? `./${shown}` : shown.replace(ODD_START, "./");
      });
    const kept = new PathRules(settings).roots.filter((one) => outermost(listed)(one.absolute));
    const files = canList ? [...kept.map(({ name }) => name), ...spell(listed)] : [];
    const locals = [...settings.local, ...spell(canList ? local : [...local, ...listed])];
    const lists = [
      ...(files.length > 0 ? [sh`NORNICDB_FILES=${files.join()}`] : []),
      ...(locals.length > 0 ? [sh`NORNICDB_LOCAL_FILES=${locals.join()}`] : []),
    ];
    const choice = canList
      ? "; a path that need not survive may go into NORNICDB_LOCAL_FILES instead"
      : ", if these need not survive or are in shared storage; only one instance under run can replicate files";
    return [
      unlistable.length > 0 &&
        `no list can name ${sh`${unlistable.slice(0, FILE_LIMITS.namedMax)}`}, so have the application use another name or a listed directory`,
      undecided.length > 0 &&
        `nothing is proposed for what was written in ${sh`${spell(undecided).slice(0, FILE_LIMITS.namedMax)}`}, which belongs to the release: if the application can create it again, add that path to NORNICDB_LOCAL_FILES; if it is data, move it out of the release, or add its own directory to NORNICDB_FILES`,
      built.length > 0 &&
        `move ${this.names(built)} out of the release if you can, because an installation may delete it`,
      listed.length + local.length > 0 &&
        `set ${lists.join(" ")} on every member${listed.length > 0 ? choice : ""}`,
    ]
      .filter(Boolean)
      .join("; ");
  }

  #sort(): Record<"listed" | "local" | "unlistable" | "undecided" | "built", string[]> {
    const [listed, local, undecided] = [new Set<string>(), new Set<string>(), new Set<string>()];
    const files = [...new Set(this.#findings.map(({ file }) => file))].sort();
    const databases = this.#findings.flatMap(({ file, kind, isDatabase }) =>
      // Only `run` finds files itself, so this is not the application's process.
      isDatabase || (kind === "scanned" && isSqliteFile(file)) ? file : [],
    );
    const caches = [...new Set(files.flatMap((one) => this.#find(CACHE_DIRECTORY, one) ?? []))];
    const outputs = [...new Set(files.flatMap((one) => this.#outputOf(one) ?? []))];
    const ofRelease = [...caches, ...outputs, path.join(this.#directory, "node_modules")];
    const built = databases.filter((file) => ofRelease.some((one) => isInside(file, one)));
    const replaced = [
      ...files,
      ...new PathRules(this.#policy.settings).roots.map((one) => one.absolute),
    ];
    for (const file of files) {
      const [cache, output] = [caches, outputs].map((all) =>
        all.find((one) => isInside(file, one)),
      );
      // A directory has not received data just by leading to one of these.
      const leadsOn = [...built, ...caches, ...outputs].some(
        (one) => one !== file && isInside(one, file),
      );
      if (built.includes(file)) listed.add(file);
      else if (cache !== undefined) local.add(cache);
      else if (leadsOn) continue;
      else if (output !== undefined) undecided.add(output);
      else {
        const cover = this.#coverOf(file);
        const temporary = cover === file ? patternOfTemporary(file, replaced) : undefined;
        if (temporary !== undefined) local.add(temporary);
        else (cover === file && CODE.test(file) ? undecided : listed).add(cover);
      }
    }
    const canName = (one: string): boolean =>
      !UNLISTABLE.test(this.#show(one)) && !isInside(this.#directory, one);
    return {
      listed: [...listed].filter(canName),
      local: [...local].filter((file) => ![...listed].some((one) => isInside(file, one))),
      unlistable: [...listed].filter((one) => !canName(one)).map((one) => this.#show(one)),
      undecided: [...undecided].filter((file) => ![...listed].some((one) => isInside(file, one))),
      built,
    };
  }

  /** Looks only at the part of the path below the working directory. */
  #find(pattern: RegExp, file: string): string | undefined {
    const base = isInside(file, this.#directory) ? this.#directory.replace(/\/$/, "") : "";
    const found = pattern.exec(file.slice(base.length));
    return found ? base + found[0] : undefined;
  }

  #outputOf(file: string): string | undefined {
    const named = isInside(file, this.#directory) ? this.#find(OUTPUT_DIRECTORY, file) : undefined;
    const isBuilt = named !== undefined && (CODE.test(file) || this.#bounds(named));
    return this.#find(BUILD_DIRECTORY, file) ?? (isBuilt ? named : undefined);
  }

  /** The highest directory that seems to hold only this application's data, or else the file. */
  #coverOf(file: string): string {
    // What the application installs is data, however much it looks like a release.
    const from = isInside(file, this.#directory) ? this.#directory.length : 0;
    const installed = file.indexOf("/node_modules/", from);
    let cover = installed < 0 ? file : file.slice(0, installed + "/node_modules".length);
    while (!this.#bounds(path.dirname(cover))) cover = path.dirname(cover);
    return cover;
  }

  #bounds(directory: string): boolean {
    const known =
      this.#isBoundary.get(directory) ??
      (SHARED.test(directory) ||
        this.#outer.some((one) => isInside(one, directory)) ||
        this.#holdsRelease(directory));
    this.#isBoundary.set(directory, known);
    return known;
  }

  /** A data directory may have scripts too: among its settings, or among the uploads. */
  #holdsRelease(directory: string): boolean {
    const isState = SHARED.test(path.dirname(directory)) && !/^\/(opt|srv|usr)\//.test(directory);
    if (DATA_NAME.test(path.basename(directory)) || isState) return false;
    const inside = this.#findings.filter(({ file }) => isInside(file, directory));
    // The clock of file times is coarse.
    const sinceMs = Math.min(...inside.map(({ atMs }) => atMs)) - 50;
    return (attempt(() => readdirSync(directory)) ?? []).some(
      (name) =>
        (CODE.test(name) || ASSET.test(name)) &&
        (attempt(() => lstatSync(path.join(directory, name)).ctimeMs) ?? sinceMs) < sinceMs,
    );
  }

  #show(file: string): string {
    return isInside(file, this.#directory) ? path.relative(this.#directory, file) || "." : file;
  }
}

/** A pattern for the temporary file by which the application has replaced a listed one. */
function patternOfTemporary(file: string, files: readonly string[]): string | undefined {
  const [directory, name] = [path.dirname(file), path.basename(file)];
  const replaced = files.find(
    (one) => one !== file && path.dirname(one) === directory && name.includes(path.basename(one)),
  );
  if (replaced === undefined || existsSync(file) || UNLISTABLE.test(name)) return undefined;
  const kept = path.basename(replaced);
  const parts = name.split(kept).map((part) => part.replace(/[^._-]*(\d|XXXXXX)[\w-]*/g, "*"));
  return path.join(directory, parts.join(kept));
}

/** Finds the files that the application has written, and that a failover would lose. */

import { fstatSync, readFileSync } from "node:fs";
import { lstat, mkdir, opendir, writeFile } from "node:fs/promises";
import path from "node:path";
import { sh } from "../../base/shell.js";
import { replicatedFilesDirectory } from "../../data-dir/layout.js";
import { problemIf } from "../../replication/catalogue.js";
import type { HealthProblem } from "../../replication/problem.js";
import type { Cancel, Logger } from "../../runtime/index.js";
import { canonicalPath } from "../../runtime/node/canonical-path.js";
import { systemClock, systemTimers } from "../../runtime/node/time.js";
import { SIDE_FILES } from "../disk/read-disk.js";
import { FILE_LIMITS } from "../limits.js";
import { type FileSettings, isInside, ListedPaths } from "../listed-paths.js";

/** Version control, caches, and the system's directories below a working directory of `/`. */
const SKIPPED = /\/\.(git|cache)$|^\/(proc|sys|dev|run|tmp)$/;

/** A list is split at commas and trimmed, takes `*` for a pattern, and has no control characters. */
const UNLISTABLE = /[,*\p{Cc}]|\s$/u;
/** A list would trim such a name, or refuse it as shell syntax, unless it begins with `./`. */
const ODD_START = /^(?=[\s"'~$%])/;

interface Finding {
  readonly file: string;
  /** The path to list. */
  readonly cover: string;
}

export class UnlistedFiles {
  readonly #settings: FileSettings;
  readonly #paths: ListedPaths;
  readonly #logger: Logger;
  readonly #directory: string;
  readonly #databaseDirectory: string;
  /** A key is written only once, so a finding must outlast its instance and this process. */
  readonly #store: string;
  #found: readonly Finding[];
  #sinceMs: number | undefined;
  #cancelScan: Cancel | undefined;
  #scanning: Promise<void> = Promise.resolve();
  #reported = new Set<string>();

  constructor(settings: FileSettings, logger: Logger) {
    this.#settings = settings;
    this.#paths = new ListedPaths(settings);
    this.#logger = logger;
    this.#directory = canonicalPath(settings.directory);
    this.#databaseDirectory = settings.database
      ? path.dirname(canonicalPath(settings.database))
      : this.#directory;
    this.#store = path.join(replicatedFilesDirectory(settings), "unlisted.json");
    this.#found = readFindings(this.#store).filter(({ file }) => !this.#isCovered(file));
  }

  onInstanceStarted(): void {
    this.#sinceMs = systemClock.wallMs();
    const scanAfter = (delayMs: number): void => {
      this.#cancelScan?.();
      this.#cancelScan = systemTimers.after(delayMs, () => {
        void this.scan();
        scanAfter(Math.min(2 * delayMs, FILE_LIMITS.scanIntervalMsMax));
      });
    };
    scanAfter(FILE_LIMITS.firstScanMs);
  }

  async onInstanceEnded(): Promise<void> {
    this.#cancelScan?.();
    const scanned = this.scan();
    this.#sinceMs = undefined;
    await scanned;
  }

  /** Never rejects. Without an instance, it only forgets the files that have gone. */
  scan(): Promise<void> {
    const sinceMs = this.#sinceMs;
    this.#scanning = this.#scanning.then(() => this.#update(sinceMs)).catch(() => {});
    return this.#scanning;
  }

  problems(): HealthProblem[] {
    if (this.#found.length === 0) return [];
    return problemIf("files_unlisted", this.#cause(), { remedy: { text: this.#remedy() } });
  }

  #isCovered(file: string): boolean {
    return this.#paths.isListed(file) || this.#paths.isLeftOut(file);
  }

  async #update(sinceMs: number | undefined): Promise<void> {
    const found = new Map<string, Finding>();
    for (const one of this.#found) if (await statOf(one.file)) found.set(one.file, one);
    for (const one of sinceMs === undefined ? [] : await this.#findChanged(sinceMs))
      if (!found.has(one.file)) found.set(one.file, one);
    const before = JSON.stringify(this.#found);
    // One file of each path to list comes first, so that the limit drops no path.
    const covers = new Set<string>();
    const [first, further]: [Finding[], Finding[]] = [[], []];
    for (const one of found.values()) {
      (covers.has(one.cover) ? further : first).push(one);
      covers.add(one.cover);
    }
    this.#found = [...first, ...further].slice(0, FILE_LIMITS.unlistedKeptMax);
    if ([...covers].some((cover) => !this.#reported.has(cover)))
      this.#logger.log("warn", "files_unlisted", `[files] ${this.#cause()}: ${this.#remedy()}`);
    this.#reported = new Set([...this.#reported, ...covers]);
    if (JSON.stringify(this.#found) === before) return;
    await mkdir(path.dirname(this.#store), { recursive: true, mode: 0o700 });
    await writeFile(this.#store, JSON.stringify(this.#found), { mode: 0o600 });
  }

  /** Breadth first, so that the limit leaves out only the deepest files. */
  async #findChanged(sinceMs: number): Promise<Finding[]> {
    const directories = new Set([this.#databaseDirectory, this.#directory]);
    const changed: string[] = [];
    const withOlderFiles = new Set<string>();
    const outputs = outputInodes();
    let count = 0;
    for (const directory of directories) {
      for await (const entry of (await opendir(directory).catch(() => undefined)) ?? []) {
        const file = path.join(directory, entry.name);
        count += 1;
        if (count > FILE_LIMITS.scannedEntriesMax) break;
        if (this.#isCovered(file) || SKIPPED.test(file)) continue;
        if (entry.isDirectory()) directories.add(file);
        const stats = entry.isFile() ? await statOf(file) : undefined;
        if (stats === undefined || outputs.includes(`${stats.dev} ${stats.ino}`)) continue;
        if (stats.mtimeMs >= sinceMs && stats.ctimeMs >= sinceMs) changed.push(file);
        else if (!entry.name.startsWith(".")) withOlderFiles.add(directory);
      }
      if (count > FILE_LIMITS.scannedEntriesMax) break;
    }
    const files = new Set(await Promise.all(changed.sort().map(withoutSideFile)));
    return [...files]
      .filter((file) => file !== undefined && !this.#isCovered(file))
      .map((file = "") => ({ file, cover: this.#coverOf(file, withOlderFiles) }));
  }

  /** The highest directory that seems to hold only data, and not the files of a release. */
  #coverOf(file: string, withOlderFiles: ReadonlySet<string>): string {
    const [own, database] = [this.#directory, this.#databaseDirectory];
    if (isInside(file, database) && !isInside(own, database)) return database;
    let cover = isInside(file, own) ? own : database;
    for (const name of path.relative(cover, path.dirname(file)).split(path.sep)) {
      if (name === "") return file;
      cover = path.join(cover, name);
      if (!withOlderFiles.has(cover)) break;
    }
    return cover;
  }

  #show(file: string): string {
    return isInside(file, this.#directory) ? path.relative(this.#directory, file) : file;
  }

  #cause(): string {
    const names = this.#found
      .slice(0, FILE_LIMITS.namedMax)
      .map(({ file }) => sh`${this.#show(file)}`);
    const others = this.#found.length > names.length ? " and more" : "";
    return `the application has written ${names.join(", ")}${others}, which a failover would lose`;
  }

  #remedy(): string {
    const all = [...new Set(this.#found.map(({ cover }) => cover))];
    const covers = all.filter((one) => !UNLISTABLE.test(this.#show(one)));
    const isOutermost = (one: string): boolean =>
      !covers.some((other) => other !== one && isInside(one, other));
    const added = covers.filter(isOutermost).map((one) => this.#show(one).replace(ODD_START, "./"));
    const kept = this.#paths.roots.filter(({ absolute }) => isOutermost(absolute));
    const list = (names: readonly string[]): string => [...names, ...added].join();
    const replicated = sh`NORNICDB_FILES=${list(kept.map(({ name }) => name))}`;
    const local = sh`NORNICDB_LOCAL_FILES=${list(this.#settings.local)}`;
    const unlistable = all.filter((one) => !covers.includes(one)).slice(0, FILE_LIMITS.namedMax);
    return [
      unlistable.length > 0 &&
        `no list can name ${sh`${unlistable.map((one) => this.#show(one))}`}, so have the application use another name or a listed directory`,
      added.length > 0 &&
        `set ${replicated} on every member, or for files that need not survive, ${local}`,
    ]
      .filter(Boolean)
      .join("; ");
  }
}

function statOf(file: string): Promise<Awaited<ReturnType<typeof lstat>> | undefined> {
  return lstat(file).catch(() => undefined);
}

/** A write of another database is named by that database. A read changes only its index. */
async function withoutSideFile(file: string): Promise<string | undefined> {
  const suffix = SIDE_FILES.find((one) => file.endsWith(one));
  const main = suffix && file.slice(0, -suffix.length);
  if (!main || (await statOf(main)) === undefined) return file;
  return suffix !== "-shm" && (await statOf(file))?.size ? main : undefined;
}

/** The files to which the output of `run` is redirected. */
function outputInodes(): string[] {
  return [1, 2].flatMap((descriptor) => {
    try {
      const { dev, ino } = fstatSync(descriptor);
      return `${dev} ${ino}`;
    } catch {
      return [];
    }
  });
}

function readFindings(store: string): Finding[] {
  try {
    return [...JSON.parse(readFileSync(store, "utf8"))];
  } catch {
    return [];
  }
}

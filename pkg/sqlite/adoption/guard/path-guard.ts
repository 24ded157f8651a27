import { existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { messageOf } from "../../../base/message-of.ts";
import { problemIf } from "../../../replication/catalogue.ts";
import type { HealthProblem } from "../../../replication/problem.ts";
import type { Logger } from "../../../runtime/index.ts";
import {
  guardDeleted,
  guardEntered,
  guardIsForeign,
  guardReplaced,
  noBackup,
  notAdopted,
  trialDiffers,
} from "./defects.ts";
import { type FileAttributes, PRIVATE_MODE } from "./file-attributes.ts";
import {
  encloseGuard,
  examinePath,
  GUARD_DIRECTORY_LEVEL,
  type Guard,
  type PathContent,
  placeGuard,
  removeKeptJournals,
} from "./guard-file.ts";

/** Beside a file that 0.7.0 has adopted. Its users were also told to create it, to keep the cluster's data. */
export const markerOf = (file: string): string => `${file}.adopted`;

export interface PathGuardDeps {
  readonly file: string;
  readonly dataDir: string;
  /** The launcher leaves the application's file as it is. */
  readonly isTrial: boolean;
  readonly isSupervised: boolean;
  readonly hasBackup: boolean;
  readonly logger: Logger;
  hasTables(): boolean;
  /** The format level that this node has applied. */
  level(): number;
}

/** Keeps a guard at the application's path, and notices when anything else is there. */
export class PathGuard {
  /** The id of the database. */
  history: string | undefined;
  /** Those of the adopted file, for a member that never had it. */
  attributes: FileAttributes | undefined;
  readonly #deps: PathGuardDeps;
  /** The path has held a guard since the node started. */
  #wasGuarded = false;
  /** The format level for which the guard was last written or checked. */
  #level = 0;
  /** The stamp of a file at the path that has no data which the database lacks. */
  #accepted: string | undefined;
  /** Why the guard could not be written. */
  #failure: string | undefined;

  constructor(deps: PathGuardDeps) {
    this.#deps = deps;
  }

  get wasGuarded(): boolean {
    return this.#wasGuarded;
  }

  get mayGuard(): boolean {
    return !this.#deps.isTrial;
  }

  /** Nothing but a higher format level can change what belongs at the path. */
  get isCurrent(): boolean {
    return (this.#wasGuarded || this.#failure !== undefined) && this.#level === this.#deps.level();
  }

  /** No log entry can change what belongs at the path. */
  get isSettled(): boolean {
    return this.isCurrent && this.#level >= GUARD_DIRECTORY_LEVEL;
  }

  accept(stamp: string): void {
    this.#accepted = stamp;
  }

  /** GF-2: why no handle may open. */
  defectOf(found: PathContent): string | undefined {
    const { file, dataDir, isTrial, hasTables } = this.#deps;
    if (found.kind === "nothing") return this.#wasGuarded ? guardDeleted(file) : undefined;
    if (found.kind === "guard") {
      if (this.#isForeign(found.guard)) return guardIsForeign(file, found.guard, dataDir);
      return found.strays[0] && guardEntered(file, found.strays[0]);
    }
    if (found.stamp === this.#accepted) return undefined;
    if (!this.#wasGuarded && !hasTables()) return notAdopted(file);
    return isTrial ? trialDiffers(file) : guardReplaced(file);
  }

  problems(): readonly HealthProblem[] {
    const { file, hasBackup, isTrial } = this.#deps;
    const lacksBackup = this.#wasGuarded && !hasBackup && !isTrial;
    const unguarded = this.#failure && `${file} cannot become a guard (${this.#failure})`;
    try {
      return [
        ...problemIf("sqlite_file_replaced", this.defectOf(examinePath(file))),
        ...problemIf("sqlite_file_unguarded", unguarded),
        ...problemIf("backup_missing", lacksBackup && noBackup(file)),
      ];
    } catch (error) {
      return problemIf("sqlite_file_unguarded", `${file} cannot be read (${messageOf(error)})`);
    }
  }

  /** Brings the path to what the database needs there, unless that could hide a file's data. */
  update(): void {
    const { file, hasTables } = this.#deps;
    const found = examinePath(file);
    const isNewLevel = this.#level !== this.#deps.level();
    this.#level = this.#deps.level();
    if (this.defectOf(found) !== undefined) return;
    if (found.kind === "guard") this.#keep(found.guard, isNewLevel);
    else if (!hasTables()) return;
    else if (this.mayGuard) this.#place({ attributes: this.attributes });
    else createEmptyFile(file);
  }

  /** A restore or a rejoin can give the same directory another history. */
  #isForeign({ history, dataDir }: Guard): boolean {
    if (history === undefined || this.history === undefined || history === this.history)
      return false;
    return dataDir !== this.#deps.dataDir || !this.#deps.hasTables();
  }

  #keep(guard: Guard, isNewLevel: boolean): void {
    const isFirst = !this.#wasGuarded;
    this.#wasGuarded = true;
    if (!this.mayGuard || !(isFirst || isNewLevel)) return;
    // Members on one machine may share the path.
    const isOutdated = isFirst && (guard.history !== this.history || !existsSync(guard.dataDir));
    if (isOutdated) this.#place(guard);
    else this.#attempt(() => this.#complete(guard));
  }

  #place({ original: earlier, attributes }: Partial<Guard>): void {
    const { file, dataDir, isSupervised, hasBackup, logger } = this.#deps;
    this.#attempt(() => {
      const guard = placeGuard(file, {
        history: this.history,
        dataDir,
        original: earlier,
        attributes,
      });
      this.#wasGuarded = true;
      this.#accepted = undefined;
      this.#complete(guard);
      const { original } = guard;
      const kept = original === earlier ? "" : `. The original is kept as ${original}`;
      const advice = hasBackup ? "" : ". There is no backup: set NORNICDB_BACKUP_URL";
      const text = `[sqlite] ${file} is now a guard, and holds no data${kept}${advice}`;
      // The default logger prints only warnings. A restart with a backup needs no attention.
      const isNotable = isSupervised && (original !== earlier || !hasBackup);
      logger.log(isNotable ? "warn" : "info", "sqlite_file_guarded", text);
    });
  }

  #complete(guard: Guard): void {
    const { file } = this.#deps;
    removeKeptJournals(file, guard);
    // With the marker, a later start would accept any file in place of the guard.
    if (existsSync(markerOf(file))) rmSync(markerOf(file));
    if (this.#level >= GUARD_DIRECTORY_LEVEL) encloseGuard(file);
  }

  #attempt(change: () => void): void {
    const { file, logger } = this.#deps;
    try {
      change();
      this.#failure = undefined;
    } catch (error) {
      const text = `[sqlite] ${file} cannot become a guard, so a program without the preload may not fail: ${messageOf(error)}`;
      if (this.#failure === undefined) logger.log("warn", "sqlite_file_unguarded", text);
      this.#failure = messageOf(error);
    }
  }
}

/** Does what SQLite's open does. Applications take a missing file for a new installation. */
export function createEmptyFile(file: string): void {
  try {
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, "", { flag: "wx", mode: PRIVATE_MODE });
  } catch {
    // The file exists, or its directory is read-only. The node needs neither.
  }
}

import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync } from "node:fs";
import path from "node:path";
import {
  type Fact,
  type OtherFile,
  RECORD_VARIABLE,
  stampOf,
} from "../../pkg/wiring/sqlite/instance-record.js";

const LISTED_FILES_MAX = 5;

/** Reads what the preload records for one instance, and judges the instance as a whole. */
export class InstanceFacts {
  readonly env: Readonly<Record<string, string>>;
  readonly #directory: string;
  readonly #file: string | undefined;

  /** @param file - the named database */
  constructor(directory: string, file: string | undefined) {
    this.env = { [RECORD_VARIABLE]: directory };
    this.#directory = directory;
    this.#file = file;
    try {
      rmSync(directory, { recursive: true, force: true });
      mkdirSync(directory, { mode: 0o700 });
    } catch {
      // The application must start on a full disk.
    }
  }

  has(fact: Fact): boolean {
    return existsSync(path.join(this.#directory, fact));
  }

  /** Says so if the instance has written other databases, and has never opened the replicated one. */
  unreplicatedWrites(): string | undefined {
    const written = this.#otherFiles().filter(({ file, stamp }) => stampOf(file) !== stamp);
    if (written.length === 0) return undefined;
    return `the application writes ${listOf(written)}, which stays on this machine, and has not opened the replicated file ${this.#file}`;
  }

  /** A service that has loaded its driver may open the file at its first request. */
  suspicion(isEnded: boolean): string | undefined {
    const others = this.#otherFiles();
    const mayOpen = others.length === 0 && (isEnded || this.has("driver"));
    if (mayOpen || this.#isSettled) return undefined;
    const instead = others.length > 0 ? ` It has opened ${listOf(others)}.` : "";
    return `The application has not opened ${this.#file} with a replicated driver, so it replicates nothing.${instead} Set NORNICDB_SQLITE_FILE to the application's path, keep the driver out of its bundle, and do not overwrite NODE_OPTIONS`;
  }

  /** No named database remains to be opened. */
  get #isSettled(): boolean {
    return this.#file === undefined || this.has("opened");
  }

  #otherFiles(): OtherFile[] {
    if (this.#isSettled || !existsSync(this.#directory)) return [];
    const names = readdirSync(this.#directory).filter((name) => name.startsWith("other-"));
    return names.flatMap((name) => {
      try {
        return JSON.parse(readFileSync(path.join(this.#directory, name), "utf8")) as OtherFile;
      } catch {
        // Its process is still writing it.
        return [];
      }
    });
  }
}

function listOf(files: readonly OtherFile[]): string {
  const names = files.slice(0, LISTED_FILES_MAX).map(({ file }) => file);
  return names.join(", ");
}

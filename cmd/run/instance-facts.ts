import { existsSync, mkdirSync, rmSync } from "node:fs";
import path from "node:path";
import { type Fact, RECORD_VARIABLE } from "../../pkg/wiring/sqlite/instance-record.ts";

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

  /** A service that has loaded its driver may open the file at its first request. */
  suspicion(): string | undefined {
    if (this.#file === undefined || this.has("driver") || this.has("opened")) return undefined;
    return `The application has not opened ${this.#file} with a replicated driver. Set NORNICDB_SQLITE_FILE to the application's path, keep the driver out of its bundle, and do not overwrite NODE_OPTIONS`;
  }
}

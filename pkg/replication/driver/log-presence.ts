import { resolve } from "node:path";
import type { FileSystem } from "../../runtime/index.ts";
import { ReplicationError } from "../errors.ts";

/** Detects that the log's directory was removed or emptied. Writes to its open files still succeed. */
export class LogPresence {
  readonly #fileSystem: FileSystem;
  /** Absolute, because the application may change its working directory. */
  readonly #directory: string;
  readonly #wasPresent: boolean;

  constructor(deps: { readonly fileSystem: FileSystem; readonly logDirectory: string }) {
    this.#fileSystem = deps.fileSystem;
    this.#directory = resolve(deps.logDirectory);
    this.#wasPresent = this.#isPresent();
  }

  /** @returns the error with which the node must stop, if the log is gone */
  check(): ReplicationError | undefined {
    if (!this.#wasPresent || this.#isPresent()) return undefined;
    const message = `the log in ${this.#directory} was removed while the node had it open`;
    const hint = "stop the node, put its files back if they were moved, and run nornicctl doctor";
    return new ReplicationError("STORAGE_FAILED", message, { hint });
  }

  #isPresent(): boolean {
    try {
      return this.#fileSystem.list(this.#directory).length > 0;
    } catch (error) {
      return Object(error).code !== "ENOENT";
    }
  }
}

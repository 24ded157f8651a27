import { appendFileSync, readFileSync, writeFileSync } from "node:fs";
import { passwordOffset } from "../../../pkg/base/redact-passwords.ts";
import { setsSecretParameter } from "../../../pkg/database/transfer/script/shell-commands.ts";

export const HISTORY_LINES_MAX = 1000;

/** Shell history, newest first, persisted in a file with mode 0600. It omits passwords. */
export class History {
  readonly #file: string;
  readonly #entries: string[];

  constructor(file: string) {
    this.#file = file;
    const lines = read(file);
    this.#entries = lines.slice(-HISTORY_LINES_MAX).reverse();
    if (lines.length > 2 * HISTORY_LINES_MAX) {
      this.#write(() => writeFileSync(file, `${this.#entries.toReversed().join("\n")}\n`));
    }
  }

  get entries(): readonly string[] {
    return this.#entries;
  }

  add(entry: string): void {
    if (entry === this.#entries[0] || mayHavePassword(entry)) return;
    this.#entries.unshift(entry);
    this.#entries.splice(HISTORY_LINES_MAX);
    this.#write(() => appendFileSync(this.#file, `${entry}\n`, { mode: 0o600 }));
  }

  /** Best effort: the shell must work with a read-only home directory. */
  #write(write: () => void): void {
    try {
      write();
    } catch {}
  }
}

/** A statement that sets a password, or a `:param` whose name suggests one. */
const mayHavePassword = (entry: string): boolean =>
  passwordOffset(entry) !== undefined || setsSecretParameter(entry);

function read(file: string): readonly string[] {
  try {
    return readFileSync(file, "utf8")
      .split("\n")
      .filter((line) => line !== "");
  } catch {
    return [];
  }
}

import { constants, readdirSync, readFileSync, readlinkSync } from "node:fs";

/**
 * Finds the files that the application has open for writing. Node.js reports no close. Where `/proc`
 * does not show a descriptor, the file counts as closed, so a commit waits for it.
 */
export class OpenFiles {
  pids: readonly number[] = [];
  /** For each file, the link in `/proc` under which it was last found. */
  #links = new Map<string, string>();
  #isCurrent = false;

  /** Call before a series of checks, which share one scan of the descriptors. */
  expire(): void {
    this.#isCurrent = false;
  }

  isOpen(file: string): boolean {
    if (this.#isWriting(file)) return true;
    if (this.#isCurrent) return false;
    this.#isCurrent = true;
    this.#links = new Map();
    for (const directory of this.pids.map((pid) => `/proc/${pid}/fd`)) {
      for (const name of orUndefined(() => readdirSync(directory)) ?? []) {
        const link = `${directory}/${name}`;
        const target = orUndefined(() => readlinkSync(link));
        if (target?.startsWith("/")) this.#links.set(target, link);
      }
    }
    return this.#isWriting(file);
  }

  #isWriting(file: string): boolean {
    const link = this.#links.get(file);
    if (link === undefined || orUndefined(() => readlinkSync(link)) !== file) return false;
    const info = orUndefined(() => readFileSync(link.replace("/fd/", "/fdinfo/"), "latin1"));
    const flags = Number.parseInt(/^flags:\s*(\d+)/m.exec(info ?? "")?.[1] ?? "0", 8);
    return (flags & (constants.O_WRONLY | constants.O_RDWR)) !== 0;
  }
}

function orUndefined<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}

import { constants, readdirSync, readFileSync, readlinkSync } from "node:fs";
import { FINISHED_FLAGS } from "../../runtime/node/finished-streams.js";

const WRITE_FLAGS = constants.O_WRONLY | constants.O_RDWR;

/**
 * Finds the files that the application has open for writing. Node.js reports no close. Where `/proc`
 * does not show a descriptor, the file counts as closed, so a commit waits for it.
 */
export class OpenFiles {
  pids: readonly number[] = [];
  /** For each file, the links in `/proc` under which it was last found. */
  #links = new Map<string, string[]>();
  #isCurrent = false;

  /** Call before a series of checks, which share one scan of the descriptors. */
  expire(): void {
    this.#isCurrent = false;
  }

  isOpen(file: string): boolean {
    // A log stays open, and must not cost each commit a scan.
    if (this.#flagsOf(file).some(isAppending)) return true;
    if (!this.#isCurrent) this.#scan();
    const all = this.#flagsOf(file);
    return all.some(isAppending) || (all.some(isWriting) && !all.some(isFinished));
  }

  #scan(): void {
    this.#isCurrent = true;
    this.#links = new Map();
    for (const directory of this.pids.map((pid) => `/proc/${pid}/fd`)) {
      for (const name of orUndefined(() => readdirSync(directory)) ?? []) {
        const link = `${directory}/${name}`;
        const target = orUndefined(() => readlinkSync(link));
        if (target?.startsWith("/"))
          this.#links.set(target, [...(this.#links.get(target) ?? []), link]);
      }
    }
  }

  #flagsOf(file: string): number[] {
    return (this.#links.get(file) ?? []).flatMap((link) => {
      if (orUndefined(() => readlinkSync(link)) !== file) return [];
      const info = orUndefined(() => readFileSync(link.replace("/fd/", "/fdinfo/"), "latin1"));
      return Number.parseInt(/^flags:\s*(\d+)/m.exec(info ?? "")?.[1] ?? "0", 8);
    });
  }
}

const isWriting = (flags: number): boolean => (flags & WRITE_FLAGS) !== 0;
const isAppending = (flags: number): boolean =>
  isWriting(flags) && (flags & constants.O_APPEND) !== 0;
const isFinished = (flags: number): boolean =>
  (flags & (WRITE_FLAGS | constants.O_APPEND)) === FINISHED_FLAGS;

function orUndefined<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}

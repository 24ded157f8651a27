import { constants, readdirSync, readFileSync, readlinkSync } from "node:fs";
import { FINISHED_FLAGS } from "../../runtime/node/finished-streams.js";

const { O_WRONLY, O_RDWR, O_APPEND } = constants;

/** A descriptor with which the application can write a file. */
export interface OpenFile {
  /** Its link in `/proc`. */
  readonly link: string;
  /** No descriptor can also read, as a database's must. */
  readonly isWriteOnly: boolean;
  /** Every descriptor can only append. */
  readonly appends: boolean;
  readonly position: number;
}

/**
 * Finds the files that the application has open for writing. Node.js reports no close. Where `/proc`
 * does not show a descriptor, the file counts as closed, so a cut waits for it.
 */
export class OpenFiles {
  readonly #pids: () => readonly number[];
  /** For each file, the links in `/proc` under which it was last found. */
  #links = new Map<string, string[]>();
  #isCurrent = false;

  constructor(pids: () => readonly number[]) {
    this.#pids = pids;
  }

  /** Call before a series of checks, which share one scan of the descriptors. */
  expire(): void {
    this.#isCurrent = false;
  }

  find(file: string): OpenFile | undefined {
    const known = this.#describe(file);
    // A log stays open, and must not cost each cut a scan.
    if (known?.appends || this.#isCurrent) return known;
    this.#isCurrent = true;
    this.#links = new Map();
    for (const directory of this.#pids().map((pid) => `/proc/${pid}/fd`)) {
      for (const name of orUndefined(() => readdirSync(directory)) ?? []) {
        const link = `${directory}/${name}`;
        const target = orUndefined(() => readlinkSync(link));
        if (target?.startsWith("/"))
          this.#links.set(target, [...(this.#links.get(target) ?? []), link]);
      }
    }
    return this.#describe(file);
  }

  /** The files that a process can change through memory, which need not change their times. */
  mapped(): Set<string> {
    const maps = this.#pids().map((pid) =>
      orUndefined(() => readFileSync(`/proc/${pid}/maps`, "utf8")),
    );
    return new Set(maps.join("\n").match(/(?<=^\S+ .w.s [^/\n]*)\/.*/gm));
  }

  #describe(file: string): OpenFile | undefined {
    const all = (this.#links.get(file) ?? []).flatMap((link) => {
      if (orUndefined(() => readlinkSync(link)) !== file) return [];
      const info = orUndefined(() => readFileSync(link.replace("/fd/", "/fdinfo/"), "latin1"));
      const [, position, flags = "0"] = /^pos:\s*(\d+)\nflags:\s*(\d+)/.exec(info ?? "") ?? [];
      const relevant = Number.parseInt(flags, 8) & (O_WRONLY | O_RDWR | O_APPEND);
      return { link, position: Number(position), flags: relevant };
    });
    const writing = all.filter(({ flags }) => flags & (O_WRONLY | O_RDWR));
    const appends = writing.every(({ flags }) => flags & O_APPEND);
    const [first] = writing;
    if (!first || (!appends && all.some(({ flags }) => flags === FINISHED_FLAGS))) return undefined;
    const isWriteOnly = writing.every(({ flags }) => flags & O_WRONLY);
    const position = Math.min(...writing.map((one) => one.position));
    return { link: first.link, isWriteOnly, appends, position };
  }
}

function orUndefined<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}

import { constants, readdirSync, readFileSync, readlinkSync } from "node:fs";
import { SEQUENTIAL_FLAGS } from "../../output/protocol.ts";

const { O_WRONLY, O_RDWR, O_APPEND } = constants;

/** A descriptor with which the application can write a file. */
export interface OpenFile {
  /** Its link in `/proc`. */
  readonly link: string;
  /** Every descriptor can only append. */
  readonly appends: boolean;
  /** It is the only one, and the preload writes through it only at the end. */
  readonly isSequential: boolean;
}

/**
 * Finds the files that the application has open for writing. Node.js reports no close. Where `/proc`
 * does not show a descriptor, the file counts as closed, so a cut reads it whole.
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

  /** Call if a file that is known to be appended to may have got another descriptor. */
  forget(): void {
    this.#links.clear();
    this.expire();
  }

  find(file: string): OpenFile | undefined {
    const known = this.#describe(file);
    // A log stays open, and must not cost each cut a scan.
    if (known?.appends || this.#isCurrent) return known;
    this.#scan();
    return this.#describe(file);
  }

  /** Those of the files that are open for reading and writing. */
  mappable(isChosen: (file: string) => boolean): string[] {
    this.#scan();
    const files = [...this.#links.keys().filter(isChosen)];
    return files.filter((file) => this.#descriptorsOf(file).some(({ flags }) => flags & O_RDWR));
  }

  #scan(): void {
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
  }

  /** The files that a process can change through memory, which need not change their times. */
  mapped(): Set<string> {
    const maps = this.#pids().map((pid) =>
      orUndefined(() => readFileSync(`/proc/${pid}/maps`, "utf8")),
    );
    return new Set(maps.join("\n").match(/(?<=^\S+ .w.s [^/\n]*)\/.*/gm));
  }

  #descriptorsOf(file: string): { readonly link: string; readonly flags: number }[] {
    return (this.#links.get(file) ?? []).flatMap((link) => {
      if (orUndefined(() => readlinkSync(link)) !== file) return [];
      const info = orUndefined(() => readFileSync(link.replace("/fd/", "/fdinfo/"), "latin1"));
      const [, flags = "0"] = /^flags:\s*(\d+)/m.exec(info ?? "") ?? [];
      const relevant = Number.parseInt(flags, 8) & (O_WRONLY | O_RDWR | O_APPEND);
      return { link, flags: relevant };
    });
  }

  #describe(file: string): OpenFile | undefined {
    const all = this.#descriptorsOf(file);
    const writing = all.filter(({ flags }) => flags & (O_WRONLY | O_RDWR));
    const appends = writing.every(({ flags }) => flags & O_APPEND);
    const [first] = writing;
    const isMarked = all.some(({ flags }) => flags === SEQUENTIAL_FLAGS);
    return first && { link: first.link, appends, isSequential: isMarked && writing.length === 1 };
  }
}

function orUndefined<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}

/** The log of the cuts, and the checks. They know only the states that a disk has had. */

import { type File, type Files, FOREIGN, PATHS } from "./cut-disk.ts";

export interface Logged {
  readonly index: number;
  readonly source: string;
  readonly file: File | undefined;
}

export interface Entry {
  readonly source: string;
  readonly changes: ReadonlyMap<string, { readonly base: number; readonly file: File | undefined }>;
  /** For the checks. */
  readonly history: readonly Files[];
}

export class Log {
  readonly violations = new Set<string>();
  /** Each with the log's files after it. */
  readonly entries: (Entry & { readonly state: ReadonlyMap<string, Logged> })[] = [];
  /** The log may not go back behind this moment of a history. */
  readonly #floors = new Map<readonly Files[], number>();

  get state(): ReadonlyMap<string, Logged> {
    return this.entries.at(-1)?.state ?? new Map();
  }

  lastIndexOf(source: string | undefined): number {
    return this.entries.findLastIndex((entry) => entry.source === source) + 1;
  }

  /** @returns false if a path has another version */
  append(entry: Entry): boolean {
    const [before, index] = [this.state, this.entries.length + 1];
    const state = new Map(before);
    for (const [path, { base, file }] of entry.changes) {
      if ((before.get(path)?.index ?? 0) !== base) return false;
      state.set(path, { index, source: entry.source, file });
    }
    this.entries.push({ ...entry, state });
    if (entry.changes.size === 0) return true;
    const { history } = entry;
    const moments = this.#momentsOf(history, 0);
    const keepsAll = (moment: number): boolean =>
      [...history[moment].values()].every(({ id }) => !has(before, id) || has(state, id));
    if (moments.length === 0) this.violations.add("no state of the disk");
    else if (!moments.some(keepsAll)) this.violations.add("renamed file lost");
    for (const [path, { file }] of entry.changes)
      if (
        file &&
        !FOREIGN.includes(path) &&
        !history.some((files) => files.get(path)?.data === file.data)
      )
        this.violations.add("torn file");
    this.#floors.set(history, moments[0] ?? 0);
    return true;
  }

  /** The application was told that everything up to this moment is replicated. */
  acknowledge(history: readonly Files[], moment: number): void {
    const [first] = this.#momentsOf(history, moment);
    if (first === undefined) this.violations.add("acknowledged change missing");
    else this.#floors.set(history, first);
  }

  /** As a pair in async mode or a restore does. */
  dropEnd(count: number): void {
    this.entries.splice(Math.max(this.entries.length - count, 0));
    this.#floors.clear();
  }

  /** An instance starts on the log's files, or on a later state of the disk from which they came. */
  checkStart(files: Files, history: readonly Files[], edits: ReadonlySet<string>): void {
    const equals = (dataAt: (path: string) => string | undefined): boolean =>
      PATHS.every((path) => edits.has(path) || files.get(path)?.data === dataAt(path));
    const isLater = (this.entries.at(-1)?.history ?? history) === history;
    const continues = isLater && equals((path) => history.at(-1)?.get(path)?.data);
    if (!continues && !equals((path) => this.state.get(path)?.file?.data))
      this.violations.add("mixed start");
  }

  #momentsOf(history: readonly Files[], from: number): number[] {
    const { state } = this;
    const paths = PATHS.filter((path) => !FOREIGN.includes(path));
    const matches = (path: string, at: number): boolean => {
      const file = history[at].get(path);
      return file?.data === state.get(path)?.file?.data || file?.isUnnoticed === true;
    };
    const moments: number[] = [];
    for (let at = Math.max(from, this.#floors.get(history) ?? 0); at < history.length; at += 1)
      if (paths.every((path) => matches(path, at))) moments.push(at);
    return moments;
  }
}

const has = (state: ReadonlyMap<string, Logged>, id: string): boolean =>
  [...state.values()].some(({ file }) => file?.id === id);

/** A disk with a queue of events, and the programs that change it. */

export const PLAIN = ["a", "b", "c", "e"];
export const DATABASE = "d.db";
/** Only a program outside the application writes these. */
export const FOREIGN = ["f", "g"];
export const PATHS = [...PLAIN, DATABASE, ...FOREIGN];
const LARGE = 4;

export type Below = (bound: number) => number;

export interface File {
  /** It survives a rename. */
  readonly id: string;
  readonly data: string;
  readonly size: number;
  /** It was changed without an event, and no scan has followed. */
  readonly isUnnoticed?: boolean;
}

export type Files = ReadonlyMap<string, File>;

export class Disk {
  readonly unique: () => string;
  readonly files = new Map<string, File>();
  /** Every state since an instance started on files that came from the log. */
  history: Files[] = [];
  events = new Set<string>();
  hasLostEvents = false;
  /** The paths that a program outside the application has touched during the current cut. */
  readonly touched = new Set<string>();
  /** The kernel queues the event of a write only after its bytes can be read. */
  #lateEvent: string | undefined;

  constructor(unique: () => string) {
    this.unique = unique;
  }

  create(path: string, content: Omit<File, "id">): void {
    this.files.set(path, { ...content, id: this.unique() });
  }

  /** Changes a file in place, or creates it. */
  write(path: string, changes: Partial<File> = {}): void {
    const [before, data] = [this.files.get(path), this.unique()];
    if (before === undefined) this.create(path, { size: 1, data, ...changes });
    else this.files.set(path, { ...before, data, ...changes });
  }

  rename(from: string, to: string): void {
    const file = this.files.get(from);
    if (file === undefined) return;
    this.files.delete(from);
    this.files.set(to, file);
    this.events.add(from).add(to);
  }

  notifyLate(path: string): void {
    this.#lateEvent = path;
  }

  endSystemCall(): void {
    if (this.#lateEvent !== undefined) this.events.add(this.#lateEvent);
    this.#lateEvent = undefined;
  }

  updateAll(changes: Partial<File>): void {
    for (const [path, file] of this.files) this.files.set(path, { ...file, ...changes });
  }

  remember(): void {
    this.history.push(new Map(this.files));
  }
}

/** The system calls of one task. Anything else can happen at each `yield`. */
export type Task = (disk: Disk, pick: () => string, below: Below) => Iterable<void>;

function* commit(disk: Disk, _pick: () => string, below: Below): Iterable<void> {
  const size = (disk.files.get(DATABASE)?.size ?? 1) + Number(below(40) === 0);
  disk.write(DATABASE, { size });
  disk.events.add(DATABASE).add(`${DATABASE}-wal`);
  yield;
}

function* save(disk: Disk, pick: () => string): Iterable<void> {
  const path = pick();
  const isNew = !disk.files.has(path);
  disk.write(path);
  if (isNew) disk.events.add(path);
  else disk.notifyLate(path);
  yield;
}

/** A stream, wherever its file has been renamed to. It may end with a row that names the file. */
function* upload(disk: Disk, pick: () => string, below: Below): Iterable<void> {
  const first = pick();
  disk.write(first);
  disk.events.add(first);
  const { id } = disk.files.get(first) as File;
  const find = () => [...disk.files].find(([, file]) => file.id === id) ?? [];
  yield;
  for (let count = below(8); count >= 0; count -= 1) {
    const [path] = find();
    if (path === undefined) return;
    disk.write(path, { size: LARGE });
    disk.events.add(path);
    yield;
  }
  if (below(2) === 0) yield* commit(disk, pick, below);
}

function* rotate(disk: Disk, pick: () => string, below: Below): Iterable<void> {
  const [current, previous, oldest] = [pick(), pick(), pick()];
  disk.rename(previous, oldest);
  yield;
  disk.rename(current, previous);
  yield;
  yield* (below(2) === 0 ? save : upload)(disk, () => current, below);
}

function* rename(disk: Disk, pick: () => string): Iterable<void> {
  disk.rename(pick(), pick());
  yield;
}

function* remove(disk: Disk, pick: () => string): Iterable<void> {
  const path = pick();
  if (disk.files.delete(path)) disk.events.add(path);
  yield;
}

function* writeToMemory(disk: Disk, pick: () => string): Iterable<void> {
  const path = pick();
  if (disk.files.has(path)) disk.write(path, { isUnnoticed: true });
  yield;
}

export const TASKS: readonly Task[] = [
  ...[commit, commit, commit, commit, save, save, upload, upload],
  ...[rotate, rename, remove, writeToMemory],
];

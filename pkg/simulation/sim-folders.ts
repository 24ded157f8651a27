import { posix } from "node:path";
import type { SeededRandom } from "./seeded-random.ts";
import type { CrashChances, SimInode } from "./sim-inode.ts";

/** A directory entry. */
type Entry = SimInode | "folder";

type Change =
  | { readonly kind: "link"; readonly path: string; readonly entry: Entry }
  | { readonly kind: "unlink"; readonly path: string }
  | { readonly kind: "rename"; readonly from: string; readonly to: string; readonly entry: Entry };

interface Pending {
  readonly number: number;
  readonly folder: string;
  readonly change: Change;
}

/** The directory tree of a simulated disk, in its visible and its durable state. */
export class SimFolders {
  #view = new Map<string, Entry>([["/", "folder"]]);
  #disk = new Map<string, Entry>([["/", "folder"]]);
  /** Unsynced changes in order, each with the directory whose sync persists it. */
  #changes: Pending[] = [];
  #made = 0;

  /**
   * The number of directory changes so far. A sync records this count when it starts and persists
   * only those changes.
   */
  get mark(): number {
    return this.#made;
  }

  get(path: string): Entry | undefined {
    return this.#view.get(path);
  }

  /** Returns all currently visible files, synced or not, sorted by path. */
  files(): [string, SimInode][] {
    return filesOf(this.#view);
  }

  /** Returns the files that would survive a crash that loses all unsynced changes. */
  syncedFiles(): [string, SimInode][] {
    return filesOf(reachable(this.#disk));
  }

  names(folder: string): string[] {
    return [...this.#view.keys()]
      .filter((path) => path !== "/" && posix.dirname(path) === folder)
      .map((path) => posix.basename(path))
      .sort();
  }

  link(path: string, entry: Entry): void {
    this.#change(posix.dirname(path), { kind: "link", path, entry });
  }

  unlink(path: string): void {
    this.#change(posix.dirname(path), { kind: "unlink", path });
  }

  rename(from: string, to: string, entry: Entry): void {
    this.#change(posix.dirname(to), { kind: "rename", from, to, entry });
  }

  /**
   * Completes a directory sync.
   * @param mark - the number of directory changes when the sync started
   */
  makeDurable(folder: string, mark: number): void {
    const kept: Pending[] = [];
    for (const item of this.#changes) {
      if (item.folder === folder && item.number <= mark) perform(this.#disk, item.change);
      else kept.push(item);
    }
    this.#changes = kept;
  }

  /**
   * Simulates a power failure: each unsynced change survives at random.
   * @returns the number lost
   */
  crash(random: SeededRandom, chances: CrashChances): number {
    let lost = 0;
    for (const { change } of this.#changes) {
      if (random.chance(chances.keepPercent, 100)) perform(this.#disk, change);
      else lost += 1;
    }
    this.#changes = [];
    this.#disk = reachable(this.#disk);
    this.#view = new Map(this.#disk);
    return lost;
  }

  #change(folder: string, change: Change): void {
    perform(this.#view, change);
    this.#made += 1;
    this.#changes.push({ number: this.#made, folder, change });
  }
}

function perform(names: Map<string, Entry>, change: Change): void {
  if (change.kind === "link") names.set(change.path, change.entry);
  else if (change.kind === "unlink") names.delete(change.path);
  else {
    // To replay a rename, remove whichever name the file has now. That may be an older name, if an
    // earlier rename was lost in a crash.
    for (const [name, entry] of names) if (entry === change.entry) names.delete(name);
    names.set(change.to, change.entry);
  }
}

/** Drops entries whose parent directory is not durable, even if they were synced. */
function reachable(names: ReadonlyMap<string, Entry>): Map<string, Entry> {
  const out = new Map<string, Entry>();
  for (const path of [...names.keys()].sort()) {
    const entry = names.get(path);
    if (entry && (path === "/" || out.get(posix.dirname(path)) === "folder")) out.set(path, entry);
  }
  return out;
}

function filesOf(names: ReadonlyMap<string, Entry>): [string, SimInode][] {
  const files: [string, SimInode][] = [];
  for (const path of [...names.keys()].sort()) {
    const entry = names.get(path);
    if (entry && entry !== "folder") files.push([path, entry]);
  }
  return files;
}

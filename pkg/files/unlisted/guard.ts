/** WR-1, WR-2: decides, in a thread of the application, whether a call may change a path. */

import { fstatSync, lstatSync, readFileSync, readlinkSync, type Stats } from "node:fs";
import path from "node:path";
import { canonicalPath } from "../../runtime/node/canonical-path.ts";
import { systemClock } from "../../runtime/node/time.ts";
import { FILE_LIMITS } from "../limits.ts";
import { PathRules } from "../path-rules.ts";
import {
  appendFindings,
  attempt,
  type Finding,
  isOutput,
  readFindings,
  stampOf,
  type WritePolicy,
  type WriteState,
} from "./record.ts";

/** What a call does to a path, depending on whether it exists. */
export interface Change {
  readonly creates?: boolean | "with parents";
  readonly modifies?: boolean | ((stats: Stats) => boolean);
  /** It affects a symbolic link, and not its target. */
  readonly isOfEntry?: boolean;
  readonly isDirectory?: boolean;
  readonly isDatabase?: boolean;
  /** The size of the file afterwards, if the call tells it. */
  readonly size?: (before: number) => number;
}

export interface Refusal {
  readonly code: "EROFS" | "ENOSPC" | "EBUSY";
  /** Gives the cause and the remedy. */
  readonly reason: string;
}

interface Target {
  readonly file: string;
  readonly stats: Stats | undefined;
}

/** Links in these directories lead to whatever a descriptor is open on. */
const DEVICE = /^\/(proc|dev(?!\/shm\/))\//;
/** The node's figures lag by less than this, so the thread adds the files that it has created in it. */
const RECENT_MS = 5_000;
const STATE_AGE_MS_MAX = 100;
/** A descriptor is examined after this many bytes. */
const UNCHECKED_BYTES_MAX = 256 * 1024;
const OPEN_FILES_MAX = 1_000;

const FULL: Refusal = {
  code: "ENOSPC",
  reason: `the replicated files would exceed the limit of ${FILE_LIMITS.filesMax} files or ${FILE_LIMITS.totalBytesMax / 2 ** 30} GiB. Delete files, or list those that need not survive a failover in NORNICDB_LOCAL_FILES`,
};

export class WriteGuard {
  readonly #policy: WritePolicy;
  readonly #rules: PathRules;
  #state: WriteState;
  #stateMs = Number.NEGATIVE_INFINITY;
  #recent = { sinceMs: Number.NEGATIVE_INFINITY, base: 0, created: 0 };
  #uncheckedBytes = 0;
  /** By the inode of a growing file: the bytes of all other files. The log may not have it yet. */
  readonly #others = new Map<number, number>();
  /** The findings in the journal, by kind and directory. */
  #recorded: Map<string, Set<string>> | undefined;

  constructor(policy: WritePolicy) {
    this.#policy = policy;
    this.#rules = new PathRules(policy.settings);
    this.#state = policy.state;
  }

  change(given: string, change: Change): Refusal | undefined {
    const target = locate(given, change);
    if (target === undefined) return undefined;
    if (this.#isReplicated(target.file)) return this.#checkRoom(target, change);
    return this.#isUnlisted(target, change) ? this.#onUnlisted(target.file, change) : undefined;
  }

  remove(given: string): Refusal | undefined {
    this.#recent.created = Math.max(0, this.#recent.created - 1);
    const change = { modifies: true, isOfEntry: true };
    return this.change(given, change) ?? this.#checkPinned(() => locate(given, change));
  }

  rename(from: string, to: string): Refusal | undefined {
    const source = locate(from, { modifies: true, isOfEntry: true });
    if (source === undefined) return undefined;
    const change = { creates: true, modifies: true, isOfEntry: true };
    const target = locate(to, change);
    if (target === undefined || target.file === source.file) return undefined;
    const pinned = this.#checkPinned(() => source) ?? this.#checkPinned(() => target);
    if (pinned) return pinned;
    if (!this.#isReplicated(source.file))
      return this.remove(from) ?? this.change(to, { ...change, size: () => sizeOf(source) });
    if (!this.#isReplicated(target.file)) return this.change(to, change);
    // A rename among the replicated files needs no room.
    if (target.stats) this.#recent.created = Math.max(0, this.#recent.created - 1);
    return undefined;
  }

  /** A driver's open for writing. An existing file is refused by opening it read-only. */
  openDatabase(given: string): (Refusal & { readonly exists: boolean }) | undefined {
    const change = { creates: true, modifies: true, isDatabase: true };
    const target = locate(given, change);
    if (target?.stats === undefined) {
      const refusal = this.change(given, change);
      return refusal && { ...refusal, exists: false };
    }
    const { file } = target;
    if (this.#rules.isListed(file) || !this.#isUnlisted(target, change)) return undefined;
    if (this.#policy.mayRefuse) return { ...this.#refusalOf(file), exists: true };
    this.#record({ file, kind: "opened", isDatabase: true, stamp: stampOf(file) });
    return undefined;
  }

  /** A write at the current position of a descriptor. */
  append(descriptor: number, bytes: number): Refusal | undefined {
    if (!this.#policy.mayRefuse) return undefined;
    const logged = this.#currentState().bytes;
    this.#uncheckedBytes += bytes;
    const isNear = logged + UNCHECKED_BYTES_MAX > FILE_LIMITS.totalBytesMax;
    if (this.#uncheckedBytes < UNCHECKED_BYTES_MAX && !isNear) return undefined;
    this.#uncheckedBytes = 0;
    const file = attempt(() => readlinkSync(`/proc/self/fd/${descriptor}`));
    if (file === undefined || !this.#isReplicated(file)) return undefined;
    const { ino, size } = fstatSync(descriptor);
    if (this.#others.size >= OPEN_FILES_MAX) this.#others.clear();
    const others = Math.min(this.#others.get(ino) ?? Math.max(0, logged - size), logged);
    this.#others.set(ino, others);
    return Math.max(others + size, logged) + bytes > FILE_LIMITS.totalBytesMax ? FULL : undefined;
  }

  /** Whether a write to that path, which may be relative or a link, changes a replicated file. */
  replicates(given: string): boolean {
    return this.#isReplicated(canonicalPath(given));
  }

  /** Whether that directory is listed or local. */
  covers(given: string): boolean {
    return !this.#rules.isUnlisted(canonicalPath(given));
  }

  #isReplicated(file: string): boolean {
    return this.#rules.isListed(file) && !this.#rules.isLeftOut(file);
  }

  #isUnlisted({ file, stats }: Target, { isDirectory, isDatabase }: Change): boolean {
    if (!this.#rules.isUnlisted(file, isDatabase)) return false;
    if (stats === undefined) return !(isDirectory && this.#rules.leadsToNamed(file));
    return stats.isFile() ? !isOutput(stats) : stats.isDirectory() || stats.isSymbolicLink();
  }

  /** The kernel would refuse the removal only after everything in the directory had been deleted. */
  #checkPinned(find: () => Target | undefined): Refusal | undefined {
    const { pinned = [] } = this.#policy;
    const target = pinned.length > 0 ? find() : undefined;
    if (target === undefined || !pinned.includes(target.file)) return undefined;
    const reason = `${target.file} is a listed or local directory, which cannot be removed or replaced, like a mount point. Remove its entries instead, or list its parent`;
    return { code: "EBUSY", reason };
  }

  #checkRoom(target: Target, { size }: Change): Refusal | undefined {
    const isNew = target.stats === undefined;
    if (!(isNew || size) || !this.#policy.mayRefuse) return undefined;
    const { count, bytes } = this.#currentState();
    const growth = size ? size(sizeOf(target)) - sizeOf(target) : 0;
    if ((isNew || growth > 0) && bytes + Math.max(growth, 1) > FILE_LIMITS.totalBytesMax)
      return FULL;
    if (!isNew) return undefined;
    if (this.#stateMs - this.#recent.sinceMs > RECENT_MS)
      this.#recent = { sinceMs: this.#stateMs, base: count, created: 0 };
    const recent = this.#recent;
    recent.base = Math.min(recent.base, count);
    if (Math.max(count, recent.base + recent.created) >= FILE_LIMITS.filesMax) return FULL;
    recent.created += 1;
    return undefined;
  }

  #onUnlisted(file: string, { isDatabase }: Change): Refusal | undefined {
    const refuses = this.#policy.mayRefuse;
    this.#record({ file, isDatabase, kind: refuses ? "refused" : "written" });
    return refuses ? this.#refusalOf(file) : undefined;
  }

  #refusalOf(file: string): Refusal {
    const remedy = this.#policy.canList
      ? "List it in NORNICDB_FILES, or in NORNICDB_LOCAL_FILES if it need not survive"
      : "If it need not survive, or is in shared storage, list it in NORNICDB_LOCAL_FILES";
    const reason = `${file} is neither replicated nor local, so a failover would lose it. ${remedy}; nornicctl doctor prints the settings`;
    return { code: "EROFS", reason };
  }

  #currentState(): WriteState {
    const { stateFile } = this.#policy;
    const nowMs = systemClock.monotonicMs();
    if (nowMs - this.#stateMs >= STATE_AGE_MS_MAX) {
      this.#stateMs = nowMs;
      this.#state = attempt(() => JSON.parse(readFileSync(stateFile, "utf8"))) ?? this.#state;
    }
    return this.#state;
  }

  #record(finding: Omit<Finding, "atMs">): void {
    const { journal } = this.#policy;
    if (this.#recorded === undefined) {
      this.#recorded = new Map();
      for (const one of readFindings(journal)) this.#siblingsOf(one)?.add(one.file);
    }
    const siblings = this.#siblingsOf(finding);
    if (!siblings || siblings.has(finding.file) || siblings.size >= FILE_LIMITS.unlistedKeptMax)
      return;
    if (appendFindings(journal, [{ ...finding, atMs: systemClock.wallMs() }]))
      siblings.add(finding.file);
  }

  /** @returns undefined if the journal has a directory above the file, which stands for it */
  #siblingsOf({ file, kind }: Omit<Finding, "atMs">): Set<string> | undefined {
    const recorded = this.#recorded as Map<string, Set<string>>;
    const keyOf = (one: string): string => `${kind} ${path.dirname(one)}`;
    // The entries of a new directory tell what kind of directory it is. Deeper ones add nothing.
    for (let above = path.dirname(path.dirname(file)); above !== path.dirname(above);) {
      if (recorded.get(keyOf(above))?.has(above)) return undefined;
      above = path.dirname(above);
    }
    if (!recorded.has(keyOf(file)) && recorded.size < FILE_LIMITS.unlistedKeptMax)
      recorded.set(keyOf(file), new Set());
    return recorded.get(keyOf(file));
  }
}

const sizeOf = ({ stats }: Target): number => (stats?.isFile() ? stats.size : 0);

const statOf = (file: string): Stats | undefined =>
  attempt(() => lstatSync(file, { throwIfNoEntry: false }));

/** @returns undefined if the call changes nothing, as when it fails on any disk */
function locate(given: string, change: Change): Target | undefined {
  const { creates, modifies, isOfEntry } = change;
  let file = path.join(canonicalPath(path.dirname(given)), path.basename(given));
  if (DEVICE.test(file)) return undefined;
  let stats = statOf(file);
  if (stats?.isSymbolicLink() && !isOfEntry) {
    file = canonicalPath(file);
    stats = statOf(file);
  }
  if (stats === undefined) {
    const canCreate = creates === "with parents" || (creates && statOf(path.dirname(file)));
    return canCreate ? { file, stats } : undefined;
  }
  return (typeof modifies === "function" ? modifies(stats) : modifies)
    ? { file, stats }
    : undefined;
}

/** Gives the disk the log's files. Each pass leaves it at one cut. */

import { invariant } from "../../../base/index.ts";
import { nextTurn, systemClock } from "../../../runtime/node/time.ts";
import { type FileTotals, nameOf, pathBelow } from "../../../sqlite/format/files.ts";
import { unitOf } from "../../core/cut.ts";
import { isPaged, statOf } from "../../disk/read-disk.ts";
import type { Changes } from "../shared/changes.ts";
import type { MemberDeps, Stay } from "../shared/deps.ts";
import type { Place } from "../shared/directories.ts";
import { type Attempt, reconcile } from "./reconciler.ts";

const WORK_MS_PER_PAUSE = 5;

/** From level 14, also a path below one that was listed before. */
export function isSeeded(root: string, { roots, lastId }: FileTotals): boolean {
  const name = nameOf({ root, path: "" });
  return roots.some((one) =>
    lastId === undefined ? one === root : pathBelow(one, name) !== undefined,
  );
}

export class Following {
  /** The log's changes up to this index are pending or done. Undefined before the first scan. */
  seenIndex: number | undefined;
  readonly #deps: MemberDeps;
  readonly #changes: Changes;
  readonly #stay: Stay;
  readonly #only: readonly string[] | undefined;
  #pausedMs = 0;

  /** @param only - the roots that it covers, in place of those that the log knows */
  constructor(deps: MemberDeps, changes: Changes, stay: Stay, only?: readonly string[]) {
    this.#deps = deps;
    this.#changes = changes;
    this.#stay = stay;
    this.#only = only;
  }

  readonly pause = async (): Promise<void> => {
    if (systemClock.monotonicMs() - this.#pausedMs > WORK_MS_PER_PAUSE) {
      await nextTurn();
      this.#pausedMs = systemClock.monotonicMs();
    }
    this.#stay.signal.throwIfAborted();
  };

  /** Reports what the log has changed, or everything if the replica cannot say that. */
  noteLog(): void {
    const { replica, directories, record } = this.#deps;
    const totals = replica.files.totals();
    const { seenIndex = -1 } = this;
    if (totals.index === seenIndex) return;
    this.seenIndex = totals.index;
    if (totals.lastId !== undefined) directories.moveRecords();
    const before = directories.active.length;
    directories.active = directories.roots.filter(
      ({ name }) => this.#only?.includes(name) ?? isSeeded(name, totals),
    );
    const isIncremental = seenIndex >= totals.prunedIndex && seenIndex < totals.index;
    const isKnown = isIncremental && before === directories.active.length;
    if (!isKnown) this.#changes.reportAll();
    for (const row of isKnown ? replica.files.changedSince(seenIndex) : []) {
      const at = directories.placeOf(row);
      if (at && record.get(at)?.index !== replica.files.get(at)?.index)
        this.#changes.report(at.file);
    }
  }

  /**
   * Compares the pending paths. Those that must wait stay pending.
   * @returns the paths to publish
   */
  pass(phase: Attempt["phase"], isForced: boolean): Promise<Place[]> {
    const { replica, directories, paths, writers } = this.#deps;
    return replica.inSnapshot(async () => {
      this.#stay.signal.throwIfAborted();
      invariant(!this.#changes.isRunning, "FS-1: no pass writes over the changes of an instance");
      this.noteLog();
      await this.#changes.take(this.pause);
      const pending = paths.pending();
      if (pending.length === 0) return [];
      const isAlone = writers.pids().length === 0;
      // A command of `run --once` must see one cut.
      if (!isAlone && !isForced) return [];
      for (const file of pending) if (!directories.placeAt(file)) paths.settle(file);
      const places = pending.flatMap((file) => directories.placeAt(file) ?? []);
      return this.reconcileAll(places, { phase, isForced, isAlone });
    });
  }

  /**
   * Removals come first, from the deepest path on, so that a file can take the place of a directory.
   * Side files come last, so that they can leave with their database.
   */
  async reconcileAll(
    places: readonly Place[],
    options: Pick<Attempt, "phase" | "isForced" | "isAlone">,
  ): Promise<Place[]> {
    const attempt = { ...this.#stay, ...options, pause: this.pause };
    const [gone, present, sides, published]: [Place[], Place[], Place[], Place[]] = [
      [],
      [],
      [],
      [],
    ];
    for (const at of places.toSorted((a, b) => (a.file < b.file ? -1 : 1))) {
      if (isBesideDatabase(at)) sides.push(at);
      else (this.#deps.replica.files.get(at)?.content ? present : gone).push(at);
    }
    for (const at of [...gone.reverse(), ...present, ...sides]) {
      const result = await reconcile(this.#deps, at, attempt);
      if (result === "publish") published.push(at);
      if (result !== "later") this.#deps.paths.settle(at.file);
      await this.pause();
    }
    return published;
  }
}

function isBesideDatabase({ file }: Place): boolean {
  try {
    return unitOf(file) !== file && isPaged(statOf(unitOf(file)));
  } catch {
    return false;
  }
}

import type { History, PointObject, Segment } from "../../backup/catalog.ts";
import { BackupError } from "../../backup/errors.ts";
import {
  type RecoveryPlan,
  readRange,
  readSegments,
  requireSegments,
} from "../../backup/recovery/plan.ts";
import { chooseHistory } from "../../backup/recovery/target.ts";
import type { Repository } from "../../backup/repository.ts";
import { historyUpTo } from "../../replication/history/index.ts";
import type { Entry } from "../../replication/ports/index.ts";
import { BACKUP, type Copies, type Copy, committedCopy, type UnknownCopy } from "./copy.ts";
import { type Chain, endOf } from "./select-chain.ts";

export function unreadableBackup(reason: string, remedy: string | undefined): UnknownCopy {
  return {
    name: BACKUP,
    place: "backup",
    reason,
    remedy: remedy ?? "correct the backup's settings",
  };
}

/** The copies in the current history of a backup, without the objects that have failed `verify`. */
export class BackupCopies implements Copies {
  readonly repository: Repository;
  unknown: readonly UnknownCopy[] = [];
  #history: History | undefined;
  readonly #verified = new Set<string>();

  private constructor(repository: Repository) {
    this.repository = repository;
  }

  static async list(repository: Repository): Promise<BackupCopies> {
    const backup = new BackupCopies(repository);
    try {
      const catalog = await repository.catalog();
      if (catalog.histories.length > 0)
        backup.#history = chooseHistory(catalog, repository.store.url, {});
    } catch (error) {
      backup.#giveUp(error);
    }
    return backup;
  }

  get copies(): readonly Copy[] {
    const history = this.#history;
    if (history === undefined) return [];
    const copyOf = (name: string, kind: Copy["kind"], index: number): Copy =>
      committedCopy(
        { name, place: "backup", holder: BACKUP },
        kind,
        historyUpTo(history.log, index),
      );
    const read: Copy["read"] = (after, upTo) =>
      readRange(requireSegments(history, after, upTo), this.repository, after, upTo);
    return [
      copyOf(BACKUP, "evidence", history.end.index),
      ...history.snapshots.map(({ index }) => copyOf("backup/snapshot", "state", index)),
      ...runsOf(history.segments).map(({ last, ...run }) => ({
        ...copyOf("backup/log", "entries", last),
        ...run,
        read,
      })),
    ];
  }

  get endTimeMs(): number | undefined {
    return this.#history?.end.timeMs;
  }

  /** The last change of membership; undefined if the retained log has none. */
  async lastConfig(): Promise<Entry | "unreadable" | undefined> {
    const { segments = [] } = this.#history ?? {};
    const mixed = segments.filter(({ first, index, commands }) => commands <= index - first);
    try {
      for await (const { entries } of readSegments(mixed.reverse(), this.repository)) {
        const found = entries.findLast(({ kind }) => kind === "config");
        if (found !== undefined) return found;
      }
      return undefined;
    } catch (error) {
      if (error instanceof BackupError) return "unreadable";
      throw error;
    }
  }

  /** The plan that loads only the snapshot at this index, which is among `copies`. */
  snapshotAt(position: number): RecoveryPlan {
    const { id, snapshots } = this.#history as History;
    const snapshot = snapshots.findLast(({ index }) => index === position) as PointObject;
    return { timeline: id, snapshot, segments: [], position };
  }

  /**
   * Downloads the objects that a chain needs.
   * @returns false if one is unreadable. `copies` has then changed, and the caller selects again.
   */
  async verify(chain: Chain): Promise<boolean> {
    const isNew = ({ name }: PointObject): boolean => !this.#verified.has(name);
    for (const [at, { place, kind, history }] of chain.entries()) {
      if (place !== "backup") continue;
      const after = endOf(chain.slice(0, at)).last;
      const snapshots = kind === "state" ? [this.snapshotAt(history.last).snapshot] : [];
      const segments =
        kind === "state" ? [] : requireSegments(this.#history as History, after, history.last);
      try {
        for (const { name } of snapshots.filter(isNew)) {
          for await (const _ of (await this.repository.open(name)).body);
          this.#verified.add(name);
        }
        for await (const { segment } of readSegments(segments.filter(isNew), this.repository))
          this.#verified.add(segment.name);
      } catch (error) {
        this.#exclude([...snapshots, ...segments].find(isNew), error);
        return false;
      }
    }
    return true;
  }

  #exclude(object: PointObject | undefined, error: unknown): void {
    const history = this.#history as History;
    const { code } = Object(error);
    if (code !== "BACKUP_CORRUPT" && code !== "BACKUP_MISSING") this.#giveUp(error);
    else
      this.#history = {
        ...history,
        snapshots: history.snapshots.filter((one) => one !== object),
        segments: history.segments.filter((one) => one !== object),
      };
  }

  /** The end of a listed backup stays known, so that a plan without it can count the loss. */
  #giveUp(error: unknown): void {
    if (!(error instanceof BackupError)) throw error;
    const hint = error.needsTarget ? `use nornicctl restore: ${error.hint}` : error.hint;
    this.unknown = [unreadableBackup(error.message, hint)];
    this.#history &&= { ...this.#history, snapshots: [], segments: [] };
  }
}

interface Run {
  readonly after: number;
  last: number;
  lastWrite: number;
}

/** The ranges of entries that have no gap. */
function runsOf(segments: readonly Segment[]): Run[] {
  const runs: Run[] = [];
  for (const { first, index, commands } of segments) {
    const after = first - 1;
    if (after > (runs.at(-1)?.last ?? -1)) runs.push({ after, last: after, lastWrite: after });
    const run = runs.at(-1) as Run;
    run.last = Math.max(run.last, index);
    if (commands > 0) run.lastWrite = Math.max(run.lastWrite, index);
  }
  return runs;
}

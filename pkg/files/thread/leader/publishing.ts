/** While the disk is the application's: takes cuts for those who wait, and after any change. */

import { invariant } from "../../../base/index.ts";
import { messageOf } from "../../../base/message-of.ts";
import { isDiskRefusal } from "../../../replication/core/disk-conditions.ts";
import { ReplicationError } from "../../../replication/errors.ts";
import { type Cancel, delay } from "../../../runtime/index.ts";
import { nextTurn, systemClock, systemTimers } from "../../../runtime/node/time.ts";
import { CorruptFiles } from "../../../sqlite/file/file-tables.ts";
import { nameOf } from "../../../sqlite/format/files.ts";
import { type Cut, unitOf } from "../../core/cut.ts";
import { NO_STAMP } from "../../disk/read-disk.ts";
import { belongsToDatabase } from "../../disk/side-files.ts";
import { FILE_LIMITS } from "../../limits.ts";
import type { Following } from "../follower/following.ts";
import type { Changes } from "../shared/changes.ts";
import type { MemberDeps, Stay } from "../shared/deps.ts";
import { LostDirectory, type Place } from "../shared/directories.ts";
import { isRacy, writtenAs } from "../shared/record.ts";
import { Superseded } from "../shared/replica-access.ts";
import { sharedFault } from "../shared/root.ts";
import { Cutter, type TakenCut } from "./cutter.ts";
import type { PathReading } from "./path-reader.ts";
import { Publisher, type Sending, Unloggable, unloggablePath } from "./publisher.ts";
import { Scanner } from "./scanner.ts";
import { Stager } from "./stager.ts";

/**
 * - `commit`: fails with the first entry that does, as its own would.
 * - `response`: a lost quorum only delays it.
 * - `stop`: follows the instance.
 * - `start`: precedes the instance, and always has an entry.
 */
export type Purpose = "commit" | "response" | "stop" | "start";

interface Waiter {
  readonly purpose: Purpose;
  readonly done: PromiseWithResolvers<void>;
}

/** The instance would keep writing to the former file, so it restarts. */
export class ReplacedInUse extends Unloggable {}

export interface PublishingDeps extends MemberDeps {
  readonly changes: Changes;
  readonly following: Following;
  /** Why no cut may be logged, by the unlisted writes that have been reported. */
  obstacle(): string | undefined;
  /** The instance must end. */
  onFailure(error: Error): void;
}

export class Publishing {
  readonly stager: Stager;
  readonly #deps: PublishingDeps;
  readonly #stay: Stay;
  readonly #cutter: Cutter;
  readonly #scanner: Scanner;
  #waiters: Waiter[] = [];
  #served: Waiter[] = [];
  #running: Promise<void> | undefined;
  #failure: Error | undefined;
  #cancelGathering: Cancel | undefined;
  #earliestMs = 0;
  #scanMs = systemClock.monotonicMs() + FILE_LIMITS.rescanMs;
  #scanning: Promise<void> | undefined;
  /** An entry has failed, and may still take effect. */
  #isInDoubt = false;
  readonly #sending: Sending;

  constructor(deps: PublishingDeps, stay: Stay) {
    this.#deps = deps;
    this.#stay = stay;
    const all = (): Waiter[] => [...this.#served, ...this.#waiters];
    const sending = {
      ...stay,
      isAwaited: () => all().some(({ purpose }) => purpose === "commit"),
      onFailure: (error: unknown): void => {
        this.#isInDoubt = true;
        for (const { purpose, done } of all())
          if (purpose === "commit") done.reject(notLogged(messageOf(error)));
      },
    };
    this.#sending = sending;
    this.stager = new Stager(deps, sending, this.#pause);
    this.#cutter = new Cutter(deps, sending, this.stager);
    const barrier = (): Promise<void> => this.barrier("response");
    this.#scanner = new Scanner({ ...deps, pause: this.#pause, barrier });
    stay.signal.addEventListener("abort", () =>
      this.#end(notLogged("this member no longer leads")),
    );
  }

  /** Resolves when no cut is being taken. */
  get ended(): Promise<void> {
    return this.#running ?? Promise.resolve();
  }

  /** FS-4: resolves when every earlier change is in a committed cut. */
  barrier(purpose: Purpose): Promise<void> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    const done = Promise.withResolvers<void>();
    this.#waiters.push({ purpose, done });
    this.#wake();
    return done.promise;
  }

  onEvent(): void {
    if (this.#failure !== undefined || this.#cancelGathering !== undefined) return;
    const ms = Math.max(FILE_LIMITS.gatherMs, this.#earliestMs - systemClock.monotonicMs());
    this.#cancelGathering = systemTimers.after(ms, () => {
      this.#cancelGathering = undefined;
      this.#earliestMs = systemClock.monotonicMs() + FILE_LIMITS.intervalMs;
      if (!this.#deps.changes.isEmpty || this.#wantsSweep) this.#wake();
    });
  }

  onEdited(file: string): void {
    if (this.#deps.directories.placeAt(file) === undefined) return;
    this.#deps.paths.set(file, "isEdited", true);
    this.#deps.changes.report(file);
  }

  onTick(): void {
    const { changes } = this.#deps;
    if (this.#failure !== undefined) return;
    try {
      changes.poll({ withMounts: true });
    } catch (error) {
      if (error instanceof LostDirectory) this.#fail(error);
      return;
    }
    if (this.#running === undefined && this.#hasOtherEntries) this.#wake();
    if (!changes.isEmpty || this.#wantsSweep) this.onEvent();
    if (systemClock.monotonicMs() >= this.#scanMs) this.#scanning ??= this.scan().catch(() => {});
  }

  /** Finds the changes that gave no event, beside the cuts. */
  async scan(): Promise<void> {
    const { replica } = this.#deps;
    await this.#scanning;
    try {
      await replica.open();
      await this.#scanner.scan();
      this.#cutter.mayHaveGarbage ||= replica.files.hasUnusedChunks();
    } finally {
      this.#scanning = undefined;
      this.#scanMs = systemClock.monotonicMs() + FILE_LIMITS.rescanMs;
    }
  }

  get #wantsSweep(): boolean {
    return this.#cutter.mayHaveGarbage && !this.stager.isBusy;
  }

  get #hasOtherEntries(): boolean {
    const { replica, following } = this.#deps;
    try {
      return replica.files.changedSince(following.seenIndex ?? 0, this.#stay.source).length > 0;
    } catch {
      return true;
    }
  }

  /** Work beside the cuts must not prolong a suspension. */
  readonly #pause = async (): Promise<void> => {
    await nextTurn();
    while (this.#cutter.isSuspending) await delay(systemTimers, 1);
    this.#stay.signal.throwIfAborted();
  };

  #wake(): void {
    this.#running ??= this.#run();
  }

  async #run(): Promise<void> {
    const { host, changes } = this.#deps;
    do {
      const served = this.#waiters.splice(0);
      this.#served = served;
      try {
        await this.#takeCut(new Set(served.map(({ purpose }) => purpose)));
        for (const { done } of served) done.resolve();
      } catch (error) {
        if (this.#failure !== undefined) break;
        const isFinal = [Unloggable, LostDirectory, CorruptFiles].some(
          (one) => error instanceof one,
        );
        if (isFinal) this.#fail(error as Error);
        else if (error instanceof Superseded) {
          this.#waiters.unshift(...served);
          await delay(systemTimers, FILE_LIMITS.retryMs);
        } else if (isDiskRefusal(error)) for (const { done } of served) done.reject(error);
        else {
          for (const { done } of served) done.reject(notLogged(messageOf(error)));
          changes.reportAll();
          host.log("error", "files_failed", `[files] A cut failed: ${messageOf(error)}`);
        }
      }
      this.#served = [];
    } while (this.#waiters.length > 0);
    this.#running = undefined;
  }

  async #takeCut(purposes: ReadonlySet<Purpose>): Promise<void> {
    const { changes, directories, paths, replica } = this.#deps;
    // Otherwise a cut that equals the replica would need no entry, and the older one would follow it.
    if (this.#isInDoubt) await new Publisher(this.#deps, this.#sending).finish({});
    await replica.open();
    await this.#followOthers();
    const readMs = systemClock.wallMs();
    const sweeps = this.#wantsSweep;
    if (sweeps) this.#cutter.mayHaveGarbage = false;
    const waitedMs = (file: string): number =>
      systemClock.monotonicMs() - (paths.pendingSinceMs(file) ?? systemClock.monotonicMs());
    const { mappings } = this.#cutter.reader;
    const taken = await this.#cutter.take({
      pending: [...paths.pending(), ...paths.having("isVolatile"), ...paths.having("isMapped")],
      placeAt: (file) => directories.placeAt(file),
      async changes({ readings, phase }, pause) {
        await changes.watcher.passBarrier();
        for (const file of mappings.refresh({ isNewCut: phase === "new" })) changes.report(file);
        return changes.take(pause, readings, phase === "suspended");
      },
      accepts: (cut) => this.#accepts(cut, purposes, waitedMs),
      // FS-11: an entry at each start tells the other members that their disks are outdated.
      extra: purposes.has("start") ? { seeded: [] } : sweeps ? { sweeps } : undefined,
    });
    this.#isInDoubt = false;
    if (taken === undefined) return;
    this.#settle(taken);
    // The cut is committed, and the loss of its record is safe, so no response waits for that.
    if (taken.logged.length > 0 && purposes.has("response")) {
      for (const { purpose, done } of this.#served) if (purpose === "response") done.resolve();
      await nextTurn();
    }
    this.#record(taken.logged, readMs);
  }

  /** Writes what an operator has published. */
  async #followOthers(): Promise<void> {
    const { replica, directories, following } = this.#deps;
    const { source } = this.#stay;
    const look = (): readonly [number, Place[]] => {
      const { index } = replica.files.totals();
      const { seenIndex = index } = following;
      const rows = index === seenIndex ? [] : replica.files.changedSince(seenIndex, source);
      return [index, rows.flatMap((row) => directories.placeOf(row) ?? [])];
    };
    let [index, places] = look();
    if (places.length > 0)
      await replica.inSnapshot(async () => {
        [index, places] = look();
        const { openFiles } = this.#cutter.reader;
        openFiles.expire();
        const used = places.find(({ file }) => belongsToDatabase(file) || openFiles.find(file));
        if (used) throw new ReplacedInUse(`an operator has replaced ${nameOf(used)}`);
        await following.reconcileAll(places, { phase: "running", isForced: true, isAlone: false });
      });
    following.seenIndex = index;
  }

  #accepts(
    { readings, unread }: Cut<PathReading>,
    purposes: ReadonlySet<Purpose>,
    waitedMs: (file: string) => number,
  ): boolean {
    const { changes, directories, following, paths, replica } = this.#deps;
    // FS-5: a loss is reported once, and a tick may have received it while this cut was read.
    if (this.#failure !== undefined) throw this.#failure;
    const obstacle = this.#deps.obstacle();
    if (obstacle !== undefined) throw new Unloggable(obstacle);
    invariant(changes.isRunning, "only the application's disk is published");
    const all = [...readings.values()];
    if (all.some(({ base }) => base > (following.seenIndex ?? 0)))
      throw new Superseded("another member has published a file");
    // Its paths have no readings.
    const shared = directories.roots.find(({ isShared }) => isShared);
    if (shared) throw unloggablePath(sharedFault(shared));
    invariant(
      paths
        .pending()
        .every((file) => readings.has(file) || unread.has(file) || !directories.placeAt(file)),
      "FS-4: a cut leaves out no change that it has taken",
    );
    const removed = all.flatMap(({ at, content, base, kind }) => {
      const before = content || base === 0 || kind !== "read" ? undefined : replica.files.get(at);
      return before?.content ? { at, kind: before.content.kind } : [];
    });
    if (removed.length > 0) changes.poll({ withMounts: true });
    const isRecent = ({ at, kind }: (typeof removed)[number]): boolean =>
      kind === "directory" && waitedMs(at.file) < FILE_LIMITS.deferMs;
    return purposes.size > 0 || !removed.some(isRecent);
  }

  #settle({ cut, logged }: TakenCut): void {
    const { paths } = this.#deps;
    for (const [{ at, cursor, content, isVolatile }, version] of logged) {
      const { file } = at;
      const cause = "a program outside the application keeps changing it";
      const isTorn = cut.externallyModified.has(unitOf(file));
      paths.settle(file);
      paths.set(file, "fault", isTorn ? { kind: "torn", path: nameOf(at), cause } : undefined);
      paths.set(file, "isVolatile", isVolatile || undefined);
      paths.set(file, "cursor", cursor && version && { ...cursor, index: version.index });
      if (content === undefined) paths.set(file, "slow", undefined);
    }
    const nowMs = systemClock.monotonicMs();
    for (const file of cut.unread) paths.markPending(file, nowMs);
  }

  #record(logged: TakenCut["logged"], readMs: number): void {
    const { record } = this.#deps;
    const known = logged.filter(([{ at }, version]) => version || record.get(at));
    if (known.length === 0) return;
    record.atOnce(() => {
      for (const [{ at, stamp, cursor, content, isVolatile }, version] of known) {
        const found = content === undefined ? NO_STAMP : stamp;
        const needsRecheck = isVolatile || cursor?.appender !== undefined || isRacy(found, readMs);
        record.set(at, version && writtenAs(version, found, { needsRecheck }));
      }
    });
  }

  #fail(error: Error): void {
    this.#end(Object.assign(notLogged(error.message), { cause: error }));
    this.#deps.onFailure(error);
  }

  #end(error: Error): void {
    this.#failure ??= error;
    this.#cancelGathering?.();
    for (const { done } of [...this.#served, ...this.#waiters.splice(0)]) done.reject(error);
  }
}

export function notLogged(cause: string): ReplicationError {
  const message = `nothing was written, because a changed file must be replicated first, and could not be: ${cause}`;
  return new ReplicationError("NO_LEADER", message);
}

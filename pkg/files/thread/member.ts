/** Keeps one member's listed paths and the log in agreement. It runs in a thread of its own. */

import { mkdirSync, rmSync } from "node:fs";
import path from "node:path";
import { messageOf } from "../../base/message-of.js";
import { replicatedFilesDirectory, setAsideFilesDirectory } from "../../data-dir/layout.js";
import { isDiskRefusal } from "../../replication/core/disk-conditions.js";
import { ReplicationError } from "../../replication/errors.js";
import type { Cancel } from "../../runtime/index.js";
import {
  nextTurn,
  repeatInBackground,
  systemClock,
  systemTimers,
} from "../../runtime/node/time.js";
import type { Phase } from "../core/view.js";
import { type Pause, statOf } from "../disk/read-disk.js";
import { SetAside } from "../disk/set-aside.js";
import { FILE_LIMITS } from "../limits.js";
import { ListedPaths } from "../listed-paths.js";
import type { Fault, FilesHost, FilesSetup, MemberStatus } from "../protocol.js";
import { randomName } from "../random-name.js";
import { Changes, keyOf, statIfReadable } from "./changes.js";
import { type ListedFile, listLogged, listSetAside, type SetAsideEntry } from "./listing.js";
import { PowerLoss } from "./power-loss.js";
import { publishSet } from "./publish-set.js";
import { Publisher } from "./publisher.js";
import { nameOf, type Place, Reconciler, type Result } from "./reconciler.js";
import { FileRecord } from "./record.js";
import { ReplicaAccess } from "./replica-access.js";
import { ABSENT, Root } from "./root.js";
import { type Urgent, WorkQueue } from "./work-queue.js";

const ATTEMPTS_MAX = 3;
const TICKS_PER_REPORT = 4;

/** One stay in a phase. `starting` continues as `running`. */
interface Stay {
  phase: Phase;
  readonly term: number | undefined;
  readonly source: string;
  /** The roots that it covers. Undefined: those that the log knows. */
  readonly only?: readonly string[] | undefined;
  readonly controller: AbortController;
  /** The log's changes up to this index are in the queue. Undefined before the first scan. */
  seenIndex: number | undefined;
  knownRoots: readonly string[];
  nextScanMs: number;
  isForced: boolean;
}

export class FileMember {
  readonly #host: FilesHost;
  readonly #paths: ListedPaths;
  readonly #roots: ReadonlyMap<string, Root>;
  readonly #replica: ReplicaAccess;
  readonly #record: FileRecord;
  readonly #powerLoss: PowerLoss;
  readonly #setAside: SetAside;
  readonly #reconciler: Reconciler;
  readonly #changes: Changes;
  readonly #queue = new WorkQueue();
  readonly #faults = new Map<string, Fault>();
  /** The paths that a full disk has refused. Each commit waits for them again. */
  readonly #refused = new Set<string>();
  readonly #cancelTicks: Cancel;
  /** Undefined while it is unknown which member runs the next instance. */
  #stay: Stay | undefined;
  /** The end of the operations that use the queue, which run one at a time. */
  #tail: Promise<unknown> = Promise.resolve();
  #isWorkScheduled = false;
  #cancelGathering: Cancel | undefined;
  /** The postponed path that is being transferred. */
  #background: Pick<Urgent, "key" | "sinceMs"> | undefined;
  #ticks = 0;

  /** @throws ReplicationError `INVALID` if the settings are, or another member has a listed path */
  constructor(setup: FilesSetup, host: FilesHost) {
    const directory = replicatedFilesDirectory(setup);
    const temporaryDir = path.join(directory, "copies");
    this.#host = host;
    this.#paths = new ListedPaths(setup);
    rmSync(temporaryDir, { recursive: true, force: true });
    mkdirSync(temporaryDir, { recursive: true, mode: 0o700 });
    const record = new FileRecord(path.join(directory, "record.db"));
    this.#record = record;
    this.#roots = new Map(this.#paths.roots.map((one) => [one.name, new Root(one)]));
    for (const root of this.#roots.values()) {
      root.attach();
      if (root.defect === "shared") throw sharedError(root);
      root.isTrusted = [root.identity, ABSENT].includes(record.state(stateOf(root)) ?? "");
    }
    const replica = new ReplicaAccess(setup.replica, host);
    this.#replica = replica;
    this.#powerLoss = new PowerLoss(record);
    this.#setAside = new SetAside(setAsideFilesDirectory(setup));
    this.#reconciler = new Reconciler({
      ...{ host, replica, record, temporaryDir, reserveBytes: setup.reserveBytes },
      setAside: this.#setAside,
      powerLoss: this.#powerLoss,
    });
    this.#changes = new Changes({
      ...{ replica, record, paths: this.#paths, roots: this.#roots, queue: this.#queue },
      reconciler: this.#reconciler,
      faults: this.#faults,
      barrierFile: path.join(directory, "barrier"),
      isRunning: () => this.#stay?.phase === "running",
      onEvent: () => {
        this.#cancelGathering ??= systemTimers.after(FILE_LIMITS.gatherMs, () => this.#wake());
      },
    });
    this.#cancelTicks = repeatInBackground(FILE_LIMITS.tickMs, () => this.#onTick());
  }

  /** The listed paths that the log does not know yet. */
  async newRoots(): Promise<string[]> {
    const { roots } = (await this.#replica.get()).totals();
    return [...this.#roots.keys()].filter((name) => !roots.includes(name));
  }

  /** Publishes those of this member's files that the log lacks. */
  async seed(roots: readonly string[], term: number | undefined): Promise<void> {
    const stay = this.#enter("seeding", term, roots);
    await this.#exclusive(() => this.#compareAll(stay));
    for (const root of this.#rootsOf(stay)) this.#recordRoot(root, true);
    if (this.#stay === stay) this.suspend();
  }

  async markSeeded(seeded: readonly string[], term: number): Promise<void> {
    const refusal = await this.#publisher(this.#enter("seeding", term, [])).flush({ seeded });
    if (refusal !== undefined) throw refusal;
  }

  /**
   * Gives the disk the log's files, and from then on publishes its changes.
   * @throws Error if the disk lacks one of them
   */
  async start(term: number): Promise<void> {
    const stay = this.#enter("starting", term);
    await this.#exclusive(() => this.#compareAll(stay));
    const shared = [...this.#roots.values()].find(({ defect }) => defect === "shared");
    const fault = [...this.#faults.values()].find(({ kind }) => kind === "unwritable");
    if (shared ?? fault) this.suspend();
    if (shared) throw sharedError(shared);
    if (fault) throw new Error(`${fault.path} cannot be written: ${fault.cause}`);
    this.#settle(stay, true);
    stay.phase = "running";
    this.#changes.reportAll();
  }

  /** Keeps the disk current while another member leads. */
  async idle(): Promise<void> {
    const stay = this.#enter("idle", undefined);
    await this.#exclusive(() => this.#compareAll(stay));
    this.#settle(stay, false);
  }

  /** Leaves the disk and the log alone. */
  suspend(): void {
    this.#stay?.controller.abort();
    this.#stay = undefined;
    this.#queue.failWaiters(notLogged("this member no longer leads"));
    this.#queue.clear();
    this.#refused.clear();
    this.#changes.watcher.forgetAll();
  }

  setPids(pids: readonly number[]): void {
    this.#changes.openFiles.pids = pids;
  }

  /** FS-4: resolves when the small, closed files that have changed before this call are logged. */
  async barrier(pids: readonly number[]): Promise<void> {
    this.setPids(pids);
    await this.#changes.watcher.passBarrier();
    const stay = this.#stay;
    if (stay?.phase !== "running") throw notLogged("this member no longer leads");
    this.#triage(stay);
    for (const key of this.#refused) this.#changes.enqueue(key);
    const logged = this.#queue.awaitUrgent();
    if (logged !== undefined) this.#wake();
    return logged;
  }

  /**
   * Finishes every pending change now.
   * @returns how many files this member has set aside since it started
   */
  async drain(): Promise<number> {
    await this.#changes.watcher.passBarrier();
    const stay = this.#stay;
    if (stay === undefined) return this.#setAside.movedCount;
    await this.#exclusive(async () => {
      stay.isForced = true;
      try {
        await this.#work(stay);
        // Space may have returned, or a file that was set aside may have been in the way.
        for (const [key, { kind }] of this.#faults)
          if (kind !== "unwatched") this.#changes.enqueue(key);
        await this.#work(stay);
      } finally {
        stay.isForced = false;
      }
    });
    return this.#setAside.movedCount;
  }

  /** @returns the published paths */
  publish(set: string, names: readonly string[]): Promise<string[]> {
    const publisher = new Publisher({
      ...{ host: this.#host, replica: this.#replica, source: randomName(), term: undefined },
      signal: new AbortController().signal,
      isAwaited: () => false,
      onFailure(error) {
        throw error;
      },
    });
    const placeOf = (at: Parameters<typeof keyOf>[0]): Place | undefined =>
      this.#changes.placeOf(keyOf(at));
    const deps = { replica: this.#replica, reconciler: this.#reconciler, setAside: this.#setAside };
    return publishSet({ ...deps, publisher, placeOf }, set, names);
  }

  /** A snapshot or an import replaces the replica, so everything is compared again. */
  closeReplica(): void {
    this.#replica.close();
    if (this.#stay !== undefined) this.#stay.seenIndex = undefined;
  }

  async status(): Promise<MemberStatus> {
    const { count, bytes } = (await this.#replica.get()).totals();
    const pending = [...this.#queue.pending(), ...(this.#background ? [this.#background] : [])];
    const oldest = pending.reduce((a, b) => (a && a.sinceMs <= b.sinceMs ? a : b), pending[0]);
    const place = oldest && this.#changes.placeOf(oldest.key);
    const faults: Fault[] = [];
    const faultCounts: Partial<Record<Fault["kind"], number>> = {};
    const ofRoots = [...this.#roots.values()].flatMap((root) => faultOf(root) ?? []);
    for (const fault of [...ofRoots, ...this.#faults.values()]) {
      const number = (faultCounts[fault.kind] ?? 0) + 1;
      faultCounts[fault.kind] = number;
      if (number <= FILE_LIMITS.namedMax) faults.push(fault);
    }
    return {
      ...{ count, bytes, faults, faultCounts, pending: pending.length },
      lagMs: oldest ? Math.round(systemClock.monotonicMs() - oldest.sinceMs) : 0,
      oldest: place ? nameOf(place) : null,
      transfer: this.#reconciler.transfer,
      setAside: this.#setAside.unreviewedSets(),
    };
  }

  /** The files and links of the log, also under paths that this member does not list. */
  async list(): Promise<ListedFile[]> {
    return listLogged(await this.#replica.get());
  }

  listSetAside(): SetAsideEntry[] {
    return listSetAside(this.#setAside);
  }

  /** Does not wait for the current operation, which may be waiting for a leader. */
  close(): void {
    this.suspend();
    this.#cancelTicks();
    this.#changes.watcher.close();
    this.#replica.close();
    for (const root of this.#roots.values()) root.detach();
    this.#powerLoss.recordStop();
    this.#record.close();
  }

  #enter(phase: Phase, term: number | undefined, only?: readonly string[]): Stay {
    this.suspend();
    this.#faults.clear();
    this.#stay = {
      ...{ phase, term, only, source: randomName(), controller: new AbortController() },
      ...{ seenIndex: undefined, knownRoots: [], isForced: false },
      nextScanMs: systemClock.monotonicMs() + FILE_LIMITS.rescanMs,
    };
    return this.#stay;
  }

  #rootsOf({ only, knownRoots }: Stay): Root[] {
    return [...this.#roots.values()].filter(({ name }) => (only ?? knownRoots).includes(name));
  }

  #settle(stay: Stay, isTrusted: boolean): void {
    this.#checkRoots(stay);
    for (const root of this.#rootsOf(stay)) this.#recordRoot(root, isTrusted);
    this.#powerLoss.settle();
  }

  #recordRoot(root: Root, isTrusted: boolean): void {
    root.isTrusted = isTrusted;
    this.#record.setState(stateOf(root), root.identity);
  }

  #exclusive<T>(operation: () => Promise<T>): Promise<T> {
    const result = this.#tail.then(operation);
    this.#tail = result.catch(() => {});
    return result;
  }

  #onTick(): void {
    this.#ticks += 1;
    this.#wake();
    if (this.#ticks % TICKS_PER_REPORT !== 0) return;
    this.status().then(
      (status) => this.#host.report(status),
      () => {},
    );
  }

  #wake(): void {
    this.#cancelGathering?.();
    this.#cancelGathering = undefined;
    const stay = this.#stay;
    if (stay?.phase !== "running" && stay?.phase !== "idle") return;
    // A long transfer takes urgent paths in its pauses.
    if (stay.phase === "running") this.#triage(stay);
    if (this.#isWorkScheduled) return;
    this.#isWorkScheduled = true;
    this.#exclusive(() => {
      this.#isWorkScheduled = false;
      return this.#work(stay);
    }).catch((error: unknown) => {
      if (stay.controller.signal.aborted) return;
      this.#queue.failWaiters(notLogged(messageOf(error)));
      this.#changes.reportAll();
      this.#host.log("error", "files_failed", `[files] A comparison failed: ${messageOf(error)}`);
    });
  }

  #triage(stay: Stay): void {
    this.#checkRoots(stay);
    this.#changes.triage();
  }

  /** No watch covers a listed path itself, because its parent may not exist. */
  #checkRoots(stay: Stay): void {
    for (const root of this.#rootsOf(stay)) {
      const at = { root: root.name, path: "" };
      try {
        if (!root.isInPlace && stay.phase === "running") root.defect ??= "replaced";
        else if (!root.isInPlace || (root.defect && stay.phase !== "running")) {
          root.isTrusted &&= root.isInPlace;
          root.detach();
          this.#changes.watcher.forget(root.absolute);
        }
        if (root.defect !== undefined) continue;
        const stats = statOf(root.absolute);
        if (root.attach(stats) && stay.phase === "running") this.#recordRoot(root, true);
        const isKnown = stats?.isDirectory()
          ? this.#changes.watcher.isWatching(root.absolute, stats.ino)
          : this.#reconciler.isRecorded({ ...at, listed: root, file: root.absolute }, stats);
        if (!isKnown && !this.#faults.has(keyOf(at))) this.#changes.enqueue(keyOf(at));
      } catch (error) {
        this.#faults.set(keyOf(at), { kind: "skipped", path: root.name, cause: messageOf(error) });
      }
    }
  }

  async #compareAll(stay: Stay): Promise<void> {
    await this.#followLog(stay);
    this.#checkRoots(stay);
    await this.#runUrgent(stay);
  }

  async #work(stay: Stay): Promise<void> {
    await this.#followLog(stay);
    this.#triage(stay);
    await this.#runUrgent(stay);
    const pause = async (): Promise<void> => {
      await this.#pause(stay);
      await this.#runUrgent(stay);
    };
    await this.#runPostponed(stay, pause);
    if (systemClock.monotonicMs() < stay.nextScanMs) return;
    for (const { name } of this.#rootsOf(stay)) {
      const at = this.#activePlace(stay, keyOf({ root: name, path: "" }));
      if (at) await this.#changes.scan(at, pause, (key) => this.#changes.enqueue(key));
    }
    stay.nextScanMs = systemClock.monotonicMs() + FILE_LIMITS.rescanMs;
    const isQuiet = [...this.#queue.pending()].length === 0;
    if (stay.phase === "running" && isQuiet && (await this.#replica.get()).hasUnusedChunks())
      await this.#publisher(stay).flush({ sweeps: true });
  }

  /** Queues what other members have published, or every root if the replica cannot say that. */
  async #followLog(stay: Stay): Promise<void> {
    const files = await this.#replica.get();
    stay.controller.signal.throwIfAborted();
    const { index, prunedIndex, roots } = files.totals();
    const { seenIndex = -1, knownRoots } = stay;
    if (index === seenIndex) return;
    stay.seenIndex = index;
    stay.knownRoots = roots;
    const nowMs = systemClock.monotonicMs();
    const isIncremental = seenIndex >= prunedIndex && seenIndex < index;
    for (const { name } of this.#rootsOf(stay)) {
      if (!isIncremental || !knownRoots.includes(name))
        this.#queue.addUrgent(keyOf({ root: name, path: "" }), true, nowMs);
    }
    for (const at of isIncremental ? files.changedSince(seenIndex) : []) {
      if (this.#record.get(at)?.index !== files.get(at)?.index)
        this.#queue.addUrgent(keyOf(at), false, nowMs);
    }
  }

  async #runUrgent(stay: Stay): Promise<void> {
    const pause = (): Promise<void> => this.#pause(stay);
    const publisher = this.#publisher(stay);
    while (this.#queue.hasUrgent) {
      await pause();
      // Scans come first, so that the order of `#inOrder` holds for all paths that they find.
      const scans = this.#queue.takeScans();
      for (const one of scans) await this.#scan(stay, one, pause);
      const taken = scans.length > 0 ? [] : this.#queue.take();
      for (const [one, at] of await this.#inOrder(stay, taken))
        await this.#reconcile(stay, at, one, { publisher, pause });
      await publisher.flush();
      this.#queue.finish();
    }
  }

  async #scan(stay: Stay, cause: Urgent, pause: Pause): Promise<void> {
    const at = this.#activePlace(stay, cause.key);
    this.#changes.openFiles.expire();
    if (at) await this.#changes.scan(at, pause, (key) => this.#changes.enqueue(key, cause));
  }

  /**
   * A publication sends deletions last, so that a renamed file keeps its chunks. A member that writes
   * removes first, from the deepest path on, so that a file can take the place of a directory.
   */
  async #inOrder(stay: Stay, taken: readonly Urgent[]): Promise<(readonly [Urgent, Place])[]> {
    const files = await this.#replica.get();
    const present: (readonly [Urgent, Place])[] = [];
    const gone: typeof present = [];
    const isRunning = stay.phase === "running";
    for (const one of taken.toSorted((a, b) => (a.key < b.key ? -1 : 1))) {
      const at = this.#activePlace(stay, one.key);
      if (at === undefined) continue;
      const exists = isRunning ? statIfReadable(at) : files.get(at)?.content;
      (exists ? present : gone).push([one, at]);
    }
    if (!isRunning) return [...gone.reverse(), ...present];
    // The new name of a large file or a database is postponed, and would follow the deletion.
    for (const key of this.#changes.newNamesOf(gone.map(([, at]) => at))) {
      const at = this.#activePlace(stay, key);
      const sinceMs = systemClock.monotonicMs();
      if (at && this.#queue.postponed.delete(key)) present.push([unawaited(key, sinceMs), at]);
    }
    return [...present, ...gone.reverse()];
  }

  async #runPostponed(stay: Stay, pause: Pause): Promise<void> {
    const publisher = this.#publisher(stay);
    for (const [key, postponed] of [...this.#queue.postponed]) {
      const { reason, sinceMs, dueMs } = postponed;
      if (dueMs > systemClock.monotonicMs() && (!stay.isForced || reason === "recheck")) continue;
      await pause();
      if (!this.#queue.postponed.delete(key)) continue;
      const at = this.#activePlace(stay, key);
      if (at === undefined) continue;
      const one = unawaited(key, sinceMs);
      this.#background = reason === "recheck" ? undefined : one;
      // A file that is closed during its transfer is urgent from then on.
      if (reason === "open" && !this.#reconciler.isRecorded(at, statIfReadable(at)))
        this.#queue.postpone(key, reason, systemClock.monotonicMs(), FILE_LIMITS.deferMs);
      try {
        await this.#reconcile(stay, at, one, { publisher, pause });
        await publisher.flush();
      } finally {
        this.#background = undefined;
      }
    }
  }

  #activePlace(stay: Stay, key: string): Place | undefined {
    const at = this.#changes.placeOf(key);
    const isActive = at && (stay.only ?? stay.knownRoots).includes(at.root);
    return isActive && at.listed.defect === undefined ? at : undefined;
  }

  #reconcile(
    stay: Stay,
    at: Place,
    one: Urgent,
    using: { readonly publisher: Publisher; readonly pause: Pause },
  ): Promise<void> {
    const { phase, isForced } = stay;
    const onResult = (result: Result): void => {
      if (this.#stay === stay) this.#onResult(stay, at, one, result);
    };
    return this.#reconciler.reconcile(at, { ...using, phase, isForced, onResult });
  }

  #onResult({ phase }: Stay, at: Place, one: Urgent, result: Result): void {
    const { key } = one;
    const nowMs = systemClock.monotonicMs();
    const { racyMs, deferMs } = FILE_LIMITS;
    this.#faults.delete(key);
    this.#refused.delete(key);
    if (typeof result === "object") {
      const { kind, error } = result;
      this.#faults.set(key, { kind, path: nameOf(at), cause: error.message });
      // The log may still admit a small commit, whose row would then lack its file.
      if (phase !== "running" || one.sequence === Infinity || !isDiskRefusal(error)) return;
      this.#refused.add(key);
      this.#queue.failWaiters(error);
    } else if (result === "recheck") this.#queue.postpone(key, result, nowMs, racyMs);
    else if (result === "later") this.#queue.postpone(key, "change", nowMs, racyMs);
    else if (result === "done") {
      // A directory that this member has created needs a watch.
      if (phase === "idle") this.#changes.watchIfNew(at);
    } else if (one.attempts < ATTEMPTS_MAX) this.#changes.enqueue(key, one);
    else if (phase === "running" || phase === "idle")
      this.#queue.postpone(key, "open", nowMs, deferMs);
    else
      this.#faults.set(key, { kind: "unwritable", path: nameOf(at), cause: "it keeps changing" });
  }

  async #pause({ controller }: Stay): Promise<void> {
    await nextTurn();
    controller.signal.throwIfAborted();
  }

  #publisher({ source, term, controller: { signal } }: Stay): Publisher {
    return new Publisher({
      ...{ host: this.#host, replica: this.#replica, source, term, signal },
      isAwaited: () => this.#queue.isAwaited,
      onFailure: (error) => this.#queue.failWaiters(notLogged(messageOf(error))),
    });
  }
}

const stateOf = ({ name }: Root): string => `root ${name}`;

/** A postponed path. It is postponed again if it changes meanwhile. */
function unawaited(key: string, sinceMs: number): Urgent {
  return { key, sinceMs, sequence: Infinity, attempts: ATTEMPTS_MAX, isDeep: false };
}

function notLogged(cause: string): ReplicationError {
  const message = `nothing was written, because a changed file must be replicated first, and could not be: ${cause}`;
  return new ReplicationError("NO_LEADER", message);
}

function sharedError({ name, absolute }: Root): ReplicationError {
  return new ReplicationError(
    "INVALID",
    `NORNICDB_FILES lists ${name}, but another member uses the same ${absolute}`,
    {
      field: "NORNICDB_FILES",
      hint: "give each member its own directory, or list a shared one in NORNICDB_LOCAL_FILES instead",
    },
  );
}

function faultOf(root: Root): Fault | undefined {
  const { defect, name } = root;
  if (defect === undefined) return undefined;
  const cause =
    defect === "shared"
      ? "another member uses the same directory: give each member its own"
      : "its directory has disappeared or was replaced while the application ran: restart the application, which restores it";
  return { kind: "skipped", path: name, cause };
}

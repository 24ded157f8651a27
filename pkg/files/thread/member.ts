/** Keeps one member's listed paths and the log in agreement. It runs in a thread of its own. */

import { mkdirSync, readdirSync, rmSync } from "node:fs";
import path from "node:path";
import { messageOf } from "../../base/message-of.ts";
import { replicatedFilesDirectory, setAsideFilesDirectory } from "../../data-dir/layout.ts";
import { isDiskRefusal } from "../../replication/core/disk-conditions.ts";
import { ReplicationError } from "../../replication/errors.ts";
import type { Cancel } from "../../runtime/index.ts";
import { repeatInBackground, systemClock } from "../../runtime/node/time.ts";
import { nameOf } from "../../sqlite/format/files.ts";
import { unitOf } from "../core/cut.ts";
import { planStart } from "../core/plan.ts";
import { statOf } from "../disk/read-disk.ts";
import { SetAside } from "../disk/set-aside.ts";
import { isJournal } from "../disk/side-files.ts";
import { FILE_LIMITS } from "../limits.ts";
import { ListedPaths, OWN_PREFIX } from "../listed-paths.ts";
import type { Fault, FilesHost, FilesSetup, MemberStatus } from "../protocol.ts";
import { randomName } from "../random-name.ts";
import { Following, isSeeded } from "./follower/following.ts";
import { checkPatchedFiles } from "./follower/start-check.ts";
import { Cutter } from "./leader/cutter.ts";
import { publishSet } from "./leader/publish-set.ts";
import { Publisher, type Sending, Unloggable, unloggablePath } from "./leader/publisher.ts";
import { notLogged, Publishing, ReplacedInUse } from "./leader/publishing.ts";
import { Changes } from "./shared/changes.ts";
import type { MemberDeps, Stay } from "./shared/deps.ts";
import { Directories, LostDirectory, type Place } from "./shared/directories.ts";
import { type ListedFile, listLogged, listSetAside, type SetAsideEntry } from "./shared/listing.ts";
import { PathStates } from "./shared/path-states.ts";
import { PowerLoss } from "./shared/power-loss.ts";
import { FileRecord, isRacy, writtenAs } from "./shared/record.ts";
import { ReplicaAccess, Superseded } from "./shared/replica-access.ts";
import { type Root, sharedFault } from "./shared/root.ts";
import type { TreeWatch } from "./tree-watch.ts";

const PASSES_MAX = 3;
const TICKS_PER_REPORT = 4;

/**
 * In the record, from the start of an instance until a clean stop, or until the disk has the log's
 * files again. Without a source, the disk is no state of those files.
 */
const UNCLEAN = "instance";
interface LastInstance {
  readonly source?: string;
  readonly layout?: string;
  /** 0.10.0 has not recorded them. */
  readonly mountIds?: string;
  /** It has released held output, and no server of it was found to be unheld. */
  readonly isHeld?: boolean;
}

/** In the record: the source of the last instance that this member has started. */
const LAST_SOURCE = "last source";

type State = { readonly stay: Stay; readonly following: Following; abort(): void } & (
  | { phase: "seeding" | "starting" | "idle" }
  | { phase: "running"; readonly publishing: Publishing }
);

export class FileMember {
  readonly #deps: MemberDeps;
  /** For the operator's requests, which must not see the snapshot of a pass. */
  readonly #view: ReplicaAccess;
  readonly #replicaFile: string;
  readonly #changes: Changes;
  readonly #cancelTicks: Cancel;
  /** Undefined while it is unknown which member runs the next instance. */
  #state: State | undefined;
  /** The end of the operations that use the disk, which run one at a time. */
  #tail: Promise<unknown> = Promise.resolve();
  readonly #publications = new Set<ReplicaAccess>();
  /** The source of the last instance that this process has started. */
  #ownSource: string | undefined;
  /** That instance's output is known to be held, or known not to be. */
  #isHeldKnown = false;
  #unlisted: TreeWatch | undefined;
  #isPassScheduled = false;
  #scanMs = 0;
  #ticks = 0;

  /** @throws ReplicationError `INVALID` if the settings are, or another member has a listed path */
  constructor(
    setup: FilesSetup,
    host: FilesHost,
    writers: MemberDeps["writers"],
    repeat: typeof repeatInBackground = repeatInBackground,
  ) {
    const directory = replicatedFilesDirectory(setup);
    const listed = new ListedPaths(setup);
    // 0.9.0 keeps copies of databases there.
    rmSync(path.join(directory, "copies"), { recursive: true, force: true });
    mkdirSync(directory, { recursive: true, mode: 0o700 });
    const aliveMs = statOf(path.join(directory, "record.db-wal"))?.mtimeMs ?? 0;
    const record = new FileRecord(path.join(directory, "record.db"));
    this.#deps = {
      host,
      record,
      writers,
      directory,
      reserveBytes: setup.reserveBytes,
      directories: new Directories(listed, record),
      replica: new ReplicaAccess(setup.replica, host),
      powerLoss: new PowerLoss(record, aliveMs),
      setAside: new SetAside(setAsideFilesDirectory(setup)),
      paths: new PathStates(),
      progress: { transfer: null, longestSuspensionMs: 0, missedChanges: 0 },
    };
    this.#replicaFile = setup.replica;
    this.#view = new ReplicaAccess(setup.replica, host);
    this.#changes = new Changes(this.#deps, path.join(directory, "barrier"));
    this.#changes.onEvent = () => this.#publishing?.onEvent();
    this.#cancelTicks = repeat(FILE_LIMITS.tickMs, () => this.#onTick());
  }

  /** The listed paths that the log does not know yet. */
  async newRoots(): Promise<string[]> {
    const totals = (await this.#view.open()).totals();
    return this.#deps.directories.roots.flatMap(({ name }) => (isSeeded(name, totals) ? [] : name));
  }

  /** Every start has an entry, so no member has started an instance since. */
  async ranLastInstance(): Promise<boolean> {
    const files = await this.#view.open();
    const source = this.#deps.record.state(LAST_SOURCE);
    return source !== undefined && files.lastIndexOf(source) === files.totals().index;
  }

  /**
   * Publishes those of this member's files that the log lacks.
   * @throws ReplicationError `INVALID` if one cannot be logged
   */
  async seed(roots: readonly string[], term: number | undefined): Promise<void> {
    const { directories } = this.#deps;
    const state = this.#enter("seeding", term, roots);
    const cutter = new Cutter(this.#deps, sendingOf(state.stay));
    await this.#exclusive(state, async () => {
      state.following.seenIndex = undefined;
      const places = await state.following.pass("seeding", true);
      this.#refuseSkipped();
      const files = new Set(places.map(({ file }) => file));
      // Another member has supplied the database of such a journal.
      const own = places.filter(({ file }) => files.has(unitOf(file)) || !isJournal(file));
      own.sort((a, b) => (a.file < b.file ? -1 : 1));
      while (own.length > 0) await this.#supply(cutter, own.splice(0, FILE_LIMITS.seededFilesMax));
    }).catch((error: unknown) => {
      throw error instanceof Unloggable ? new ReplicationError("INVALID", error.message) : error;
    });
    for (const root of directories.active) directories.recordRoot(root, true);
    if (this.#state === state) this.suspend();
  }

  async markSeeded(seeded: readonly string[], term: number): Promise<void> {
    const { stay } = this.#enter("seeding", term, []);
    await new Publisher(this.#deps, sendingOf(stay)).finish({ seeded });
  }

  /**
   * Brings the disk and the log into agreement, and from then on publishes the disk's changes.
   * @throws Error if the disk lacks one of the log's files, or has one that cannot be logged
   */
  async start(term: number): Promise<void> {
    const state = this.#enter("starting", term);
    const plan = await this.#exclusive(state, () => this.#prepare(state));
    const { stay, following } = state;
    let hasStarted = false;
    const onFailure = (error: Error): void => {
      // FS-12: what an instance has left is set aside. What a start has found stays, and refuses it.
      if ((hasStarted && error instanceof Unloggable) || error instanceof LostDirectory)
        this.#setUnclean({});
      if (error instanceof ReplacedInUse) this.#deps.host.restart();
      else if (hasStarted) this.#deps.host.fail(error.message);
    };
    const obstacle = (): string | undefined => this.#unlisted?.check();
    const changes = this.#changes;
    const publishing = new Publishing(
      { ...this.#deps, changes, following, onFailure, obstacle },
      stay,
    );
    stay.signal.throwIfAborted();
    changes.isRunning = true;
    this.#state = { ...state, phase: "running", publishing };
    try {
      await publishing.barrier("start");
    } catch (error) {
      if (plan === "disk" && Object(error).cause instanceof LostDirectory) return this.start(term);
      // The application may be the one that can free space. Until then, every barrier fails.
      if (!isDiskRefusal(error)) throw Object(error).cause ?? error;
    }
    hasStarted = true;
    const { layout, mountIds } = this.#deps.directories;
    this.#setUnclean({ source: stay.source, layout, mountIds });
    this.#deps.record.atOnce(() => this.#deps.record.setState(LAST_SOURCE, stay.source));
    this.#ownSource = stay.source;
    this.#isHeldKnown = false;
  }

  /** Keeps the disk current while another member leads. */
  async idle(): Promise<void> {
    const state = this.#enter("idle", undefined);
    if (this.#lastInstance() !== undefined) this.#setUnclean({});
    await this.#exclusive(state, () => this.#follow(state, false));
  }

  /** Leaves the disk and the log alone. */
  suspend(): void {
    const ended = this.#publishing?.ended;
    this.#tail = this.#tail.then(() => ended);
    this.#state?.abort();
    this.#state = undefined;
    this.#changes.isRunning = false;
    this.#changes.clear();
  }

  barrier(purpose: "commit" | "response"): Promise<void> {
    const publishing = this.#publishing;
    if (publishing && purpose === "response" && !this.#isHeldKnown) this.setHeld(true);
    return publishing?.barrier(purpose) ?? Promise.reject(notLogged("this member no longer leads"));
  }

  /** FS-11: records whether the instance's clients can be told anything that the log lacks. */
  setHeld(isHeld: boolean): void {
    const last = this.#lastInstance();
    try {
      if (last?.source !== undefined) this.#setUnclean({ ...last, isHeld });
      this.#isHeldKnown = true;
    } catch {
      // A full disk must not fail a response. The next one repeats the attempt.
    }
  }

  /** WR-5: the barrier of each cut also delivers the events of this watch, which may refuse the cut. */
  setUnlistedWatch(watch: TreeWatch | undefined): void {
    this.#unlisted = watch;
    this.#changes.watcher.sibling = watch?.watcher;
    if (watch !== undefined) watch.watcher.sibling = this.#changes.watcher;
  }

  onEdited(file: string): void {
    this.#publishing?.onEdited(file);
  }

  async stage(file: string): Promise<void> {
    await this.#publishing?.stager.stage(file);
  }

  /**
   * Finishes every pending change now.
   * @param options - `scans` also finds the changes that gave no event
   * @returns how many files this member has set aside since it started
   */
  async drain({ scans }: { readonly scans: boolean }): Promise<number> {
    const { paths, setAside } = this.#deps;
    const state = this.#state;
    // Space may have returned, or a file that was set aside may have been in the way.
    const retry = (): void => {
      for (const file of paths.having("fault")) this.#changes.report(file);
    };
    if (state?.phase === "running") {
      if (scans) await state.publishing.scan();
      retry();
      await state.publishing.barrier("stop");
    } else if (state?.phase === "idle") {
      await this.#changes.watcher.passBarrier();
      await this.#exclusive(state, async () => {
        await this.#follow(state, true);
        retry();
        await this.#follow(state, true);
      });
    }
    return setAside.movedCount;
  }

  /** @returns the published paths */
  async publish(set: string, names: readonly string[]): Promise<string[]> {
    const replica = new ReplicaAccess(this.#replicaFile, this.#deps.host);
    this.#publications.add(replica);
    try {
      return await publishSet({ ...this.#deps, replica, paths: new PathStates() }, set, names);
    } finally {
      this.#publications.delete(replica);
      replica.close();
    }
  }

  /** A snapshot or an import replaces the replica, so an idle member compares everything again. */
  closeReplica(): void {
    for (const one of [this.#deps.replica, this.#view, ...this.#publications]) one.close();
    if (this.#state?.phase === "idle") this.#state.following.seenIndex = undefined;
  }

  async status(): Promise<MemberStatus> {
    const { directories, paths, progress, setAside } = this.#deps;
    const { count, bytes } = (await this.#view.open()).totals();
    let [pending, oldest, sinceMs] = [0, "", systemClock.monotonicMs()];
    for (const one of paths.waiting()) {
      pending += 1;
      if (one[1] < sinceMs) [oldest, sinceMs] = one;
    }
    const place = directories.placeAt(oldest);
    const faults: Fault[] = [];
    const faultCounts: Partial<Record<Fault["kind"], number>> = {};
    const shared = directories.roots.filter(({ isShared }) => isShared).map(sharedFault);
    for (const { kind, path, cause, isCorrupt } of [...shared, ...paths.faults()]) {
      faultCounts[kind] = (faultCounts[kind] ?? 0) + 1;
      if (faultCounts[kind] <= FILE_LIMITS.namedMax)
        faults.push({ kind, path, cause, ...(isCorrupt && { isCorrupt }) });
    }
    return {
      ...progress,
      count,
      bytes,
      faults,
      faultCounts,
      pending,
      lagMs: Math.round(systemClock.monotonicMs() - sinceMs),
      oldest: place ? nameOf(place) : null,
      setAside: setAside.unreviewedSets(),
    };
  }

  /** The files and links of the log, also under paths that this member does not list. */
  async list(): Promise<ListedFile[]> {
    return listLogged(await this.#view.open());
  }

  listSetAside(): SetAsideEntry[] {
    return listSetAside(this.#deps.setAside);
  }

  /** Does not wait for the current operation, which may be waiting for a leader. */
  close(hasInstance: boolean): void {
    const { directories, powerLoss, record } = this.#deps;
    const isLogged = this.#publishing && this.#changes.isEmpty && this.#lastInstance()?.source;
    if (isLogged && !hasInstance) this.#setUnclean(undefined);
    this.suspend();
    this.#cancelTicks();
    this.#changes.watcher.close();
    this.closeReplica();
    directories.close();
    powerLoss.recordStop();
    record.close();
  }

  get #publishing(): Publishing | undefined {
    return this.#state?.phase === "running" ? this.#state.publishing : undefined;
  }

  #enter(
    phase: "seeding" | "starting" | "idle",
    term: number | undefined,
    only?: readonly string[],
  ): State {
    this.suspend();
    this.#deps.paths.forgetFaults();
    const controller = new AbortController();
    const stay = { term, source: randomName(), signal: controller.signal };
    const following = new Following(this.#deps, this.#changes, stay, only);
    this.#scanMs = systemClock.monotonicMs() + FILE_LIMITS.rescanMs;
    this.#state = { phase, stay, following, abort: () => controller.abort() };
    return this.#state;
  }

  /** An operation begins again if the replica or a directory is replaced under it. */
  #exclusive<T>({ stay }: State, operation: () => Promise<T>): Promise<T> {
    const attempt = async (): Promise<T> => {
      for (;;) {
        stay.signal.throwIfAborted();
        try {
          await this.#deps.replica.open();
          return await operation();
        } catch (error) {
          if (!(error instanceof Superseded)) throw error;
        }
      }
    };
    const result = this.#tail.then(attempt);
    this.#tail = result.catch(() => {});
    return result;
  }

  async #supply(cutter: Cutter, places: readonly Place[]): Promise<void> {
    const { directories, record, replica } = this.#deps;
    const readMs = systemClock.wallMs();
    const taken = await cutter.take({
      pending: places.map(({ file }) => file),
      placeAt(file) {
        const at = directories.placeAt(file);
        // Another member may have supplied it since the comparison.
        return at && replica.files.get(at)?.content ? undefined : at;
      },
      changes: async () => new Set(),
      accepts: () => true,
    });
    record.atOnce(() => {
      for (const [{ at, stamp, content }, version] of taken?.logged ?? [])
        if (version && content)
          record.set(at, writtenAs(version, stamp, { needsRecheck: isRacy(stamp, readMs) }));
    });
  }

  /** FS-11: decides all listed paths together, and leaves pending what the first cut publishes. */
  async #prepare({ following }: State): Promise<ReturnType<typeof planStart>> {
    const { directories, paths, powerLoss, record, replica } = this.#deps;
    following.seenIndex = undefined;
    following.noteLog();
    this.#changes.poll({ withMounts: true });
    const { replacements } = this.#changes;
    const last = this.#lastInstance();
    const { index } = replica.files.totals();
    const { mountIds } = directories;
    const isKept = (root: Root): boolean => root.isTrusted && !this.#wasEmptied(root);
    const plan = planStart({
      isUnclean: last !== undefined,
      hasLastCut:
        replica.files.lastIndexOf(last?.source ?? "") === index && record.lastIndex() <= index,
      isRedundant: last?.isHeld === true && last.source !== this.#ownSource,
      isSameBoot: powerLoss.isSameBoot,
      hasSameDirectories:
        last?.layout === directories.layout &&
        (last.mountIds ?? mountIds) === mountIds &&
        directories.roots.every(isKept),
    });
    if (plan === "log") this.#setUnclean({});
    if (plan === "log") for (const root of directories.roots) root.isTrusted = false;
    const corrupt = await checkPatchedFiles(this.#deps, plan !== "disk", following.pause);
    for (const { file } of corrupt) this.#changes.report(file);
    const edited: Place[] = [];
    for (let passes = 0; plan !== "disk" && passes < PASSES_MAX; passes += 1) {
      for (const at of await following.pass("starting", true)) edited.push(at);
      if (paths.pending().length === 0) break;
    }
    for (const root of directories.roots) root.renewLock();
    this.#changes.poll({ withMounts: true });
    // FS-5: the first cut would take what the other directory lacks for deleted.
    if (this.#changes.replacements > replacements) throw new Superseded("a directory was replaced");
    directories.refuseShared();
    const [changing] = paths.pending();
    const fault = paths.faults().find(({ kind }) => kind === "unwritable");
    if (fault) throw new Error(`${fault.path} cannot be written: ${fault.cause}`);
    this.#refuseSkipped();
    if (changing) throw new Error(`${changing} cannot be written: it keeps changing`);
    for (const { file } of edited) this.#changes.report(file);
    this.#settle(true);
    return plan;
  }

  /** FS-12: a path that could not be compared may differ from the log. */
  #refuseSkipped(): void {
    const fault = this.#deps.paths.faults().find(({ kind }) => kind === "skipped");
    if (fault) throw unloggablePath(fault);
  }

  /** FS-5: it is more likely that the files were lost with the node than that the application deleted all. */
  #wasEmptied({ name, absolute }: Root): boolean {
    const { files } = this.#deps.replica;
    const top = { root: name, path: "" };
    const stats = statOf(absolute);
    if (!stats?.isDirectory()) return !stats && files.get(top)?.content !== undefined;
    const isEmpty = readdirSync(absolute).every((one) => one.startsWith(OWN_PREFIX));
    return isEmpty && files.pathsBelow(top).length > 0;
  }

  /** After an unclean end, nothing that differs may stay, or a later start would publish it alone. */
  async #follow({ following }: State, isForced: boolean): Promise<void> {
    const { paths } = this.#deps;
    const isUnclean = this.#lastInstance() !== undefined;
    await following.pass("idle", isForced || isUnclean);
    const isWritten = !paths.faults().some(({ kind }) => kind === "unwritable");
    if (paths.pending().length > 0) return;
    this.#settle(false);
    if (isUnclean && isWritten) this.#setUnclean(undefined);
  }

  #settle(isTrusted: boolean): void {
    const { directories, powerLoss, record } = this.#deps;
    record.atOnce(() => {
      for (const root of directories.active) directories.recordRoot(root, isTrusted);
      powerLoss.settle();
    });
  }

  #lastInstance(): LastInstance | undefined {
    return JSON.parse(this.#deps.record.state(UNCLEAN) ?? "null") ?? undefined;
  }

  #setUnclean(last: LastInstance | undefined): void {
    this.#deps.record.setStateDurably(UNCLEAN, JSON.stringify(last ?? null));
  }

  #onTick(): void {
    const { directories, host } = this.#deps;
    const state = this.#state;
    this.#publishing?.onTick();
    if (state?.phase === "idle") this.#schedulePass(state);
    this.#ticks += 1;
    if (this.#ticks % TICKS_PER_REPORT !== 0) return;
    const report = async (): Promise<void> => {
      host.report(await this.status());
      for (const root of this.#state && this.#changes.isEmpty ? directories.active : [])
        if (root.renewLockIfStillMissing()) directories.recordRoot(root, root.isTrusted);
    };
    report().catch(() => {});
  }

  #schedulePass(state: State): void {
    if (this.#isPassScheduled) return;
    this.#isPassScheduled = true;
    const pass = (): Promise<void> => {
      if (systemClock.monotonicMs() >= this.#scanMs) {
        this.#scanMs = systemClock.monotonicMs() + FILE_LIMITS.rescanMs;
        this.#changes.reportAll();
      }
      return this.#follow(state, false);
    };
    this.#exclusive(state, pass)
      .catch((error: unknown) => {
        if (state.stay.signal.aborted) return;
        const text = `[files] A comparison failed: ${messageOf(error)}`;
        this.#deps.host.log("error", "files_failed", text);
      })
      .finally(() => {
        this.#isPassScheduled = false;
      });
  }
}

function sendingOf(stay: Stay): Sending {
  return { ...stay, isAwaited: () => false, onFailure: () => {} };
}

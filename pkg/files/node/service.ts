/** In the node's thread: decides the phase of the files from the leadership, and sends their entries. */

import { messageOf } from "../../base/message-of.ts";
import type { FloorGate } from "../../replication/client/floor-gate.ts";
import type { AnyReplicator } from "../../replication/client/index.ts";
import { sendAdminCommand } from "../../replication/client/send.ts";
import { reportStateProblems } from "../../replication/client/state-problems.ts";
import { ReplicationError } from "../../replication/errors.ts";
import { isBelowFloor } from "../../replication/ports/format-level.ts";
import { type Cancel, delay, type Logger } from "../../runtime/index.ts";
import { sendSignal } from "../../runtime/node/processes.ts";
import { repeatInBackground, systemClock, systemTimers } from "../../runtime/node/time.ts";
import { FILES_VARIABLE, writerMark } from "../../runtime/node/writer-mark.ts";
import type { FilesEntry } from "../../sqlite/format/files.ts";
import type { SqliteMachine } from "../../sqlite/replica/machine.ts";
import type { Sender } from "../../sqlite/session/sender.ts";
import { FILE_LIMITS } from "../limits.ts";
import type { FileSettings } from "../listed-paths.ts";
import type { Leadership, MemberStatus, SendOptions } from "../protocol.ts";
import type { ListedFile, SetAsideEntry } from "../thread/shared/listing.ts";
import { type FilesThread, startFilesThread } from "../thread/start-thread.ts";
import { type FilesStatus, problemsOf } from "./problems.ts";
import { Seeding } from "./seeding.ts";

/** How long `synchronize` waits for a leader. */
const LEADER_WAIT_MS = 15_000;
const POLL_MS = 50;

export interface FileServiceDeps {
  readonly settings: FileSettings;
  readonly replicator: AnyReplicator;
  readonly machine: SqliteMachine;
  readonly sender: Sender;
  readonly floor: FloorGate;
  readonly logger: Logger;
  /** For the links of held output; undefined if none is held. */
  readonly socketFile: string | undefined;
}

/** One start of the application's command. */
export interface FileInstance {
  /** Of its first process. */
  readonly pid: number | undefined;
  /** Those that the supervisor keeps stopped. A negative one is a group. */
  suspendedPids(): readonly number[];
  /** Ends it as a failure. */
  fail(cause: string): void;
}

/**
 * - `waiting`: it is unknown which member runs the next instance, so the disk is left alone.
 * - `comparing`: the disk is being compared with the log, or supplies its first files.
 * - `idle`: another member leads.
 * - `publishing`: the application runs here, or did last.
 */
type State =
  | { readonly name: "waiting" | "comparing" | "idle" }
  | { readonly name: "publishing"; readonly term: number };

export class FileService {
  readonly #deps: FileServiceDeps;
  readonly #thread: FilesThread;
  readonly #seeding: Seeding;
  #state: State = { name: "waiting" };
  #instance: FileInstance | undefined;
  #interruption: { readonly cause: string; readonly atMs: number } | undefined;
  #mustRestart = false;
  #status: MemberStatus | undefined;
  #cancelTicks: Cancel | undefined;
  /** Rejects at the next entry that fails. */
  #failure: PromiseWithResolvers<never> | undefined;
  #closing: Promise<void> | undefined;
  #abortComparison = (): void => {};
  /** The lag at the last line about a long transfer. */
  #reportedLagMs = 0;
  #nextRepairMs = 0;

  private constructor(deps: FileServiceDeps) {
    const { settings, replicator, machine, logger } = deps;
    this.#deps = deps;
    this.#thread = startFilesThread({
      send: (...args) => this.#send(...args),
      resume: async (pids) => {
        const kept = this.#instance?.suspendedPids() ?? [];
        for (const pid of pids) if (!kept.includes(pid)) sendSignal(pid, "SIGCONT");
      },
      fail: (cause) => {
        this.#interruption = { cause, atMs: systemClock.monotonicMs() };
        this.#instance?.fail(cause);
      },
      restart: () => {
        this.#mustRestart = true;
      },
      reportCorruption: (finding) => this.#requestRepair(finding),
      async whenReadable() {
        while (machine.replacing !== undefined) await machine.replacing;
      },
      confirmLeadership: (term) => this.#confirmLeadership(term).catch(() => undefined),
      report: (status) => this.#onStatus(status),
      log: (...line) => logger.log(...line),
    });
    this.#seeding = new Seeding({
      logger,
      replicator,
      settings,
      ranLastInstance: () => this.#thread.calls.call("ranLastInstance", []),
      supply: (roots) => this.#supply(roots),
    });
  }

  /** @throws ReplicationError `INVALID` if the settings are, or another member has a listed path */
  static async open(deps: FileServiceDeps): Promise<FileService> {
    const { settings, replicator, machine, sender } = deps;
    const service = new FileService(deps);
    const { calls, stop } = service.#thread;
    machine.recallReaders.add(() =>
      machine.feed.isClosed ? service.close() : calls.call("closeReplica", []).catch(() => {}),
    );
    const mark = `${FILES_VARIABLE}=${writerMark(settings.dataDir)}`;
    const setup = { ...settings, mark, replica: machine.file, reserveBytes: machine.reserveBytes };
    await calls.call("open", [setup, deps.socketFile]).catch(async (error: unknown) => {
      await stop();
      throw error;
    });
    sender.beforeCommit = () =>
      service.#state.name === "publishing" ? calls.call("beforeCommit", []) : undefined;
    reportStateProblems(replicator, () => [
      ...service.#seeding.problems(),
      ...problemsOf(service.status, settings),
    ]);
    return service;
  }

  get status(): FilesStatus {
    const { settings } = this.#deps;
    const { cause, atMs = 0 } = this.#interruption ?? {};
    const isRecent = systemClock.monotonicMs() - atMs < FILE_LIMITS.interruptionMs;
    return {
      state: this.#state.name,
      paths: settings.listed,
      ...(this.#status ?? NO_STATUS),
      ...(cause !== undefined && isRecent && { interruption: cause }),
      ...(this.#thread.failure && { failure: this.#thread.failure }),
    };
  }

  /** Call when the database is set up. */
  start(): void {
    if (this.#closing === undefined)
      this.#cancelTicks ??= repeatInBackground(FILE_LIMITS.tickMs, () => this.#onTick());
  }

  /**
   * Precedes an instance, and follows the floor gate.
   * @throws Error if the disk does not have the log's files
   */
  async prepare(term: number, signal: AbortSignal): Promise<void> {
    await this.#activate(term, signal).catch((error: unknown) => {
      throw new Error(`its files are not ready: ${messageOf(error)}`, { cause: error });
    });
  }

  /** For `OutputService`. */
  get calls(): FilesThread["calls"] {
    return this.#thread.calls;
  }

  onInstanceStarted(instance: FileInstance): void {
    this.#instance = instance;
    this.#thread.calls.tell("setInstance", [instance.pid]);
  }

  /**
   * Follows an instance, and publishes what it has left.
   * @throws Error if that fails although this member still leads
   */
  async settle(onProgress: () => void): Promise<void> {
    // Each entry has a timeout, and the first failure ends the wait.
    const cancelProgress = repeatInBackground(FILE_LIMITS.tickMs, onProgress);
    try {
      if (this.#state.name !== "publishing" || this.#isDeposed || this.#mustRestart) return;
      this.#failure = Promise.withResolvers();
      const drained = this.#thread.calls.call("drain", [{ scans: true }]);
      await Promise.race([drained, this.#failure.promise]);
    } catch (error) {
      if (!this.#isDeposed) throw new Error(`its last files were not logged: ${messageOf(error)}`);
    } finally {
      cancelProgress();
      this.#failure = undefined;
      this.#instance = undefined;
      this.#thread.calls.tell("setInstance", [undefined]);
    }
  }

  /**
   * Brings this member's disk and the log into agreement now.
   * @returns how many files it has set aside since it started
   */
  async synchronize(): Promise<number> {
    const isSettled = (): boolean =>
      this.#state.name === "idle" || this.#state.name === "publishing";
    for (let waitedMs = 0; !isSettled();) {
      if (this.#state.name !== "comparing") waitedMs += POLL_MS;
      if (waitedMs > LEADER_WAIT_MS || this.#closing !== undefined)
        throw new ReplicationError("NO_LEADER", "this member's files are not current", {
          hint: "find the cause: nornicctl doctor",
        });
      await delay(systemTimers, POLL_MS);
    }
    if (this.#state.name === "idle") await this.#catchUp();
    const setAsideCount = await this.#thread.calls.call("drain", [{ scans: false }]);
    await this.refresh();
    return setAsideCount;
  }

  async refresh(): Promise<FilesStatus> {
    this.#onStatus(await this.#thread.calls.call("status", []));
    return this.status;
  }

  async list(): Promise<ListedFile[]> {
    await this.#catchUp();
    return this.#thread.calls.call("list", []);
  }

  listSetAside(): Promise<SetAsideEntry[]> {
    return this.#thread.calls.call("listSetAside", []);
  }

  /** See `Seeding.choose`. */
  choose(member: string): Promise<void> {
    return this.#seeding.choose(member);
  }

  /** See `publishSet`. */
  async publish(set: string, paths: readonly string[]): Promise<string[]> {
    await this.#deps.floor.pass();
    await this.#catchUp();
    return this.#thread.calls.call("publish", [set, paths]);
  }

  close(): Promise<void> {
    this.#cancelTicks?.();
    const { calls, stop } = this.#thread;
    this.#closing ??= calls.call("close", [this.#hasInstance]).then(stop, stop);
    return this.#closing;
  }

  get #hasInstance(): boolean {
    return this.#instance !== undefined;
  }

  get #isDeposed(): boolean {
    const { replicator } = this.#deps;
    return replicator.leaderId() !== null && replicator.leaderId() !== replicator.nodeId();
  }

  async #catchUp(): Promise<void> {
    await this.#deps.replicator.read("LEADER");
  }

  /** HO-2: a follower can serve the read too, but only at a position of a later term. */
  async #confirmLeadership(term: number): Promise<Leadership | undefined> {
    const { replicator } = this.#deps;
    const position = await replicator.read("LEADER");
    if (position.term > term || !replicator.isLeader()) return undefined;
    const { readLease } = replicator;
    return { memory: readLease?.memory, lent: readLease?.lend(systemClock.monotonicMs()) };
  }

  /** Runs a comparison. A later one ends it, and then decides the state. */
  async #compare(
    work: (signal: AbortSignal) => Promise<State>,
    given?: AbortSignal,
  ): Promise<void> {
    const comparing: State = { name: "comparing" };
    const controller = new AbortController();
    const abort = (): void => {
      controller.abort();
      if (this.#state === comparing) this.#thread.calls.tell("suspend", []);
    };
    this.#abortComparison();
    this.#abortComparison = abort;
    this.#state = comparing;
    given?.addEventListener("abort", abort);
    let next: State = { name: "waiting" };
    try {
      await this.#catchUp();
      controller.signal.throwIfAborted();
      const reached = await work(controller.signal);
      controller.signal.throwIfAborted();
      next = reached;
    } finally {
      given?.removeEventListener("abort", abort);
      if (this.#state === comparing) this.#state = next;
    }
  }

  #activate(term: number, given?: AbortSignal): Promise<void> {
    const { calls } = this.#thread;
    const { replicator } = this.#deps;
    calls.tell("suspend", []);
    return this.#compare(async (signal) => {
      const roots = await calls.call("newRoots", []);
      this.#mustRestart = false;
      const own = async (supplied: readonly string[]): Promise<void> => {
        signal.throwIfAborted();
        await calls.call("seed", [supplied, term]);
      };
      if (roots.length > 0) {
        if (replicator.mode() === "standalone") await own(roots);
        else await this.#seeding.collect(roots, own, signal);
        signal.throwIfAborted();
        await calls.call("markSeeded", [roots, term]);
        this.#seeding.finish();
      }
      signal.throwIfAborted();
      await calls.call("start", [term]);
      return { name: "publishing", term };
    }, given);
  }

  async #supply(roots: readonly string[]): Promise<void> {
    if (this.#hasInstance) throw new Error("its application is still running");
    await this.#compare(async () => {
      await this.#thread.calls.call("seed", [roots, undefined]);
      return { name: "waiting" };
    });
  }

  /**
   * FS-13: in a verification, this member's scrub confirms the finding, and the leader then sends a
   * snapshot, or hands over first. After a failed request, the next finding or scrub starts another.
   */
  #requestRepair(finding: string): void {
    const { replicator, logger } = this.#deps;
    if (systemClock.monotonicMs() < this.#nextRepairMs) return;
    this.#nextRepairMs = Number.POSITIVE_INFINITY;
    logger.log("error", "storage_damaged", "[storage] Data on this node's disk is damaged", {
      what: finding,
    });
    const allowNext = (): void => {
      this.#nextRepairMs = systemClock.monotonicMs() + FILE_LIMITS.repairIntervalMs;
    };
    // A single node refuses the command, and its scrub reports the problem.
    sendAdminCommand(replicator, "verify").then(allowNext, allowNext);
  }

  #onTick(): void {
    const { calls } = this.#thread;
    const state = this.#state;
    // No barrier would pass again, and a cut may have left it suspended.
    if (this.#thread.failure) this.#instance?.fail(this.#thread.failure);
    if (this.#mustRestart && this.#hasInstance)
      for (const restart of this.#deps.machine.importListeners) restart();
    if (this.#hasInstance || !this.#isDeposed || ["idle", "comparing"].includes(state.name)) return;
    // An older log lacks every `node_modules`, which a comparison would set aside.
    if (isBelowFloor(this.#deps.machine.format())) return;
    calls.tell("suspend", []);
    // The next tick repeats a failed attempt.
    this.#compare(async () => {
      await calls.call("idle", []);
      return { name: "idle" };
    }).catch(() => {});
  }

  #onStatus(status: MemberStatus): void {
    const { logger } = this.#deps;
    const known = new Set(this.#status?.faults.map(({ path }) => path));
    this.#status = status;
    for (const { kind, path, cause } of status.faults) {
      const effect = kind === "unwritable" ? "cannot be written" : "is not replicated";
      if (!known.has(path) && (kind === "unwritable" || kind === "skipped"))
        logger.log("warn", "file_failed", `[files] ${path} ${effect}: ${cause}`);
    }
    const { transfer, lagMs } = status;
    if (transfer === null || lagMs < this.#reportedLagMs + FILE_LIMITS.behindMs) {
      if (status.pending === 0) this.#reportedLagMs = 0;
      return;
    }
    this.#reportedLagMs = lagMs;
    const percent = Math.floor((100 * transfer.doneBytes) / transfer.totalBytes);
    const text = `[files] ${status.pending} files remain; ${transfer.path} is at ${percent} %`;
    logger.log("info", "files_progress", text);
  }

  async #send(entry: FilesEntry, bytes: Uint8Array, options: SendOptions): Promise<void> {
    const { sender, replicator } = this.#deps;
    const { term, isAwaited } = options;
    try {
      const data = sender.encode(["files", entry], bytes.length > 0 ? bytes : undefined);
      const claim = { files: isAwaited ? "awaited" : "background" } as const;
      const after = await sender.send(data, term === undefined ? {} : { term }, claim);
      if (this.#deps.machine.getWALPosition().index < after.index)
        await replicator.read("ONE", { after, maxLagEntries: Number.MAX_SAFE_INTEGER });
    } catch (error) {
      this.#failure?.reject(error);
      throw error;
    }
  }
}

const NO_STATUS: MemberStatus = {
  ...{ count: 0, bytes: 0, pending: 0, lagMs: 0, oldest: null, transfer: null },
  ...{ faults: [], faultCounts: {}, setAside: [], longestSuspensionMs: 0, missedChanges: 0 },
};

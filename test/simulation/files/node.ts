/** One node: the real `FileMember`, driven as the file service and the supervisor drive it. */

import path from "node:path";
import { InvariantViolation } from "../../../pkg/base/index.ts";
import { FileMember } from "../../../pkg/files/thread/member.ts";
import { ReplicationError } from "../../../pkg/replication/errors.ts";
import { type Cancel, delay } from "../../../pkg/runtime/index.ts";
import { FILE_CHUNK_BYTES } from "../../../pkg/sqlite/format/files.ts";
import { Application, stateOfDisk } from "./application.ts";
import { LogReplica } from "./log.ts";
import { APPLICATION_PID, type Machine } from "./machine.ts";
import { raw } from "./system-calls.ts";
import type { World } from "./world.ts";

const RETRY_MS = 300;
const PROCESSES = 2;
const SUSPENSIONS_MAX = 30;
const RECORD_FILES = ["record.db", "record.db-wal"];

interface Instance {
  readonly application: Application;
  readonly ended: PromiseWithResolvers<void>;
  readonly tasks: (Iterator<void> | undefined)[];
  isServing: boolean;
  /** Its directory is gone, so what it writes is on no plain disk's way. */
  hasLostDirectory: boolean;
}

export class Node {
  readonly machine: Machine;
  readonly replica: LogReplica;
  member: FileMember | undefined;
  instance: Instance | undefined;
  /** How often the current cut has suspended the instance. */
  suspensions = 0;
  /** The times at which the responses that still wait have begun to. */
  readonly waiting = new Set<{ sinceMs: number }>();
  /** The length of the log when this member last checked its patched files. */
  checkedIndex = 0;
  /** The current instance has told a client something. */
  hasTold = false;
  readonly #world: World;
  /** Identifies the current role. Work for an earlier one ends when it sees another. */
  #role = {};
  #cancelCatchUp: Cancel = () => {};

  constructor(world: World, machine: Machine) {
    this.#world = world;
    this.machine = machine;
    this.replica = new LogReplica(world.directory);
  }

  boot(): void {
    const { machine } = this;
    const world = this.#world;
    machine.isDown = false;
    world.calls.booting = machine;
    this.catchUp();
    const dataDir = machine.at("node");
    const setup = {
      ...{ directory: machine.directory, listed: ["data"], local: [], ownPaths: [], mark: "" },
      ...{ dataDir, replicationDir: `${dataDir}/replication`, reserveBytes: 0 },
      replica: this.replica.file,
    };
    const writers = {
      pids: () => (this.instance ? [APPLICATION_PID] : []),
      mappingsSignature: () => `${machine.mapped.size}`,
      suspend: () => {
        world.count("suspension");
        this.suspensions += 1;
        if (this.suspensions > SUSPENSIONS_MAX) world.oracle.violations.add("endless suspension");
      },
    };
    this.member = new FileMember(setup, this.#host(), writers, (ms, run) => this.#repeat(ms, run));
    this.#cancelCatchUp = this.#repeat(world.random.pick([30, 400]), () => this.catchUp());
    this.takeRole();
  }

  /** Ends the node's process at once, also inside a system call of its member. */
  crash(): void {
    const { machine, member } = this;
    if (member === undefined) return;
    const files = RECORD_FILES.map((name) => path.join(machine.at("node/replicated-files"), name));
    const record = files.map((file) => raw.existsSync(file) && raw.readFileSync(file));
    this.#leave();
    this.#world.time.soon(() => {
      // It only releases what the kernel would. Its writes to the record are undone.
      member.close(true);
      for (const [at, bytes] of record.entries()) if (bytes) raw.writeFileSync(files[at], bytes);
    });
  }

  /** A planned stop. */
  async stop(): Promise<void> {
    const { member } = this;
    const role = await this.settle();
    if (role !== this.#role || member === undefined) return;
    member.close(false);
    this.#leave();
  }

  /** Ends the instance, and publishes what it has left. */
  async settle(): Promise<object> {
    const role = {};
    const last = this.instance?.hasLostDirectory ? undefined : this.instance?.application.state;
    const { oracle, log } = this.#world;
    const { term } = log;
    const number = last === undefined ? 0 : oracle.record(last);
    this.#role = role;
    this.endInstance();
    const isDrained = await this.member?.drain({ scans: true }).then(
      () => true,
      () => false,
    );
    if (isDrained && role === this.#role && term === log.term) oracle.tell(number);
    return role;
  }

  takeRole(): void {
    const { member } = this;
    if (member === undefined) return;
    const role = {};
    this.#role = role;
    this.endInstance();
    member.suspend();
    const isLeader = this.#world.leader === this;
    const run = async (): Promise<void> => {
      while (role === this.#role) {
        try {
          this.catchUp();
          if (!isLeader) return await member.idle();
          await this.#lead(member, role);
        } catch (error) {
          if (error instanceof InvariantViolation) this.#world.oracle.violations.add(error.message);
          if (role === this.#role) this.#world.note(this, `no start: ${error}`);
        }
        await delay(this.#world.time, RETRY_MS);
      }
    };
    void run();
  }

  endInstance(): void {
    this.instance?.application.kill();
    this.instance?.ended.resolve();
    this.instance = undefined;
    this.hasTold = false;
    this.suspensions = 0;
    this.waiting.clear();
  }

  /** One system call of one of the application's processes. */
  step(): void {
    const { instance } = this;
    const { calls, oracle, random } = this.#world;
    if (instance === undefined || this.suspensions > 0) return;
    const at = instance.isServing ? random.below(PROCESSES) : 0;
    if (instance.isServing)
      instance.tasks[at] ??= instance.application.request()[Symbol.iterator]();
    const task = instance.tasks[at];
    if (task === undefined) return;
    let isDone = true;
    try {
      isDone = calls.asApplication(() => task.next().done === true);
    } catch (error) {
      // Another request may have moved a directory, or an unmount may have taken it.
      if (!/^(ENOENT|SQLITE_)/.test(Object(error).code)) throw error;
      if (!instance.isServing) {
        this.endInstance();
        return;
      }
    }
    const { state } = instance.application;
    const number = instance.hasLostDirectory ? undefined : oracle.record(state);
    if (!isDone) return;
    instance.tasks[at] = undefined;
    if (instance.isServing) this.#world.time.soon(() => this.#respond(instance, number));
    else instance.isServing = true;
  }

  writeStore(): void {
    const { instance } = this;
    if (!instance?.isServing || instance.hasLostDirectory || this.suspensions > 0) return;
    for (const offset of [0, FILE_CHUNK_BYTES]) {
      this.#world.calls.asApplication(() => instance.application.writeStore(offset));
      this.#world.oracle.record(instance.application.state);
    }
  }

  catchUp(): void {
    try {
      this.replica.catchUp(this.#world.log);
    } catch (error) {
      if (!this.replica.isCorrupt) throw error;
      this.repair();
    }
  }

  repair(): void {
    this.#world.count("repair");
    this.member?.closeReplica();
    this.replica.repair(this.#world.log);
  }

  #leave(): void {
    this.#role = {};
    this.member = undefined;
    this.endInstance();
    this.#cancelCatchUp();
    this.machine.isDown = true;
    this.machine.aliveMs = this.#world.wallMs();
    this.machine.endProcess();
  }

  async #lead(member: FileMember, role: object): Promise<void> {
    const world = this.#world;
    const { term } = world.log;
    const roots = await member.newRoots();
    if (roots.length > 0 && role === this.#role) await member.seed(roots, term);
    if (roots.length > 0 && role === this.#role) await member.markSeeded(roots, term);
    if (role !== this.#role) return;
    this.checkedIndex = Number.POSITIVE_INFINITY;
    const { unmounts } = world;
    await member.start(term);
    if (role !== this.#role) return;
    this.checkedIndex = world.log.committed.length;
    const state = stateOfDisk(this.machine, world.directory);
    // A directory that was lost during the last moments of the start is found by the first cut.
    const hasLostDirectory = world.unmounts > unmounts && !world.oracle.isKnown(state);
    world.note(this, `starts on ${state}`);
    world.count("start");
    if (!hasLostDirectory) world.oracle.checkStart(state);
    if (!hasLostDirectory) world.oracle.record(state);
    const rows = state.split("rows=")[1];
    const application = new Application(
      this.machine,
      world.calls,
      world.random,
      rows,
      world.hasMapping,
    );
    const tasks = [application.start()[Symbol.iterator]()];
    const ended = Promise.withResolvers<void>();
    this.instance = { application, tasks, ended, isServing: false, hasLostDirectory };
    await ended.promise;
    if (role === this.#role) await member.drain({ scans: true });
  }

  #respond(instance: Instance, number: number | undefined): void {
    const { oracle, purpose, time } = this.#world;
    if (instance !== this.instance) return;
    const wait = { sinceMs: time.monotonicMs() };
    this.waiting.add(wait);
    const tell = (): void => {
      if (instance !== this.instance) return;
      this.#world.note(this, `tells ${number}`);
      this.#world.count("response");
      this.hasTold = true;
      if (number !== undefined) oracle.tell(number);
      else oracle.violations.add("acknowledged change missing: its directory was lost");
    };
    const barrier = (this.member as FileMember).barrier(purpose);
    void barrier.then(tell, () => {}).finally(() => this.waiting.delete(wait));
  }

  #host() {
    const world = this.#world;
    const member = () => this.member;
    let own: FileMember | undefined;
    const isAlive = (): boolean => {
      own ??= member();
      return own === member() && own !== undefined;
    };
    world.time.soon(isAlive);
    const end = (cause: string): void => {
      if (!isAlive()) return;
      world.note(this, `ends its instance: ${cause}`);
      world.count(/cannot be replicated/.test(cause) ? "unloggable" : "other failure");
      const { instance } = this;
      // The signal takes a moment, in which the application still runs.
      world.time.after(
        world.random.pick([0, 10]),
        () => instance === this.instance && this.endInstance(),
      );
    };
    return {
      send: async (...args: Parameters<World["log"]["append"]>): Promise<void> => {
        if (isAlive()) this.machine.onCall("send");
        if (!isAlive()) throw new ReplicationError("SHUTTING_DOWN", "the node has ended");
        await world.log.append(...args);
        if (!isAlive()) return;
        this.catchUp();
        if (!this.replica.isCorrupt) world.oracle.checkCut(this.replica.files());
      },
      resume: async (): Promise<void> => {
        if (isAlive()) this.suspensions = 0;
      },
      fail: end,
      restart: () => end("restart"),
      reportCorruption: (finding: string): void => {
        if (!this.replica.isCorrupt) world.oracle.violations.add(`false alarm: ${finding}`);
        world.time.after(RETRY_MS, () => this.replica.isCorrupt && this.repair());
      },
      whenReadable: async () => {},
      confirmLeadership: async () => undefined,
      report: () => {},
      log: (level: string, event: string, message: string): void => {
        if (!isAlive()) return;
        world.note(this, message);
        if (event === "file_change_missed") world.oracle.violations.add(`missed: ${message}`);
        if (level === "error" && !this.replica.isCorrupt && !this.machine.isFull)
          world.oracle.violations.add(`error: ${message}`);
      },
    };
  }

  #repeat(intervalMs: number, run: () => void): Cancel {
    const { time } = this.#world;
    const next = (): Cancel =>
      time.after(intervalMs, () => {
        cancel = next();
        if (!this.machine.isDown) run();
      });
    let cancel = next();
    return () => cancel();
  }
}

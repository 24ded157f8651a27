/** Three nodes with real members, an application on the leader, and faults, on virtual time. */

import fs from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { FILE_LIMITS } from "../../../pkg/files/limits.ts";
import { LEVEL_FLOOR, LEVEL_NEWEST } from "../../../pkg/replication/ports/format-level.ts";
import { systemRandom } from "../../../pkg/runtime/node/random.ts";
import { systemClock, systemTimers } from "../../../pkg/runtime/node/time.ts";
import { type SeededRandom, seededRandom, VirtualTime } from "../../../pkg/simulation/index.ts";
import { override } from "../accidents/override.ts";
import { FOREIGN, STORE, stateOfDisk } from "./application.ts";
import { FAULTS } from "./faults.ts";
import { Log } from "./log.ts";
import { Machine } from "./machine.ts";
import { Node } from "./node.ts";
import { Oracle } from "./oracle.ts";
import { Crashed, raw, SystemCalls } from "./system-calls.ts";

const FAULT_COUNT = 8;
/** How long a response may wait. No fault lasts a tenth as long. */
const WAIT_MS_MAX = 20_000;
const RECOVERY_MS = 60_000;

/** Files of some kilobytes then take the ways of large ones. */
const SMALL_LIMITS = {
  rereadBytesMax: 2_000,
  entryBytesMax: 60_000,
  entryChangesMax: 4,
  unsentBytesMax: 100_000,
  memoryBytesMax: 200_000,
  fullDiskBytes: 1_000,
  rescanMs: 3_000,
};

export interface Options {
  /** Receives how often each kind of event has occurred. */
  readonly counts?: Map<string, number>;
  /** Limits the faults to those with matching names. */
  readonly faults?: RegExp;
  readonly trace?: (line: string) => void;
}

export class World {
  /** Later than any real time, so that no file counts as left by an earlier process. */
  readonly time = new VirtualTime({ wallStartMs: Date.UTC(2100, 0) });
  readonly directory = raw.realpathSync(raw.mkdtempSync(path.join(tmpdir(), "files-")));
  readonly oracle = new Oracle();
  readonly random: SeededRandom;
  readonly log: Log;
  readonly calls: SystemCalls;
  readonly nodes: readonly Node[];
  /** Whether the application's output is held, or only its commits wait. */
  readonly purpose: "response" | "commit";
  readonly hasMapping: boolean;
  leader: Node;
  /** What a process outside the application keeps changing. */
  outsidePath: string | undefined;
  unmounts = 0;
  readonly #options: Options;
  readonly #cleanUp = new DisposableStack();
  readonly #planned = new Map<Node, { calls: number; run(): void }>();
  readonly #stopping = new Set<Node>();
  /** The application makes a call beside one in this many of the member's. */
  readonly #pace: number;
  /** How many such calls it may still make, so that a long cut does not cause ever more work. */
  #credit = 0;
  #isBusy = true;
  /** The application then disturbs every reading of its store that it is not suspended for. */
  #isStoreHot = false;
  /** The time that system calls have taken, which no timer has waited for. */
  #spentMs = 0;

  constructor(seed: number, options: Options) {
    const random = seededRandom(seed);
    const { time } = this;
    this.random = random;
    this.#options = options;
    this.log = new Log(time, random, random.pick([LEVEL_FLOOR, LEVEL_NEWEST]));
    this.purpose = random.pick(["response", "response", "commit"] as const);
    this.hasMapping = random.chance(1, 3);
    this.#pace = random.pick([5, 20, 100]);
    const queueLength = random.pick([8, 24, 16_384]);
    const machines = ["a", "b", "c"].map(
      (name) => new Machine(path.join(this.directory, name), time, queueLength),
    );
    this.nodes = machines.map((machine) => new Node(this, machine));
    this.leader = this.nodes[0];
    const names = random.fork("names");
    const guarded = (run: () => void) => () => ignoreCrash(run);
    for (const restore of [
      override(FILE_LIMITS, SMALL_LIMITS as object),
      override(systemRandom, { bytes: (count) => names.bytes(count) }),
      override(systemClock, {
        monotonicMs: () => time.monotonicMs() + this.#spentMs,
        wallMs: () => this.wallMs(),
      }),
      override(systemTimers, {
        after: (ms, run) => time.after(ms, guarded(run)),
        soon: (run) => time.soon(guarded(run)),
      }),
    ])
      this.#cleanUp.defer(restore);
    this.calls = this.#cleanUp.use(new SystemCalls(machines, () => this.wallMs()));
    // Without watches each cut scans, which doubles the time of a run.
    const watchesMax = random.chance(1, 8) ? 2 : 99;
    for (const node of this.nodes) this.#install(node, watchesMax);
  }

  [Symbol.dispose](): void {
    this.#cleanUp.dispose();
    for (const { replica } of this.nodes) replica.writer.close();
    raw.rmSync(this.directory, { recursive: true });
  }

  wallMs(): number {
    return this.time.wallMs() + Math.floor(this.#spentMs);
  }

  count(what: string): void {
    const { counts } = this.#options;
    counts?.set(what, (counts.get(what) ?? 0) + 1);
  }

  note({ machine }: Node, text: string): void {
    this.#options.trace?.(
      `${this.time.monotonicMs().toFixed(1)} ${path.basename(machine.directory)} ${text}`,
    );
  }

  /** Ends a fault, or follows it with another. */
  later(run: () => void): void {
    this.time.after(this.random.pick([50, 400, 1_200]), run);
  }

  atCall(node: Node, calls: number, run: () => void): void {
    this.#planned.set(node, { calls, run });
  }

  /** The node boots again later. */
  takeDown(node: Node, end: () => unknown, downMs = this.random.pick([400, 900])): void {
    if (node.member === undefined || this.#stopping.has(node)) return;
    this.#stopping.add(node);
    const boot = (): void => {
      this.#stopping.delete(node);
      this.#planned.delete(node);
      if (node.member === undefined) node.boot();
    };
    void Promise.resolve(end()).then(() => this.time.after(downMs, boot));
  }

  elect(successor: Node): void {
    const former = this.leader;
    this.leader = successor;
    this.log.elect();
    this.note(successor, "is elected");
    former.endInstance();
    // A node learns of it in a later turn.
    for (const node of new Set([former, successor])) this.time.soon(() => node.takeRole());
  }

  async run(): Promise<void> {
    const { random, time, oracle } = this;
    const faults = Object.keys(FAULTS).filter((name) => this.#options.faults?.test(name) ?? true);
    for (const node of this.nodes) node.boot();
    this.#runApplication();
    await time.advance(random.pick([0, 900, 900]));
    for (let count = 0; count < FAULT_COUNT && oracle.violations.size === 0; count += 1) {
      const [name, node] = [random.pick(faults), random.pick(this.nodes)];
      this.note(node, name);
      FAULTS[name](this, node);
      await time.advance(random.pick([20, 300, 700, 1_000]));
    }
    if (oracle.violations.size === 0) await this.#checkRecovery();
    this.#planned.clear();
    for (const node of this.nodes) node.crash();
    await time.advance(1);
  }

  #install(node: Node, watchesMax: number): void {
    const { machine } = node;
    raw.mkdirSync(machine.at("data/volume"), { recursive: true });
    machine.mounts.set(machine.at("data"), 2).set(machine.at("data/volume"), 3);
    machine.watchesMax = watchesMax;
    machine.onOverflow = () => this.count("lost event");
    machine.onCall = (name) => {
      this.#spentMs += 0.05;
      const planned = this.#planned.get(node);
      if (planned && planned.calls-- === 0) planned.run();
      if (node !== this.leader) return;
      this.#runOutside();
      if (this.#isStoreHot && name === "readSync" && this.random.chance(1, 2)) node.writeStore();
      if (this.#credit === 0 || this.random.below(this.#pace) > 0) return;
      this.#credit -= 1;
      if (this.#isBusy) node.step();
    };
  }

  /** It writes its own file, and only touches those of the application, as `chown -R` does. */
  #runOutside(): void {
    const { leader, calls, random, outsidePath, oracle } = this;
    if (!outsidePath || !leader.instance?.isServing || oracle.violations.size > 0) return;
    const file = leader.machine.at(`data/${outsidePath}`);
    if (leader.instance.hasLostDirectory || !random.chance(1, 10)) return;
    calls.asApplication(() =>
      outsidePath === FOREIGN ? fs.writeFileSync(file, random.bytes(8)) : fs.chmodSync(file, 0o644),
    );
  }

  #runApplication(): void {
    const { random, time } = this;
    this.#credit = random.pick([0, 1, 6]);
    for (let count = random.pick([1, 1, 6]); this.#isBusy && count > 0; count -= 1)
      this.leader.step();
    const { waiting } = this.leader;
    const since = [...waiting].map(({ sinceMs }) => sinceMs);
    const isLate = (sinceMs = Infinity) => time.monotonicMs() - sinceMs > WAIT_MS_MAX;
    if (since.some(isLate)) this.oracle.violations.add("endless barrier");
    time.after(random.pick([5, 60, 150]), () => this.#runApplication());
  }

  /** Once nothing fails, clients are answered, no path is reported, and every disk has the same files. */
  async #checkRecovery(): Promise<void> {
    const { time, oracle, nodes } = this;
    const reaches = async (
      violation: string,
      condition: () => unknown,
      limitMs = RECOVERY_MS,
    ): Promise<boolean> => {
      for (let ms = 0; ms < limitMs && oracle.violations.size === 0; ms += 250) {
        if (await condition()) return true;
        await time.advance(250);
      }
      if (oracle.violations.size === 0) oracle.violations.add(violation);
      return false;
    };
    this.#planned.clear();
    await time.advance(1_300);
    const isServing = () => this.leader.hasTold && !this.leader.instance?.hasLostDirectory;
    if (!(await reaches("no response", () => isServing() && nodes.every(({ member }) => member))))
      return;
    const hasNoFault = async () =>
      !(await this.leader.member?.status())?.faults.some(({ kind }) => kind !== "unwatched");
    if (this.random.chance(1, 3)) {
      this.#isStoreHot = true;
      await time.advance(150);
      this.outsidePath = STORE;
      await time.advance(250);
      this.outsidePath = undefined;
    }
    await reaches("unprotected without a cause", hasNoFault, 5_000);
    this.#isBusy = false;
    this.#isStoreHot = false;
    // Only a start finds a corrupt block, so each member leads once.
    for (const node of nodes) {
      await time.run(this.leader.settle(), { ticksMax: 100_000 });
      this.elect(node);
      if (!(await reaches("no start", () => node.instance))) return;
    }
    await reaches(
      "no convergence",
      () => new Set(nodes.map(({ machine }) => stateOfDisk(machine, this.directory))).size === 1,
    );
  }
}

function ignoreCrash(run: () => void): void {
  try {
    run();
  } catch (error) {
    if (!(error instanceof Crashed)) throw error;
  }
}

/** @returns the violated properties */
export async function runMembers(seed: number, options: Options = {}): Promise<string[]> {
  using world = new World(seed, options);
  await world.run();
  return [...world.oracle.violations];
}

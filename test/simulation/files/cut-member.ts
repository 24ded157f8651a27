/** Performs the steps of the cores as the thread of the files does. Anything can happen at each `yield`. */

import { type Cut, newCut, stepCut, unitOf } from "../../../pkg/files/core/cut.ts";
import { type Amount, type Growth, pastLimits } from "../../../pkg/files/core/growth.ts";
import { planPath, planStart } from "../../../pkg/files/core/plan.ts";
import type { FileRules } from "../../../pkg/files/core/rules.ts";
import type { Reading } from "../../../pkg/files/core/view.ts";
import { type Below, DATABASE, Disk, type File, PATHS } from "./cut-disk.ts";
import type { Entry, Log, Logged } from "./cut-log.ts";

/** What the thread does around the cores. A planted bug leaves one out. */
export type Duty = "whole cut" | "stamps" | "scan";

export interface Surroundings {
  readonly rules: FileRules;
  readonly omitted: Duty | undefined;
  readonly below: Below;
  readonly log: Log;
  readonly limits: Amount;
  readonly holdsOutput: boolean;
  readonly unique: () => string;
  /** @returns `unknown` also if the entry takes effect later */
  send(entry: Entry): "applied" | "refused" | "full" | "unknown";
  count(what: string): void;
}

interface FileReading extends Reading {
  readonly path: string;
  readonly file: File | undefined;
  readonly base: number;
}

interface Waiter {
  readonly purpose: "start" | "response" | "stop";
  readonly moment: number;
  steps: number;
}

const contentOf = (file: File | undefined) => file && { data: file.data, attributes: "" };
const versionOf = ({ index, source, file }: Logged) => ({
  version: `${source} ${index}`,
  content: contentOf(file),
});

export class Member {
  readonly world: Surroundings;
  readonly disk: Disk;
  readonly record = new Map<string, Logged>();
  readonly setAside = new Set<string>();
  unclean: { readonly source?: string } | undefined;
  /** The node has ended since its last instance began. */
  hasCrashed = false;
  isSameBoot = true;
  hasSameDirectories = true;
  /** Undefined while it is stopped. */
  program: Iterator<void> | undefined;
  instance: Instance | undefined;
  /** Written, and not recorded before a crash. If a restore drops that version, it counts as an edit. */
  readonly #unrecorded = new Set<string>();

  constructor(world: Surroundings) {
    this.world = world;
    this.disk = new Disk(world.unique);
  }

  onStarted(source: string): void {
    this.unclean = { source };
    this.hasCrashed = false;
    this.#unrecorded.clear();
  }

  endInstance(): void {
    if (this.instance === undefined) return;
    this.instance = undefined;
    this.disk.endSystemCall();
    this.disk.remember();
  }

  *follow(): Generator<void> {
    if (this.unclean) this.unclean = {};
    for (;;) {
      yield* this.#reconcile("idle", false);
      Object.assign(this, { unclean: undefined, isSameBoot: true, hasSameDirectories: true });
    }
  }

  *lead(): Generator<void> {
    const { log, rules, unique, count } = this.world;
    const { disk, unclean, isSameBoot, hasSameDirectories } = this;
    const index = log.entries.length;
    const hasLastCut =
      log.lastIndexOf(unclean?.source) === index &&
      [...this.record.values()].every((one) => one.index <= index);
    const isUnclean = unclean !== undefined;
    const isSame = hasSameDirectories && unclean?.source !== undefined;
    const plan = planStart(
      {
        isUnclean,
        isRedundant: this.hasCrashed && this.world.holdsOutput,
        hasLastCut,
        isSameBoot,
        hasSameDirectories: isSame,
      },
      rules,
    );
    count(`start with ${plan}`);
    if (plan === "log") this.unclean = {};
    if (plan !== "disk")
      yield* this.#reconcile("starting", plan !== "log" && isSameBoot && hasSameDirectories);
    const source = unique();
    Object.assign(this, { isSameBoot: true, hasSameDirectories: true });
    const edits = plan === "each path" ? [...this.#unrecorded] : [];
    log.checkStart(disk.files, disk.history, new Set(edits));
    if (plan !== "disk") disk.history = [];
    disk.updateAll({ isUnnoticed: false });
    disk.remember();
    this.instance = new Instance(this, source);
    yield* this.instance.run();
    this.endInstance();
  }

  differs(path: string): boolean {
    return this.disk.files.get(path)?.data !== this.world.log.state.get(path)?.file?.data;
  }

  /** As a scan finds it: the disk, the record and the log do not all agree. */
  isOutdated(path: string): boolean {
    const recorded = this.record.get(path);
    const isRecorded = recorded?.index === this.world.log.state.get(path)?.index;
    return this.differs(path) || !isRecorded;
  }

  *#reconcile(phase: "idle" | "starting", isTrusted: boolean): Generator<void> {
    const { log, rules } = this.world;
    const { files } = this.disk;
    const { state } = log;
    for (const path of PATHS) {
      const [logged, recorded, file] = [state.get(path), this.record.get(path), files.get(path)];
      const isInHistory = recorded && log.lastIndexOf(recorded.source) >= recorded.index;
      const view = {
        phase,
        isTrusted,
        logged: logged && { ...versionOf(logged), isOwn: false },
        recorded: recorded && { ...versionOf(recorded), isInHistory: isInHistory === true },
        disk: contentOf(file),
      };
      for (const step of planPath(view, rules)) {
        if (step === "publish" || step === "keep logged") break;
        if (step === "record" && logged === undefined) this.record.delete(path);
        else if (step === "record" && logged) this.record.set(path, logged);
        else this.#replace(path, step, logged?.file);
        if (step === "write") this.#unrecorded.add(path);
        if (step === "record") this.#unrecorded.delete(path);
        else yield;
      }
    }
    yield;
  }

  #replace(path: string, step: "set aside" | "write", file: File | undefined): void {
    const { log } = this.world;
    const { files } = this.disk;
    const data = files.get(path)?.data;
    const wasLogged = (): boolean =>
      log.entries.some(({ changes }) => changes.get(path)?.file?.data === data);
    if (data && step === "set aside") this.setAside.add(data);
    else if (data && !wasLogged()) log.violations.add("overwritten content");
    files.delete(path);
    if (step !== "write" || file === undefined) return;
    this.disk.create(path, { data: file.data, size: file.size });
    files.set(path, { ...(files.get(path) as File), id: file.id });
  }
}

/** One run of the application, with its cuts. */
export class Instance {
  readonly waiters = new Set<Waiter>();
  readonly pending = new Set<string>();
  /** The paths that a problem names. */
  readonly faults = new Set<string>();
  isStarted = false;
  isStopping = false;
  /** Of the current suspension, or 0. */
  suspensions = 0;
  readonly #member: Member;
  readonly #world: Surroundings;
  readonly #source: string;
  readonly #restless = new Set<string>();
  #hasCursor = false;
  #isInDoubt = false;

  constructor(member: Member, source: string) {
    this.#member = member;
    this.#world = member.world;
    this.#source = source;
    member.disk.hasLostEvents = true;
    this.barrier("start");
  }

  barrier(purpose: Waiter["purpose"]): void {
    this.waiters.add({ purpose, moment: this.#member.disk.history.length - 1, steps: 0 });
  }

  scan(): void {
    const { disk } = this.#member;
    if (this.suspensions > 0) return;
    for (const path of PATHS) if (this.#member.isOutdated(path)) disk.events.add(path);
    disk.updateAll({ isUnnoticed: false });
    disk.remember();
  }

  *run(): Generator<void> {
    const { log, count } = this.#world;
    const { disk } = this.#member;
    for (;;) {
      yield;
      const served = [...this.waiters];
      const purposes = new Set(served.map(({ purpose }) => purpose));
      const result = yield* this.#takeCut(purposes);
      count(`cut ${result}`);
      if (result === "unloggable" && this.isStarted) this.#member.unclean = {};
      if (result === "unloggable") return;
      if (result === "refused") continue;
      for (const waiter of served) {
        this.waiters.delete(waiter);
        if (result === "applied") log.acknowledge(disk.history, waiter.moment);
      }
      if (!this.isStarted) this.#member.onStarted(this.#source);
      this.isStarted = true;
      if (!purposes.has("stop")) continue;
      const isClean = result === "applied" && this.pending.size === 0;
      if (isClean) this.#member.unclean = undefined;
      return;
    }
  }

  *#takeCut(purposes: ReadonlySet<string>) {
    const { limits, omitted } = this.#world;
    if (this.#isInDoubt && (yield* this.#send([])) === "full") return "full";
    const since = this.#member.disk.history.length - 1;
    const cut = newCut<FileReading>(this.pending, this.#restless);
    this.#member.disk.touched.clear();
    yield* this.#stabilize(cut);
    this.suspensions = 0;
    const held = [...cut.readings.values()].filter(({ kind }) => kind === "read");
    if (held.length < cut.readings.size && omitted !== "whole cut") {
      this.#checkRefusal(since, limits);
      return "unloggable";
    }
    this.#report(held);
    const { state } = this.#world.log;
    const sent = held.filter(({ path, file }) => file?.data !== state.get(path)?.file?.data);
    const needsEntry = sent.length > 0 || purposes.has("start");
    const result = needsEntry ? yield* this.#send(sent) : "applied";
    yield;
    if (result === "applied") this.#record(cut);
    return result;
  }

  *#stabilize(cut: Cut<FileReading>): Generator<void> {
    const { rules, below, count } = this.#world;
    const growths = new Map<string, Growth>();
    const canFollow = (path: string): boolean => path === DATABASE && this.#hasCursor;
    for (;;) {
      yield;
      const input = {
        changed: this.#take(cut),
        wasLong: below(4) === 0,
        canFollow,
        isDatabase: (path: string) => path === DATABASE,
      };
      const step = stepCut(cut, input, rules);
      if (step.kind === "stable") return;
      if (step.kind !== "read") {
        this.suspensions += 1;
        count("suspension");
        continue;
      }
      const refused = this.#checkLimits(growths, step.paths);
      const paths = [...new Set([...refused.keys(), ...step.paths])];
      for (const path of paths) yield* this.#read(cut, path, refused.has(path));
    }
  }

  /** Passes the barrier. */
  #take({ phase, readings }: Cut<FileReading>): Set<string> {
    const { disk } = this.#member;
    const { omitted } = this.#world;
    const changed = disk.hasLostEvents ? new Set<string>() : disk.events;
    const trustsStamps = phase === "suspended" && omitted !== "stamps";
    for (const path of disk.hasLostEvents && omitted !== "scan" ? PATHS : []) {
      const reading = readings.get(path);
      const hasStamp = trustsStamps && reading?.file?.data === disk.files.get(path)?.data;
      if (reading ? !hasStamp : this.#member.isOutdated(path)) changed.add(path);
    }
    Object.assign(disk, { events: new Set(), hasLostEvents: false });
    for (const path of changed) this.pending.add(path);
    return changed;
  }

  #checkLimits(growths: Map<string, Growth>, paths: readonly string[]): Map<string, string> {
    const { log, limits } = this.#world;
    for (const path of paths) {
      const [before, now] = [log.state.get(path)?.file, this.#member.disk.files.get(path)];
      growths.set(path, {
        count: Number(now !== undefined) - Number(before !== undefined),
        bytes: (now?.size ?? 0) - (before?.size ?? 0),
        isDatabase: () => path === DATABASE && before !== undefined,
      });
    }
    const used = amountOf([...log.state.values()].flatMap(({ file }) => file ?? []));
    const room = { count: limits.count - used.count, bytes: limits.bytes - used.bytes };
    const refused = pastLimits(growths, room);
    if (refused.has(DATABASE) && log.state.get(DATABASE)?.file)
      log.violations.add("database refused");
    return refused;
  }

  #checkRefusal(since: number, limits: Amount): void {
    const { log } = this.#world;
    const amounts = this.#member.disk.history
      .slice(since)
      .map((one) => amountOf([...one.values()]));
    if (amounts.every(({ count, bytes }) => count <= limits.count && bytes <= limits.bytes))
      log.violations.add("refused within the limits");
  }

  *#read(cut: Cut<FileReading>, path: string, isRefused: boolean) {
    const { log, below } = this.#world;
    const { files } = this.#member.disk;
    yield;
    const [file, logged] = [files.get(path), log.state.get(path)];
    const blank: FileReading = {
      ...{ path, file, kind: "read", isTorn: false, isFollowed: false },
      base: logged?.index ?? 0,
    };
    const set = (changes: Partial<FileReading>) =>
      void cut.readings.set(path, { ...blank, ...changes });
    if (isRefused) return set({ kind: "failed" });
    if (file === undefined) return set({});
    // A WAL file may have been restarted twice.
    if (path === DATABASE && this.#hasCursor && below(8) > 0) return set({ isFollowed: true });
    yield;
    this.#hasCursor ||= path === DATABASE;
    const now = files.get(path);
    if (now?.data === file.data) return set({});
    const { disk } = this.#member;
    // Within one tick of the clock, the stamp stays as it is. The event still tells.
    const isRacy = disk.events.has(path) && this.suspensions === 0 && below(2) === 0;
    set({ file: { ...file, data: `half of ${file.data}` }, isTorn: !isRacy });
  }

  #report(readings: readonly FileReading[]): void {
    for (const { path } of readings) {
      this.faults.delete(path);
      if (!this.#restless.has(unitOf(path))) continue;
      this.faults.add(path);
      if (!this.#member.disk.touched.has(unitOf(path)))
        this.#world.log.violations.add("unprotected without a cause");
    }
  }

  *#send(sent: readonly FileReading[]) {
    const { log, send } = this.#world;
    if (this.suspensions > 0) log.violations.add("transfer during a suspension");
    const entry: Entry = {
      source: this.#source,
      changes: new Map(sent.map((one) => [one.path, one])),
      history: this.#member.disk.history,
    };
    for (;;) {
      yield;
      const result = send(entry);
      this.#isInDoubt ||= result === "unknown";
      if (result !== "unknown") return result;
    }
  }

  #record(cut: Cut<FileReading>): void {
    this.#isInDoubt = false;
    for (const path of cut.readings.keys()) {
      const logged = this.#world.log.state.get(path);
      this.pending.delete(path);
      if (logged) this.#member.record.set(path, logged);
    }
    for (const path of cut.unread) this.pending.add(path);
  }
}

export function amountOf(files: readonly File[]): Amount {
  return { count: files.length, bytes: files.reduce((sum, { size }) => sum + size, 0) };
}

/**
 * Puts simulated machines behind `node:fs`, so that the members run unchanged. The bytes are in real
 * files, which SQLite needs. Each call is a point at which the application can run, or the node crash.
 */

import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import path from "node:path";
import { systemError } from "../../../pkg/runtime/node/system-error.ts";
import { override } from "../accidents/override.ts";
import { APPLICATION_PID, type Machine } from "./machine.ts";

/** The functions of `node:fs` call each other, and only the outermost call is simulated. */
let depth = 0;

function unsimulated(call) {
  return (...args) => {
    depth += 1;
    try {
      return call(...args);
    } finally {
      depth -= 1;
    }
  };
}

/** For the test's own looks at a disk, and for changes that give no event. */
export const raw = Object.fromEntries(
  Object.keys(fs).flatMap((name) => (name.endsWith("Sync") ? [[name, unsimulated(fs[name])]] : [])),
) as typeof fs;

const PROCESS = `/proc/${APPLICATION_PID}`;
const PASSED = ["accessSync", "existsSync", "fsyncSync", "readSync"] as const;

export const inodeOf = (file: string): number | undefined =>
  raw.existsSync(file) ? raw.lstatSync(file).ino : undefined;

export const pathOf = (descriptor: number): string =>
  raw.readlinkSync(`/proc/self/fd/${descriptor}`);

export class Crashed extends Error {}

export class SystemCalls {
  /** The machine whose member is being created, which reads its boot id. */
  booting: Machine;
  readonly #machines: readonly Machine[];
  readonly #wallMs: () => number;
  readonly #restore: () => void;
  /** The calls of the application are not interrupted. */
  #isApplication = false;

  constructor(machines: readonly Machine[], wallMs: () => number) {
    this.#machines = machines;
    this.#wallMs = wallMs;
    this.booting = machines[0];
    const calls = { ...this.#reads(), ...this.#writes() };
    const entries = Object.entries(calls).map(([name, call]) => [name, this.#wrap(name, call)]);
    this.#restore = override(fs, Object.fromEntries(entries));
    syncBuiltinESMExports();
  }

  [Symbol.dispose](): void {
    this.#restore();
    syncBuiltinESMExports();
  }

  asApplication<T>(work: () => T): T {
    this.#isApplication = true;
    try {
      return work();
    } finally {
      this.#isApplication = false;
    }
  }

  /** Also for the writes of SQLite, which does not call `node:fs`. */
  written(machine: Machine, file: string, mtimeMs: number | "now" | undefined = "now"): void {
    const inode = inodeOf(file);
    if (inode === undefined) return;
    machine.touch(inode, this.#wallMs(), mtimeMs);
    machine.notify(inodeOf(path.dirname(file)), "change", path.basename(file));
    machine.notify(inode, "change");
  }

  /** The file gets a new time without an event. */
  touched(machine: Machine, file: string): void {
    machine.touch(raw.lstatSync(file).ino, this.#wallMs(), "now");
  }

  /** The name was created, removed, or given to another file. */
  linked(machine: Machine, file: string, isNew = false): void {
    const inode = inodeOf(file);
    if (inode !== undefined) machine.touch(inode, this.#wallMs(), isNew ? "now" : undefined);
    machine.notify(inodeOf(path.dirname(file)), "rename", path.basename(file));
  }

  #machineOf(target: unknown): Machine | undefined {
    const file = typeof target === "number" ? pathOf(target) : String(target);
    if (file.startsWith(PROCESS))
      return this.#machines.find(({ descriptors }) => descriptors.size > 0);
    return this.#machines.find(({ directory }) => file.startsWith(directory));
  }

  #wrap(name: string, call: (machine: Machine, ...args: never[]) => unknown) {
    const original = fs[name];
    return (...args: never[]) => {
      const target = name === "symlinkSync" ? args[1] : args[0];
      const text = name === "readFileSync" ? this.#systemFile(target) : undefined;
      if (text !== undefined) return text;
      const machine = depth > 0 ? undefined : this.#machineOf(target);
      if (machine === undefined) return original(...args);
      if (!this.#isApplication) {
        if (!machine.isDown) machine.onCall(name);
        if (machine.isDown) throw new Crashed();
        const grows = /^(write|mkdir)/.test(name) && this.#isListed(machine, target);
        if (machine.isFull && grows) throw systemError("ENOSPC", "no space left on device");
      }
      return call(machine, ...args);
    };
  }

  /** A member looks only at the mounts in its own directory, so all share one table. */
  #systemFile(file: unknown): string | undefined {
    const { bootId, queueLength } = this.booting;
    if (file === "/proc/sys/kernel/random/boot_id") return `${bootId}`;
    if (file === "/proc/sys/fs/inotify/max_queued_events") return `${queueLength}`;
    if (file !== "/proc/self/mountinfo") return undefined;
    const mounts = [["/", 1], ...this.#machines.flatMap((machine) => [...machine.mounts])];
    return mounts.map(([point, id]) => `${id} 1 0:${id} / ${point}`).join("\n");
  }

  #isListed(machine: Machine, target: string | number): boolean {
    return (typeof target === "number" ? pathOf(target) : target).startsWith(machine.at("data"));
  }

  #reads() {
    const timed = (machine: Machine, stats: fs.Stats | undefined) => {
      const { aliveMs } = machine;
      const times = stats && machine.times.get(stats.ino);
      return stats && Object.assign(stats, times ?? { mtimeMs: aliveMs, ctimeMs: aliveMs });
    };
    const own = (file: string) => file.replace(PROCESS, "/proc/self");
    return {
      ...Object.fromEntries(PASSED.map((name) => [name, (_, ...args) => raw[name](...args)])),
      lstatSync: (machine, file, options) => timed(machine, raw.lstatSync(file, options)),
      fstatSync: (machine, descriptor) => timed(machine, raw.fstatSync(descriptor)),
      statfsSync: ({ freeBytes }) => ({ bavail: freeBytes, frsize: 1 }),
      readlinkSync: (_, file) => raw.readlinkSync(own(file)),
      readdirSync: ({ descriptors }, file, options) =>
        file === `${PROCESS}/fd`
          ? [...descriptors].map(String)
          : raw.readdirSync(file, options).sort(),
      readFileSync: ({ mapped }, file, options) =>
        file === `${PROCESS}/maps`
          ? [...mapped].map((descriptor) => `0-1 rw-s 0 0:0 0 ${pathOf(descriptor)}`).join("\n")
          : raw.readFileSync(own(file), options),
      watch(machine: Machine, file: string, listener) {
        const watch = machine.watch(raw.lstatSync(file).ino, path.basename(file), listener);
        if (watch === undefined) throw systemError("ENOSPC", "the limit of watches is reached");
        const watcher = { on: () => watcher, close: () => machine.unwatch(watch) };
        return watcher;
      },
    };
  }

  #writes() {
    const fileOf = (target) => (typeof target === "number" ? pathOf(target) : target);
    const writing =
      (name: string) =>
      (machine: Machine, target, ...args) => {
        const isNew = typeof target === "string" && !raw.existsSync(target);
        const result = raw[name](target, ...args);
        if (isNew) this.linked(machine, target, true);
        this.written(machine, fileOf(target));
        return result;
      };
    const removing = (name: string) => (machine: Machine, file: string, options) => {
      const inode = inodeOf(file);
      const below = raw.lstatSync(file, { throwIfNoEntry: false })?.isDirectory()
        ? raw.readdirSync(file)
        : [];
      raw[name](file, options);
      if (inode === undefined) return;
      for (const one of below.sort()) machine.notify(inode, "rename", one);
      machine.notify(inode, "rename");
      this.linked(machine, file);
    };
    return {
      writeSync: writing("writeSync"),
      writeFileSync: writing("writeFileSync"),
      ftruncateSync: writing("ftruncateSync"),
      rmSync: removing("rmSync"),
      rmdirSync: removing("rmdirSync"),
      openSync: (machine, file, flags, mode) => {
        const isNew = !raw.existsSync(file);
        const descriptor = raw.openSync(file, flags, mode);
        if (isNew) this.linked(machine, file, true);
        else if (/^w/.test(flags)) this.written(machine, file);
        return descriptor;
      },
      mkdirSync: (machine, file, options) => {
        const isNew = !raw.existsSync(file);
        const first = raw.mkdirSync(file, options);
        if (isNew) this.linked(machine, first ?? file, true);
      },
      renameSync: (machine, from, to) => {
        const inode = inodeOf(from);
        raw.renameSync(from, to);
        for (const file of [from, to]) this.linked(machine, file);
        machine.notify(inode, "rename");
      },
      chmodSync: (machine, file, mode) => {
        raw.chmodSync(file, mode);
        this.written(machine, file, machine.times.get(inodeOf(file))?.mtimeMs);
      },
      utimesSync: (machine, file, _accessed, modified: Date) =>
        this.written(machine, file, modified.getTime()),
    };
  }
}

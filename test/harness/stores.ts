/** Members that run `stores-application.cjs`, and the check of what each instance finds. */

import { randomInt } from "node:crypto";
import { readFileSync, symlinkSync } from "node:fs";
import path from "node:path";
import { expect } from "vitest";
import { scaled } from "../support/lane-sampling.ts";
import { clusterEnvironments, type EmbeddedMode, type Environment } from "./embedded-cluster.ts";
import { ROOT } from "./nornicd.ts";
import { isRunning, Machine, POLLS, type Program } from "./supervised.ts";
import { until } from "./until.ts";

export const STORES = ["node", "stores.cjs"];
const SOURCE = path.join(ROOT, "test/harness/workloads/stores-application.cjs");

/** The number of the latest write, by style. */
export type Serials = Readonly<Record<string, number>>;

/** What one instance has printed so far. */
export class Instance {
  readonly machine: Machine;
  readonly run: Program;
  readonly pid: number;

  constructor(machine: Machine, run: Program, pid: number) {
    this.machine = machine;
    this.run = run;
    this.pid = pid;
  }

  /** The serial numbers that its last acknowledged commit followed. */
  get acknowledged(): Serials {
    return this.printed("acknowledged").at(-1) ?? {};
  }

  /** Those in the stores at its start. */
  get opened(): Serials {
    return Object.assign({}, ...this.printed("opened"));
  }

  printed(word: string) {
    const lines = this.run.lines.slice(this.run.lines.indexOf(`started ${this.pid}`) + 1);
    const end = lines.findIndex((line) => line.startsWith("started "));
    return lines
      .slice(0, end < 0 ? undefined : end)
      .filter((line) => line.startsWith(`${word} `))
      .map((line) => JSON.parse(line.slice(word.length)));
  }

  /** Waits for a commit that follows this many further writes of each store. */
  async advance(styles: readonly string[], writes: number): Promise<void> {
    const from = this.acknowledged;
    const hasAdvanced = async () => {
      expect(this.printed("failed"), this.run.err).toEqual([]);
      expect(isRunning(this.pid), `the instance has ended: ${this.run.err}`).toBe(true);
      const { acknowledged, opened } = this;
      return styles.every(
        (style) => acknowledged[style] >= Math.max(opened[style], from[style] ?? 0) + writes,
      );
    };
    await until("every store has advanced", hasAdvanced, POLLS);
  }

  kill(): void {
    process.kill(-this.pid, "SIGKILL");
  }

  /** Kills the instance and its node. */
  async killMember(): Promise<void> {
    const exited = this.run.signal("SIGKILL");
    if (isRunning(this.pid)) this.kill();
    await exited;
  }
}

export class Stores {
  readonly styles: readonly string[];
  readonly machines: readonly Machine[];
  readonly #seen: Instance[] = [];

  private constructor(styles: readonly string[], machines: readonly Machine[]) {
    this.styles = styles;
    this.machines = machines;
  }

  /** The members are not started. */
  static async create(mode: EmbeddedMode, styles: readonly string[], settings: Environment = {}) {
    const environments = await clusterEnvironments(mode, {
      NORNICDB_FILES: "stores",
      NORNICDB_LOCAL_FILES: "progress",
      STYLES: JSON.stringify(styles),
      ACCOUNTS: `${scaled(2_000, 10_000)}`,
      PAUSE_MS_MAX: `${2 * styles.length}`,
      ...settings,
    });
    const files = { "stores.cjs": readFileSync(SOURCE, "utf8") };
    const machines = environments.map((env) => new Machine(env, files));
    for (const machine of machines)
      for (const name of ["libsql", "classic-level"])
        symlinkSync(path.join(ROOT, "node_modules", name), machine.at(`node_modules/${name}`));
    return new Stores(styles, machines);
  }

  /**
   * Waits until the next instance has checked its stores, and has written each.
   * @param floor - the writes that it must find; by default all that precede a surviving commit
   */
  async next(floor?: Serials): Promise<Instance> {
    const previous = this.#seen.at(-1);
    const instance = await until("an instance starts", async () => this.#unseen(), POLLS);
    this.#seen.push(instance);
    await instance.advance(this.styles, 1);
    const [recorded] = instance.printed("recorded");
    expect(missingFrom(recorded, previous?.acknowledged ?? {}), "a commit is lost").toEqual([]);
    const own = Object.fromEntries(this.styles.map((style) => [style, recorded[style] ?? 0]));
    expect(missingFrom(instance.opened, floor ?? own), "a store is behind").toEqual([]);
    return instance;
  }

  /** Lets the instance write until a random point of its checkpoints and compactions. */
  advance(instance: Instance): Promise<void> {
    return instance.advance(this.styles, randomInt(1, this.styles.length > 1 ? 40 : 150));
  }

  #unseen(): Instance | undefined {
    return this.machines
      .flatMap((machine) =>
        machine.runs.flatMap((run) =>
          run.printed("started").map((pid) => new Instance(machine, run, Number(pid))),
        ),
      )
      .find(({ run, pid }) => !this.#seen.some((one) => one.run === run && one.pid === pid));
  }
}

export function missingFrom(found: Serials, expected: Serials): string[] {
  return Object.entries(expected)
    .filter(([style, serial]) => (found[style] ?? 0) < serial)
    .map(([style, serial]) => `${style}: ${found[style]} of ${serial} writes`);
}

/** The course of a soak test: faults at intervals, and the peaks of resources in each third. */

import { statSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { expect } from "vitest";

export const MINUTES = Number(process.env.CHAOS_MINUTES ?? 30);
const DURATION_MS = MINUTES * 60_000;
export const TIMEOUT_MS = DURATION_MS + 1_800_000;
export const SAMPLE_MS = 2_000;
const SAMPLES_PER_FAULT = 10;
export const OUTAGE_MS = 3_000;
const GROWTH_MAX = 1.1;
export const STEADY =
  "resources in the last third stay within 10 % of their peaks in the middle third";
export const MIB = 1024 * 1024;

export const fileMib = (file: string): number =>
  (statSync(file, { throwIfNoEntry: false })?.size ?? 0) / MIB;

type Gauges<Node> = Record<string, (node: Node) => number>;

interface Course<Node> {
  readonly nodes: readonly Node[];
  readonly clients: { readonly writes: number };
  hasFailed?(): boolean;
  /** @param count - of the earlier faults */
  disturb(count: number): Promise<void>;
}

export class Soak<Node> {
  /** The highest value of any node, in each third of the run. */
  readonly #peaks;

  /** @param parts - are only reported, to show what has grown */
  constructor(resources: Gauges<Node>, parts: Gauges<Node>) {
    this.#peaks = Object.entries({ ...resources, ...parts }).map(([name, read]) => ({
      name,
      read,
      isLimited: name in resources,
      thirds: [0, 0, 0],
    }));
  }

  /** @returns the number of faults */
  async run({ nodes, clients, hasFailed, disturb }: Course<Node>): Promise<number> {
    const startMs = performance.now();
    let faults = 0;
    for (let sample = 1; !hasFailed?.(); sample += 1) {
      await sleep(SAMPLE_MS);
      const third = Math.floor((3 * (performance.now() - startMs)) / DURATION_MS);
      if (third > 2) break;
      for (const { read, thirds } of this.#peaks)
        thirds[third] = Math.max(thirds[third], ...nodes.map(read));
      if (sample % SAMPLES_PER_FAULT !== 0) continue;
      await disturb(faults);
      faults += 1;
      if (faults % 10 === 0)
        console.log(`${faults} faults, ${clients.writes} writes; ${this.#report().join("; ")}`);
    }
    return faults;
  }

  expectSteady(): void {
    console.log(this.#report().join("\n"));
    for (const { name, thirds } of this.#peaks.filter(({ isLimited }) => isLimited)) {
      expect(thirds[2], name).toBeGreaterThan(0);
      expect(thirds[2], name).toBeLessThanOrEqual(GROWTH_MAX * thirds[1]);
    }
  }

  get peaks(): Record<string, number[]> {
    return Object.fromEntries(this.#peaks.map(({ name, thirds }) => [name, thirds]));
  }

  #report(): string[] {
    return this.#peaks.map(({ name, thirds }) => `${name}: ${thirds.map(Math.round).join(", ")}`);
  }
}

import { type SeededRandom, seededRandom, VirtualTime } from "../../../pkg/simulation/index.ts";
import type { SimulationFailureKind, SimulationOptions, SimulationReport } from "../simulation.ts";

const WAIT_TIMEOUT_MS = 120_000;

export interface RunOptions extends SimulationOptions<object, unknown, unknown> {
  readonly previous?: RunOptions["machine"] | undefined;
  readonly seed: number;
  readonly mode: "raft" | "ha_standby" | "standalone";
  readonly commands: number;
  /** The global object of the application, which under Jest is not that of the simulator. */
  readonly globals: typeof globalThis;
}

export interface Failure {
  readonly kind: SimulationFailureKind;
  readonly description: string;
  readonly cause?: unknown;
}

export type Totals = Record<Exclude<keyof SimulationReport, "seeds" | "trace">, number>;

/** The state that the components of one run share. */
export class RunContext {
  readonly time = new VirtualTime();
  readonly random: SeededRandom;
  readonly options: RunOptions;
  readonly totals: Totals;
  /** The first failure, which ends the run. */
  failure: Failure | undefined;

  constructor(options: RunOptions, totals: Totals) {
    this.options = options;
    this.totals = totals;
    this.random = seededRandom(`state-machine-${options.seed}`);
  }

  fail(kind: SimulationFailureKind, description: string, cause?: unknown): void {
    this.failure ??= { kind, description, cause };
  }

  log(line: string): void {
    this.options.log?.(`${(this.time.monotonicMs() / 1_000).toFixed(3).padStart(8)} s  ${line}`);
  }

  /** @returns the first truthy result of `attempt`; undefined if there is none in time */
  async waitFor<T>(intervalMs: number, attempt: () => T | Promise<T>): Promise<T | undefined> {
    const deadlineMs = this.time.monotonicMs() + WAIT_TIMEOUT_MS;
    while (this.time.monotonicMs() < deadlineMs) {
      const result = await attempt();
      if (result) return result;
      await this.sleep(intervalMs);
    }
    return undefined;
  }

  sleep(lowMs: number, highMs = lowMs): Promise<void> {
    return new Promise((resolve) => {
      this.time.after(this.random.between(lowMs, highMs), resolve);
    });
  }
}

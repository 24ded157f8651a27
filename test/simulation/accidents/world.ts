import { delay } from "../../../pkg/runtime/index.ts";
import { type SeededRandom, VirtualTime } from "../../support/index.ts";
import { settleDiskAndRemovals } from "../support/settle-disk.ts";
import type { EtcdModel } from "./etcd-model.ts";
import type { Layout } from "./layout.ts";
import { Ledger } from "./ledger.ts";
import type { Store } from "./stores.ts";

/** The invariants, and a run that failed for another reason. */
export type Invariant =
  | "destroyed"
  | "mixture"
  | "unreported"
  | "not recovered"
  | "not fenced"
  | "wrong hint"
  | "old format"
  | "error";

export interface Violation {
  readonly invariant: Invariant;
  readonly detail: string;
}

export type Trace = (line: string) => void;

const POLL_MS = 100;

/** What all deployments of one run share: time, randomness, the clients and the findings. */
export class World {
  readonly layout: Layout;
  readonly random: SeededRandom;
  readonly time: VirtualTime;
  readonly trace: Trace | undefined;
  readonly ledger = new Ledger();
  readonly violations: Violation[] = [];
  /** The faults, outcomes and exceptions that occurred. */
  readonly tags = new Set<string>();
  /** To dispose of after the run. */
  readonly stores: Store[] = [];
  readonly etcdModels: EtcdModel[] = [];

  constructor(layout: Layout, random: SeededRandom, trace?: Trace) {
    this.layout = layout;
    this.random = random;
    this.time = new VirtualTime(
      layout.mode === "multi_region" ? { settle: settleDiskAndRemovals } : {},
    );
    // Nothing reads the hash of the events, which costs CPU time for every byte.
    Object.assign(this.time.trace, { note: () => {}, noteBytes: () => {} });
    this.trace = trace && ((line) => trace(`${this.time.monotonicMs().toFixed(0)} ${line}`));
  }

  /** Records the first violation of each invariant. */
  violate(invariant: Invariant, detail: string): void {
    if (this.violations.some((known) => known.invariant === invariant)) return;
    this.trace?.(`VIOLATION ${invariant}: ${detail}`);
    this.violations.push({ invariant, detail });
  }

  sleep(ms: number): Promise<void> {
    return delay(this.time, ms);
  }

  /** Polls until there is no problem. Returns the problem that remains at the timeout. */
  async waitOut(
    timeoutMs: number,
    findProblem: () => Promise<string | undefined>,
  ): Promise<string | undefined> {
    const startMs = this.time.monotonicMs();
    for (;;) {
      const problem = await findProblem();
      const waitedMs = this.time.monotonicMs() - startMs;
      if (problem === undefined || waitedMs >= timeoutMs) return problem;
      await this.sleep(Math.max(POLL_MS, waitedMs / 4));
    }
  }
}

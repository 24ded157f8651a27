/** The processes that may write the listed files: those of the instance, and of `run --once`. */

import { closeSync, openSync, readdirSync, readSync } from "node:fs";
import {
  hasInEnvironment,
  ownStatus,
  sendSignal,
  statusOf,
  threadStatesOf,
} from "../../../runtime/node/processes.ts";
import { systemClock } from "../../../runtime/node/time.ts";
import { FILE_LIMITS } from "../../limits.ts";
import { attempt } from "../../unlisted/record.ts";
import type { WriterProcesses } from "../shared/deps.ts";

/** Until it has executed its program, a new process has its parent's environment. */
const YOUNG_MS = 1_000;
const POLL_MS = 0.05;
const SLEEP = new Int32Array(new SharedArrayBuffer(4));
const LINE = Buffer.alloc(256);

/** The numbers in a file of `/proc`. None if its process has ended. */
function fieldsOf(descriptor: number | undefined): string[] {
  const length = descriptor && attempt(() => readSync(descriptor, LINE, 0, LINE.length, 0));
  return LINE.toString("latin1", 0, length ?? 0).split(" ");
}

export class Writers implements WriterProcesses {
  /** The first process of the instance, which leads its session. */
  instancePid: number | undefined;
  readonly #mark: string;
  readonly #hasProc = ownStatus() !== undefined;
  #known = new Map<number, { readonly isWriter: boolean; readonly sinceMs: number }>();
  /** These stay open, because every cut reads them: `/proc/loadavg`, and each writer's `statm`. */
  #load: number | undefined;
  #sizes = new Map<number, number | undefined>();
  #newestPid: string | undefined;

  /** @param mark - a variable with its value, which they have in their environment */
  constructor(mark: string) {
    this.#mark = `${mark}\0`;
  }

  /** Empty without `/proc`. */
  pids(): number[] {
    const [before, nowMs] = [this.#known, systemClock.monotonicMs()];
    const all = this.#hasProc ? readdirSync("/proc").map(Number).filter(Boolean) : [];
    this.#known = new Map();
    for (const pid of all) {
      const { isWriter = false, sinceMs = nowMs } = before.get(pid) ?? {};
      const isDecided = !isWriter && nowMs - sinceMs > YOUNG_MS;
      const status = isDecided ? undefined : statusOf(pid);
      const belongs = ({ session, parent }: NonNullable<typeof status>): boolean =>
        session === this.instancePid ||
        (this.#known.get(parent) ?? before.get(parent))?.isWriter === true ||
        hasInEnvironment(pid, this.#mark);
      this.#known.set(pid, { isWriter: !!status && (isWriter || belongs(status)), sinceMs });
    }
    return all.filter((pid) => this.#known.get(pid)?.isWriter);
  }

  /** For each process, the size of its address space without the private data, which keeps changing. */
  mappingsSignature(): string {
    if (!this.#hasProc) return "";
    this.#load ??= attempt(() => openSync("/proc/loadavg", "r"));
    const newestPid = fieldsOf(this.#load)[4];
    if (newestPid !== this.#newestPid) this.#openSizes(this.pids());
    this.#newestPid = newestPid;
    let signature = "";
    for (const [pid, descriptor] of this.#sizes) {
      const fields = fieldsOf(descriptor);
      signature += `${pid}:${Number(fields[0]) - Number(fields[5])} `;
    }
    return signature;
  }

  close(): void {
    this.#openSizes([]);
    if (this.#load !== undefined) closeSync(this.#load);
    this.#load = undefined;
    this.#newestPid = undefined;
  }

  suspend(stopped: Set<number>, isThorough: boolean): void {
    const stop = (target: number): boolean => sendSignal(target, "SIGSTOP");
    if (!this.#hasProc && this.instancePid && stop(-this.instancePid))
      stopped.add(-this.instancePid);
    const deadlineMs = systemClock.monotonicMs() + FILE_LIMITS.stopMs;
    const running = isThorough ? /[RSD]/ : /[RS]/;
    // A process may have started another one meanwhile.
    for (let count = -1; count !== stopped.size;) {
      count = stopped.size;
      const pids = this.pids().filter((pid) => !/T/i.test(statusOf(pid)?.state ?? "T"));
      for (const pid of pids) if (stop(pid)) stopped.add(pid);
      for (const pid of stopped)
        while (running.test(threadStatesOf(pid)) && systemClock.monotonicMs() < deadlineMs)
          Atomics.wait(SLEEP, 0, 0, POLL_MS);
    }
  }

  #openSizes(pids: readonly number[]): void {
    for (const descriptor of this.#sizes.values())
      if (descriptor !== undefined) closeSync(descriptor);
    const open = (pid: number): number | undefined =>
      attempt(() => openSync(`/proc/${pid}/statm`, "r"));
    this.#sizes = new Map(pids.map((pid) => [pid, open(pid)]));
  }
}

/** A command and its descendants, in a process group of their own. */

import { type ChildProcess, spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import type { Writable } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";

const POLL_MS = 25;
/** A killed process runs no further code, but one in uninterruptible I/O can linger. */
const KILLED_WAIT_MS = 1_000;
/** Windows has no process groups, so only the first process is signalled there. */
const HAS_GROUPS = process.platform !== "win32";

export type ProcessExit =
  | { readonly code: number }
  | { readonly signal: NodeJS.Signals }
  | { readonly error: NodeJS.ErrnoException };

export class ProcessGroup {
  /** Resolves when the first process has exited, or could not be started. */
  readonly exited: Promise<ProcessExit>;
  /** Resolves after `exited`, when no process is left. The remaining ones get SIGTERM. */
  readonly gone: Promise<void>;
  #child: ChildProcess | undefined;
  #killedAtMs = Number.POSITIVE_INFINITY;
  #isInterrupted = false;
  #isGone = false;

  constructor([program = "", ...args]: readonly string[], variables: NodeJS.ProcessEnv) {
    const mark = randomUUID();
    const watcher = HAS_GROUPS ? startWatcher(mark) : undefined;
    const env = { ...variables, NORNIC_PROCESS_GROUP: mark };
    this.exited = new Promise<ProcessExit>((resolve, reject) => {
      this.#child = spawn(program, args, { env, stdio: "inherit", detached: HAS_GROUPS })
        .on("error", reject)
        .on("exit", (code, signal) => resolve(signal === null ? { code: code ?? 1 } : { signal }));
    }).catch((error: NodeJS.ErrnoException) => ({ error }));
    const pid = this.#child?.pid;
    if (pid !== undefined) watcher?.write(`${pid}\n`);
    this.gone = this.exited.then(() => this.#awaitOthers()).then(() => void watcher?.end("\n"));
  }

  /**
   * SIGINT reaches every process, as from a terminal, and so do SIGKILL, SIGSTOP and SIGCONT. Other
   * signals reach only the first: a wrapper such as npm forwards them, and many programs exit at once
   * at a second SIGTERM. Windows cannot suspend a process.
   */
  signal(signal: NodeJS.Signals): void {
    if (signal === "SIGKILL") this.#killedAtMs = Math.min(this.#killedAtMs, performance.now());
    this.#isInterrupted ||= signal === "SIGINT";
    if (signal === "SIGSTOP" || signal === "SIGCONT") this.#signalAll(signal);
    else if (HAS_GROUPS && (signal === "SIGINT" || signal === "SIGKILL")) this.#signalAll(signal);
    else this.#child?.kill(signal);
  }

  async #awaitOthers(): Promise<void> {
    if (!this.#isInterrupted) this.#signalAll("SIGTERM");
    while (this.#hasProcesses() && performance.now() < this.#killedAtMs + KILLED_WAIT_MS)
      await sleep(POLL_MS);
    this.#isGone = true;
  }

  /** @returns false if no process received the signal */
  #signalAll(signal: NodeJS.Signals | 0): boolean {
    const pid = this.#child?.pid;
    // The id of an empty group can be reused.
    if (!HAS_GROUPS || pid === undefined || this.#isGone) return false;
    try {
      return process.kill(-pid, signal);
    } catch {
      return false;
    }
  }

  /** Zombies receive signals too. Those that Node.js inherits as process 1 are never reaped. */
  #hasProcesses(): boolean {
    return this.#signalAll(0) && !isAllZombies(Number(this.#child?.pid));
  }
}

/**
 * Starts a shell that kills a group when this process ends, even by SIGKILL. If that happens before
 * the shell has the group's id, it looks for `mark` in the environments of all processes. An image
 * without a shell has no such protection.
 * @returns its input: a line with the id, and then any line to end it without a kill
 */
function startWatcher(mark: string): Writable | undefined {
  const script = `trap '' HUP INT TERM
    if read -r groups; then [ -z "$groups" ] || read -r _ && exit
    else groups=$(grep -l ${mark} /proc/[0-9]*/environ | tr -dc '0-9\\n'); fi
    for group in $groups; do kill -s KILL -- "-$group"; done`;
  const shell = spawn("/bin/sh", ["-c", script], {
    stdio: ["pipe", "ignore", "ignore"],
    detached: true,
  }).on("error", () => {});
  return shell.stdin?.on("error", () => {});
}

/** False if `/proc` does not list the group. */
function isAllZombies(group: number): boolean {
  const names = readOr<string[]>([], () => readdirSync("/proc"));
  const states = names.flatMap((name) => {
    if (!/^\d+$/.test(name)) return [];
    const stat = readOr("", () => readFileSync(`/proc/${name}/stat`, "latin1"));
    // The program's name precedes these fields, and may contain any character.
    const [state, _parent, itsGroup] = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    return Number(itsGroup) === group ? [state] : [];
  });
  return states.length > 0 && states.every((state) => state === "Z");
}

function readOr<T>(fallback: T, read: () => T): T {
  try {
    return read();
  } catch {
    return fallback;
  }
}

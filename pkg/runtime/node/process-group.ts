/** A command and its descendants, except for daemons, which start a session of their own. */

import { type ChildProcess, spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import type { Writable } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import { OWNER_VARIABLE } from "./group-owner.ts";
import {
  hasInEnvironment,
  isInForeground,
  listProcesses,
  ownStatus,
  type ProcessStatus,
  sendSignal,
} from "./processes.ts";
import { applicationBelow, isStoppedByParent } from "./signal-recipients.ts";

const POLL_MS = 25;
/** A killed process runs no further code, but one in uninterruptible I/O can linger. */
const KILLED_WAIT_MS = 1_000;
const TERMINAL_SIGNALS: readonly NodeJS.Signals[] = ["SIGINT", "SIGQUIT", "SIGWINCH"];

export type ProcessExit =
  | { readonly code: number }
  | { readonly signal: NodeJS.Signals }
  | { readonly error: NodeJS.ErrnoException };

export interface ProcessGroupOptions {
  /** The command is an ordinary child, with this process's terminal, instead of a new session. */
  readonly isAttached?: boolean;
}

export class ProcessGroup {
  /** Resolves when the first process has exited, or could not be started. */
  readonly exited: Promise<ProcessExit>;
  /** Resolves after `exited`, when no process is left. The remaining ones get SIGTERM. */
  readonly gone: Promise<void>;
  readonly #mark = randomUUID();
  readonly #isAttached: boolean;
  #child: ChildProcess | undefined;
  #killedAtMs = Number.POSITIVE_INFINITY;
  #isInterrupted = false;
  #isSuspended = false;
  #isGone = false;

  constructor(
    [program = "", ...args]: readonly string[],
    variables: NodeJS.ProcessEnv,
    { isAttached = false }: ProcessGroupOptions = {},
  ) {
    this.#isAttached = isAttached;
    const watcher = startWatcher(this.#mark);
    const owner = isAttached ? {} : { [OWNER_VARIABLE]: `${process.pid}` };
    const env = { ...variables, ...owner, NORNIC_PROCESS_GROUP: this.#mark };
    if (!isAttached) process.on("SIGTSTP", this.#onTerminalStop);
    this.exited = new Promise<ProcessExit>((resolve, reject) => {
      this.#child = spawn(program, args, { env, stdio: "inherit", detached: !isAttached })
        .on("error", reject)
        .on("exit", (code, signal) => resolve(signal === null ? { code: code ?? 1 } : { signal }));
    }).catch((error: NodeJS.ErrnoException) => ({ error }));
    const pid = this.#child?.pid;
    if (pid !== undefined) watcher?.write(`${isAttached ? pid : -pid} ${this.#session() ?? ""}\n`);
    this.gone = this.exited.then(async () => {
      await this.#awaitOthers();
      this.#isGone = true;
      process.off("SIGTSTP", this.#onTerminalStop);
      watcher?.end("\n");
    });
  }

  get pid(): number | undefined {
    return this.#child?.pid;
  }

  /** What `signal` has stopped: without `/proc`, the negative id of the group. */
  suspendedPids(): number[] {
    return this.#isSuspended ? (this.pids() ?? [-(this.pid ?? 0)]) : [];
  }

  /** The processes that have not ended; undefined without `/proc`. */
  pids(): number[] | undefined {
    return this.#processes()?.map(({ pid }) => pid);
  }

  /**
   * SIGKILL, SIGSTOP and SIGCONT reach every process, and SIGINT those that a terminal would signal.
   * SIGTERM reaches only the first: a wrapper such as npm forwards it, and many programs exit at once
   * at a second one. Any other signal goes to the application.
   */
  signal(signal: NodeJS.Signals): void {
    const pid = this.#child?.pid;
    if (signal === "SIGKILL") this.#killedAtMs = Math.min(this.#killedAtMs, performance.now());
    if (signal === "SIGSTOP" || signal === "SIGCONT") this.#isSuspended = signal === "SIGSTOP";
    this.#isInterrupted ||= signal === "SIGINT";
    // The terminal has already sent it to the command.
    if (this.#isAttached && TERMINAL_SIGNALS.includes(signal) && isInForeground()) return;
    if (["SIGKILL", "SIGSTOP", "SIGCONT", "SIGINT"].includes(signal)) this.#signalAll(signal);
    else if (signal === "SIGTERM") this.#child?.kill(signal);
    else if (pid !== undefined && this.#isFirstRunning())
      for (const one of applicationBelow(pid, this.#processes() ?? [], signal))
        sendSignal(one, signal);
  }

  /** Ctrl-Z does not reach another session. */
  readonly #onTerminalStop = (): void => {
    this.#signalAll("SIGSTOP");
    // Without the handler, the call returns when this process is continued.
    process.off("SIGTSTP", this.#onTerminalStop).kill(process.pid, "SIGTSTP");
    process.on("SIGTSTP", this.#onTerminalStop);
    if (!this.#isSuspended) this.#signalAll("SIGCONT");
  };

  #isFirstRunning(): boolean {
    return this.#child?.exitCode === null && this.#child.signalCode === null;
  }

  async #awaitOthers(): Promise<void> {
    let processes = this.#processes();
    // Later processes belong to a shutdown that has begun.
    const unsignalled = new Set(this.#isInterrupted ? [] : processes?.map(({ pid }) => pid));
    if (processes === undefined && !this.#isInterrupted) this.#signalGroup("SIGTERM");
    while (processes === undefined ? this.#signalGroup(0) : processes.length > 0) {
      if (performance.now() >= this.#killedAtMs + KILLED_WAIT_MS) return;
      const due = processes?.filter(
        (one, _, all) => unsignalled.has(one.pid) && !isStoppedByParent(one, all),
      );
      for (const { pid } of due ?? []) if (unsignalled.delete(pid)) sendSignal(pid, "SIGTERM");
      await sleep(POLL_MS);
      processes = this.#processes();
    }
  }

  /** An init such as tini gives its child another group, to which it forwards SIGINT. */
  #signalAll(signal: NodeJS.Signals): void {
    const group = this.#isAttached ? ownStatus()?.group : this.#child?.pid;
    const hasGroupSignal = this.#signalGroup(signal);
    const processes = this.#processes();
    if (processes === undefined && !hasGroupSignal) this.#child?.kill(signal);
    for (const one of processes ?? [])
      if (one.group === group ? !hasGroupSignal : signal !== "SIGINT") sendSignal(one.pid, signal);
  }

  /** @returns false if no process received the signal */
  #signalGroup(signal: NodeJS.Signals | 0): boolean {
    const pid = this.#child?.pid;
    // The id of an empty group can be reused.
    return !this.#isAttached && pid !== undefined && !this.#isGone && sendSignal(-pid, signal);
  }

  #session(): number | undefined {
    return this.#isAttached ? ownStatus()?.session : this.#child?.pid;
  }

  /** Without the zombies, because those that Node.js inherits as process 1 are never reaped. */
  #processes(): ProcessStatus[] | undefined {
    const first = this.#child?.pid;
    if (first === undefined || this.#isGone) return [];
    const session = this.#session();
    const ofSession = listProcesses()?.filter((one) => one.session === session);
    if (ofSession === undefined || !this.#isAttached) return ofSession;
    // An orphan has only the mark, and a child of `env -i` only its parent.
    const members = new Set(
      ofSession.filter(
        ({ pid }) => (pid === first && this.#isFirstRunning()) || hasInEnvironment(pid, this.#mark),
      ),
    );
    for (const { pid } of members)
      for (const one of ofSession) if (one.parent === pid) members.add(one);
    return [...members];
  }
}

/**
 * Starts a shell that kills the command when this process ends, even by SIGKILL. It finds the
 * processes outside the command's group by `mark` in their environments, and all of them if it has not
 * yet received the group's id. An image without a shell has no such protection.
 * @returns its input: a line with the argument of `kill` and the session, and then any line to end it
 *   without a kill
 */
function startWatcher(mark: string): Writable | undefined {
  const script = `trap '' HUP INT TERM
    if read -r target session; then
      [ -z "$target" ] || read -r _ && exit
      kill -s KILL -- "$target"
    fi
    for pid in $(grep -l ${mark} /proc/[0-9]*/environ | tr -dc '0-9\\n'); do
      read -r stat < /proc/$pid/stat || continue
      set -- \${stat##*) }
      [ "$4" = "\${session:-$4}" ] && kill -s KILL -- "-$pid" "$pid"
    done`;
  const shell = spawn("/bin/sh", ["-c", script], {
    stdio: ["pipe", "ignore", "ignore"],
    detached: true,
  }).on("error", () => {});
  return shell.stdin?.on("error", () => {});
}

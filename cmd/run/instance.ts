import { setTimeout as sleep } from "node:timers/promises";
import { once } from "../../pkg/base/index.ts";
import type { Logger } from "../../pkg/runtime/index.ts";
import { PortWatch } from "../../pkg/runtime/node/listening-port.ts";
import type { ProcessGroup } from "../../pkg/runtime/node/process-group.ts";
import {
  hasInEnvironment,
  isRunning,
  listProcesses,
  sendSignal,
} from "../../pkg/runtime/node/processes.ts";
import type { Exit, Observation } from "../../pkg/supervisor/core/state.ts";
import type { Instance } from "../../pkg/supervisor/instance.ts";
import { SUPERVISOR_LIMITS } from "../../pkg/supervisor/limits.ts";
import type { ApplicationFiles } from "../../pkg/wiring/sqlite/node/application-files.ts";
import type { HostedNode } from "../../pkg/wiring/sqlite/node/application-node.ts";
import type { RunOptions } from "./command-line.ts";
import { HealthCheck } from "./health-check.ts";
import type { InstanceFacts } from "./instance-facts.ts";
import { describeExit, startCommand } from "./start-command.ts";

/** An instance that has not opened the replicated file by then gets a warning. */
const OPEN_WAIT_MS = 30_000;
const DAEMON_POLL_MS = 25;

export interface InstanceDeps {
  readonly options: RunOptions;
  readonly clients: HostedNode["clients"];
  readonly files: Pick<ApplicationFiles, "service" | "settle" | "holdOutput">;
  readonly logger: Logger;
  readonly facts: InstanceFacts;
  readonly variables: Readonly<Record<string, string>>;
  /** What the kernel lets it write. Undefined if it is not restricted. */
  readonly granted: readonly string[] | undefined;
  defect(): Observation["defect"];
}

/** One start of the command: its processes, and their launch on the node. */
export class CommandInstance implements Instance {
  readonly exited: Promise<Exit>;
  readonly gone: Promise<void>;
  readonly fence: () => Promise<void>;
  readonly #deps: InstanceDeps;
  readonly #launch: ReturnType<HostedNode["clients"]["launch"]>;
  readonly #processes: ProcessGroup;
  readonly #portWatch: PortWatch | undefined;
  readonly #check: HealthCheck | undefined;
  /** Undefined if no output is held. */
  readonly #output: ReturnType<ApplicationFiles["holdOutput"]>;
  readonly #startMs = performance.now();
  /** Whether it was listening when a check of its hold last passed; undefined before the first. */
  #heldAs: boolean | undefined;
  #hasWarned = false;
  #failure: string | undefined;

  constructor(deps: InstanceDeps, term: number | undefined) {
    const { options, clients, facts } = deps;
    const { command, port, healthPath } = options;
    this.#deps = deps;
    this.#launch = clients.launch(term === undefined ? undefined : { term });
    this.#output = deps.files.holdOutput(term);
    const variables = {
      ...this.#launch.env,
      ...facts.env,
      ...deps.variables,
      ...this.#output?.env,
    };
    this.#processes = startCommand(command, variables, { granted: deps.granted });
    this.exited = this.#processes.exited.then((exit) => ({
      isSuccess: "code" in exit && exit.code === 0 && this.#failure === undefined,
      text: this.#failure ? `was ended (${this.#failure})` : describeExit(exit),
      hasListened: facts.has(port === undefined ? "listened" : "port"),
    }));
    this.gone = this.#processes.gone;
    this.fence = once(() => {
      this.#output?.end();
      return this.#launch.end();
    });
    void this.#output?.watch({ port, pids: () => this.#pids(), fail: (cause) => this.fail(cause) });
    if (port === undefined) return;
    this.#portWatch = new PortWatch(port, () => this.#pids());
    if (healthPath !== undefined) this.#check = new HealthCheck(port, healthPath);
  }

  get pid(): number | undefined {
    return this.#processes.pid;
  }

  suspendedPids(): readonly number[] {
    return this.#processes.suspendedPids();
  }

  fail(cause: string): void {
    this.#failure ??= cause;
    this.signal("SIGKILL");
  }

  signal(signal: NodeJS.Signals): void {
    if (signal === "SIGTERM" || signal === "SIGINT") this.#check?.disconnect();
    this.#processes.signal(signal);
  }

  async observe(): Promise<Observation> {
    const { facts, defect } = this.#deps;
    const found = await this.#portWatch?.find();
    const isOwn = this.#portWatch
      ? found !== undefined && (found.isOwn ?? facts.has("port"))
      : facts.has("listened");
    const checkFailure = found && isOwn ? await this.#check?.poll(found.host) : undefined;
    const isUp = isOwn || this.#portWatch === undefined;
    this.#judgeFiles(isUp && performance.now() - this.#startMs >= OPEN_WAIT_MS, false);
    const listener = isOwn ? "own" : found?.isOwn === false ? "other" : "none";
    const output = this.#output;
    // HO-5: a new listener has its own check before it serves.
    if (output && isUp && this.#heldAs !== isOwn && !this.#heldAs && (await output.check()))
      this.#heldAs = isOwn;
    const isUnchecked = output !== undefined && isUp && this.#heldAs === undefined;
    const { blockedMs, isWaiting: usesDatabase } = this.#eventLoop();
    const isWaiting = usesDatabase || output?.isWaiting === true;
    // The path comes last, because an application writes it before it listens.
    return { listener, checkFailure, isUnchecked, blockedMs, isWaiting, defect: defect() };
  }

  async settle(onProgress: () => void): Promise<void> {
    this.#judgeFiles(true, true);
    const fenced = this.fence();
    if (this.#deps.files.service !== undefined) await this.#endDaemons(onProgress);
    await this.#deps.files.settle(onProgress).finally(() => fenced);
  }

  /** HO-6: a process that has left the session would go on changing the files of a follower. */
  async #endDaemons(onProgress: () => void): Promise<void> {
    for (const signal of ["SIGTERM", "SIGKILL"] as const) {
      const daemons = (this.#pids() ?? []).filter((pid) => sendSignal(pid, signal));
      const untilMs = performance.now() + SUPERVISOR_LIMITS.fencedStopMs;
      while (daemons.some(isRunning) && performance.now() < untilMs) {
        onProgress();
        await sleep(DAEMON_POLL_MS);
      }
      if (daemons.length === 0) return;
    }
  }

  /** A process manager starts the server in a session of its own, but passes the variables on. */
  #pids(): number[] | undefined {
    const variables = Object.entries(this.#launch.env).map((pair) => pair.join("="));
    const inherits = (pid: number): boolean => variables.every((one) => hasInEnvironment(pid, one));
    const all = listProcesses()?.map(({ pid }) => pid);
    return all && [...new Set([...(this.#processes.pids() ?? []), ...all.filter(inherits)])];
  }

  /** A job beside the server may compute for as long as it likes, and its writes excuse no hang. */
  #eventLoop(): Pick<Observation, "blockedMs" | "isWaiting"> {
    const all = this.#deps.clients.list().filter(({ launch }) => launch === this.#launch);
    const servers = all.filter(({ isListening }) => isListening);
    const judged = servers.length > 0 ? servers : all;
    const blockedMs = Math.max(0, ...judged.map((one) => one.blockedMs));
    const slowest = judged.filter((one) => one.blockedMs === blockedMs);
    return { blockedMs, isWaiting: slowest.some(({ usesDatabase }) => usesDatabase) };
  }

  #judgeFiles(isOpenDue: boolean, isEnded: boolean): void {
    const { facts, logger, defect } = this.#deps;
    if (!isOpenDue || this.#hasWarned) return;
    // The supervisor logs a defect while the instance runs.
    const cause = defect()?.cause;
    const ofEnded = cause && `Nothing is replicated: ${cause}`;
    const text = isEnded ? ofEnded : cause === undefined ? facts.suspicion() : undefined;
    this.#hasWarned = text !== undefined;
    if (text !== undefined) logger.log("warn", "application_unreplicated", text);
  }
}

import { deferred, invariant } from "../base/index.js";
import { messageOf } from "../base/message-of.js";
import {
  type ApplicationStatus,
  reportApplication,
} from "../replication/client/application-status.js";
import type { AnyReplicator } from "../replication/client/index.js";
import { reportStateProblems } from "../replication/client/state-problems.js";
import type { Cancel, RuntimeDeps } from "../runtime/index.js";
import type { Leadership } from "../state-machine/leader-tasks.js";
import { SUPERVISOR_RULES } from "./core/rules.js";
import {
  deadlineOf,
  type Exit,
  initialState,
  type Mandate,
  type NodeView,
  type Report,
  type StopSignal,
  type SupervisorEffect,
  type SupervisorInput,
  type SupervisorOptions,
} from "./core/state.js";
import { stepSupervisor } from "./core/step.js";
import { reportOf } from "./core/takeover.js";
import { SUPERVISOR_LIMITS } from "./limits.js";
import { type InstanceHealth, problemsOf, statusOf } from "./status.js";

/** A peer format, like the fields of `Report`. */
const TOPIC = "supervisor report";

/** One start of the application's command. None of its promises rejects. */
export interface Instance extends InstanceHealth {
  /** Resolves when the first process has exited. */
  readonly exited: Promise<Exit>;
  /** Resolves after `exited`, when no process is left. */
  readonly gone: Promise<void>;
  signal(signal: StopSignal | "SIGKILL" | "SIGSTOP" | "SIGCONT"): void;
  /** Closes its sessions, and resolves when its writes have settled. Idempotent. */
  fence(): Promise<void>;
}

export interface SupervisorDeps extends RuntimeDeps {
  readonly node: {
    readonly replicator: AnyReplicator;
    whileLeader(task: (leadership: Leadership) => unknown): unknown;
  };
  readonly instances: "one" | "all";
  readonly stopTimeoutMs: number;
  /** False if the settings leave every change of the primary to an operator. */
  readonly hasAutomaticFailover: boolean;
  /** @param term - restricts the instance's writes to this node's leadership in that term */
  start(term: number | undefined): Instance;
}

/** Runs the supervisor's core on a node. It responds to other members from its construction on. */
export class Supervisor {
  readonly #deps: SupervisorDeps;
  readonly #options: SupervisorOptions;
  readonly #state = initialState();
  readonly #stopped = deferred();
  #instance: Instance | undefined;
  #isStarted = false;
  #cancelTimeout: Cancel | undefined;
  #cancelSurvey: Cancel | undefined;

  constructor(deps: SupervisorDeps) {
    const { replicator } = deps.node;
    const { stopTimeoutMs } = deps;
    this.#deps = deps;
    this.#options = { stopTimeoutMs, limits: SUPERVISOR_LIMITS, rules: SUPERVISOR_RULES };
    const status = (): ApplicationStatus => statusOf(this.#state, this.#instance);
    reportApplication(replicator, status);
    reportStateProblems(replicator, () => problemsOf(this.#state, this.#options, status()));
    replicator.memberCalls.serve(TOPIC, async (): Promise<Report> => {
      const view = await this.#view();
      return reportOf(this.#reading(), view);
    });
  }

  /** Resolves when the instance has ended after `stop`, or after the command has succeeded. */
  get stopped(): Promise<void> {
    return this.#stopped.promise;
  }

  /** Call when the database is set up. */
  start(): void {
    const { node, instances } = this.#deps;
    if (this.#state.isStopping) return;
    this.#isStarted = true;
    if (instances === "all") {
      this.#input({ kind: "granted", mandate: { term: undefined } });
      return;
    }
    if (!node.replicator.isLeader()) {
      const text = "This member is ready, and runs the application while it leads";
      this.#deps.logger.log("info", "application_standby", text);
    }
    const { replicator } = node;
    const isDeposed = (): boolean => replicator.leaderId() !== replicator.nodeId();
    replicator.onEvent(() => {
      if (this.#state.suspension !== undefined && isDeposed()) this.#input({ kind: "revoked" });
    });
    node.whileLeader(({ term, signal }) => {
      const onAbort = (): void => this.#input({ kind: isDeposed() ? "revoked" : "lapsed" });
      signal.addEventListener("abort", onAbort);
      this.#input({ kind: "granted", mandate: { term } });
    });
    if (replicator.mode() !== "standalone") this.#scheduleSurvey();
  }

  /** Ends the instance, which can use the database until it exits. The caller then closes the node. */
  stop(signal: StopSignal): void {
    this.#input({ kind: "stop", signal });
  }

  /** Restarts the instance, which does not count as a failure. */
  onImported(): void {
    if (this.#state.phase.name !== "running") return;
    const text = "The application restarts, because an import has replaced its database";
    this.#deps.logger.log("info", "application_restarted", text);
    this.#input({ kind: "imported" });
  }

  /** Ends a stop without waiting for its timeout. */
  kill(): void {
    this.#input({ kind: "kill" });
  }

  #reading(): Parameters<typeof reportOf>[0] {
    return { state: this.#state, options: this.#options, nowMs: this.#deps.clock.monotonicMs() };
  }

  #input(input: SupervisorInput): void {
    const wasRunning = this.#state.phase.name === "running";
    const step = { ...this.#reading(), effects: [] };
    stepSupervisor(step, input);
    const deadlineMs = deadlineOf(this.#state);
    this.#cancelTimeout?.();
    if (deadlineMs !== undefined) {
      const timeout = (): void => this.#input({ kind: "timeout" });
      this.#cancelTimeout = this.#deps.timers.after(deadlineMs - step.nowMs, timeout);
    }
    const isRunning = this.#state.phase.name === "running";
    if (wasRunning && !isRunning && ["revoked", "granted", "timeout"].includes(input.kind)) {
      const text = "The application stops, because this node no longer leads";
      this.#deps.logger.log("warn", "application_deposed", text);
    } else if (wasRunning && isRunning && input.kind === "granted") {
      const text = "The application was suspended until this node had renewed its lease";
      this.#deps.logger.log("warn", "application_resumed", text);
    }
    for (const effect of step.effects) this.#perform(effect);
  }

  #perform(effect: SupervisorEffect): void {
    const { logger } = this.#deps;
    switch (effect.kind) {
      case "start":
        this.#startInstance(effect.mandate);
        break;
      case "signal":
        if (effect.signal === "SIGKILL")
          logger.log("warn", "application_killed", "The application did not stop, and is killed");
        this.#current().signal(effect.signal);
        break;
      case "suspend":
        this.#current().signal("SIGSTOP");
        break;
      case "resume":
        this.#current().signal("SIGCONT");
        break;
      case "fence":
        void this.#current().fence();
        break;
      case "settle":
        void this.#current()
          .fence()
          .then(() => this.#input({ kind: "settled" }));
        break;
      case "failed": {
        const text = `The application's command ${effect.exit.text}, and restarts in ${effect.restartMs / 1_000} s`;
        logger.log("error", "application_failed", text);
        break;
      }
      case "take over":
        void this.#takeOver(effect.from, effect.hasCommand);
        break;
      case "stopped":
        this.#cancelSurvey?.();
        this.#stopped.resolve();
        break;
    }
  }

  #current(): Instance {
    invariant(this.#instance !== undefined, "an instance starts before it is stopped");
    return this.#instance;
  }

  #startInstance({ term }: Mandate): void {
    this.#deps.logger.log("info", "application_started", "The application starts", { term });
    const instance = this.#deps.start(term);
    this.#instance = instance;
    void instance.exited.then(async (exit) => {
      this.#input({ kind: "exited", exit });
      await instance.gone;
      this.#input({ kind: "gone" });
    });
  }

  #scheduleSurvey(): void {
    if (this.#state.isStopping) return;
    this.#cancelSurvey = this.#deps.timers.after(this.#options.limits.surveyMs, async () => {
      // Only a node that has stopped or failed rejects, and its owner then stops the supervisor.
      if (this.#state.mandate === undefined) await this.#survey().catch(() => {});
      this.#scheduleSurvey();
    });
  }

  async #survey(): Promise<void> {
    const { memberCalls } = this.#deps.node.replicator;
    const { surveyTimeoutMs } = this.#options.limits;
    const reports = new Map<string, Report | undefined>();
    for (const response of await memberCalls.call<Report>(null, TOPIC, {}, surveyTimeoutMs)) {
      if ("value" in response) reports.set(response.node, response.value);
      else if (response.failure === "unsupported") reports.set(response.node, undefined);
    }
    this.#input({ kind: "surveyed", survey: { view: await this.#view(), reports } });
  }

  async #view(): Promise<NodeView> {
    const { node, hasAutomaticFailover } = this.#deps;
    const health = await node.replicator.health();
    const { nodeId, term, leaderId, healthy, role } = health;
    const isAutomatic = hasAutomaticFailover && typeof health.failoverPausedUntilMs !== "number";
    const isVoter = role === "follower" || role === "standby";
    const mayLead = this.#isStarted && isAutomatic && isVoter && healthy;
    return { nodeId, term, leaderId, mayLead };
  }

  /** RN-3: a transfer never loses a write, unlike a promotion. */
  async #takeOver(from: string, hasCommand: boolean): Promise<void> {
    const { node, logger } = this.#deps;
    const { replicator } = node;
    invariant("transferLeadership" in replicator, "a standalone node has no other leader");
    const cause = hasCommand ? `the command keeps failing on ${from}` : `${from} has no command`;
    logger.log("warn", "application_takeover", `This node takes the leadership, because ${cause}`);
    await replicator.transferLeadership({ target: replicator.nodeId() }).catch((error: unknown) => {
      const text = `The leadership was not transferred: ${messageOf(error)}`;
      logger.log("warn", "application_takeover_failed", text);
    });
    this.#input({ kind: "takeover ended" });
  }
}

import { invariant } from "../base/index.ts";
import { messageOf } from "../base/message-of.ts";
import { reportApplication } from "../replication/client/application-status.ts";
import {
  type ApplicationReport,
  type ClusterApplication,
  expectSupervisors,
  type MemberApplication,
  REPORT_TIMEOUT_MS,
  SUPERVISOR_TOPIC,
  type SupervisorResponse,
  summarize,
  toMemberApplication,
} from "../replication/client/cluster-application.ts";
import type { AnyReplicator } from "../replication/client/index.ts";
import {
  MOVE_POLL_MS,
  MOVE_TOPIC,
  type MoveRequest,
  type MoveResponse,
} from "../replication/client/planned-move.ts";
import {
  applicationProblemsOf,
  pathDefectIn,
  reportStateProblems,
} from "../replication/client/state-problems.ts";
import type { Health } from "../replication/health-types.ts";
import { type Cancel, delay, type RuntimeDeps } from "../runtime/index.ts";
import type { Leadership } from "../state-machine/leader-tasks.ts";
import { SUPERVISOR_RULES } from "./core/rules.ts";
import {
  deadlineOf,
  initialState,
  type Mandate,
  type NodeView,
  type Observation,
  type Progress,
  type Report,
  type StopSignal,
  type SupervisorEffect,
  type SupervisorInput,
  type SupervisorOptions,
  type SupervisorSettings,
  type SupervisorState,
} from "./core/state.ts";
import { isEnding, stepSupervisor } from "./core/step.ts";
import { reportOf } from "./core/takeover.ts";
import type { Instance, Launcher } from "./instance.ts";
import { SUPERVISOR_LIMITS } from "./limits.ts";
import { wouldMove } from "./move-check.ts";
import { ServiceLog } from "./service-log.ts";
import { problemsOf, statusOf } from "./status.ts";

export interface SupervisorDeps extends RuntimeDeps {
  readonly node: {
    readonly replicator: AnyReplicator;
    whileLeader(task: (leadership: Leadership) => unknown): unknown;
  };
  readonly instances: "one" | "all";
  readonly settings: SupervisorSettings;
  /** False if the settings leave every change of the primary to an operator. */
  readonly hasAutomaticFailover: boolean;
  readonly launcher: Launcher;
  /** RN-12: only the end of the process frees the node from a statement that does not end. */
  onWriterLost(): void;
}

type SurveyResponse = Report & SupervisorResponse & { readonly mayMigrate: boolean };

/** Runs the supervisor's core on a node. It responds to other members from its construction on. */
export class Supervisor {
  readonly #deps: SupervisorDeps;
  readonly #options: SupervisorOptions;
  readonly #state: SupervisorState;
  readonly #stopped = Promise.withResolvers<void>();
  #instance: Instance | undefined;
  #preparation: AbortController | undefined;
  /** As of the last survey. */
  #others: readonly MemberApplication[] = [];
  #mayOtherMigrate = false;
  /** Wakes the requests for a move. */
  #ended = Promise.withResolvers<void>();
  #isStarted = false;
  #cancelTimeout: Cancel | undefined;
  #cancelSurvey: Cancel | undefined;

  constructor(deps: SupervisorDeps) {
    const { replicator } = deps.node;
    this.#deps = deps;
    this.#options = { ...deps.settings, limits: SUPERVISOR_LIMITS, rules: SUPERVISOR_RULES };
    this.#state = initialState(deps.launcher.hasListened);
    expectSupervisors(replicator);
    reportApplication(replicator, () => statusOf(this.#state, this.#options));
    reportStateProblems(replicator, () => problemsOf(this.#state, this.#options, this.#cluster()));
    replicator.memberCalls.serve(SUPERVISOR_TOPIC, async (): Promise<SurveyResponse> => {
      const view = await this.#view();
      const report = reportOf(this.#reading(), view);
      return { ...report, application: this.#application(), mayMigrate: this.#mayMigrate() };
    });
    replicator.memberCalls.serve(MOVE_TOPIC, (request: MoveRequest) => this.#onMove(request));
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
    if (node.replicator.mode() !== "standalone") this.#scheduleSurvey();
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
  }

  /** Ends the instance, which can use the database until it exits. The caller then closes the node. */
  stop(signal: StopSignal): void {
    this.#input({ kind: "stop", signal });
  }

  /** Restarts the instance, which does not count as a failure. */
  onImported(): void {
    if (this.#state.phase.name !== "running") return;
    const text = "The application restarts, because an import has replaced its data";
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
    const wasEnding = isEnding(this.#state);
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
    } else if (wasRunning && !isRunning && input.kind === "move") {
      const text = "The application stops, because the leadership is about to move";
      this.#deps.logger.log("info", "application_moving", text);
    }
    if (wasEnding && !isEnding(this.#state)) {
      this.#ended.resolve();
      this.#ended = Promise.withResolvers<void>();
    }
    for (const effect of step.effects) this.#perform(effect);
  }

  #perform(effect: SupervisorEffect): void {
    const { logger, launcher } = this.#deps;
    switch (effect.kind) {
      case "prepare":
        this.#preparation = new AbortController();
        this.#finish("prepared", launcher.prepare(effect.mandate.term, this.#preparation.signal));
        break;
      case "cancel preparation":
        this.#preparation?.abort();
        break;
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
        this.#current().fence();
        break;
      case "settle":
        this.#finish(
          "settled",
          this.#current().settle(() => this.#input({ kind: "progressed" })),
        );
        break;
      case "failed": {
        const text = `The application's command ${effect.text}, and restarts in ${effect.restartMs / 1_000} s`;
        logger.log("error", "application_failed", text);
        break;
      }
      case "succeeded": {
        const text = "The application's command exited with code 0, so this member stops";
        logger.log("warn", "application_exited", text);
        break;
      }
      case "remember server":
        launcher.rememberServer();
        break;
      case "writer lost":
        this.#deps.onWriterLost();
        break;
      case "take over":
        void this.#takeOver(effect.from, effect.hasCommand);
        break;
      case "stopped":
        this.#cancelSurvey?.();
        this.#stopped.resolve();
        break;
    }
  }

  #finish(kind: "prepared" | "settled", work: Promise<void>): void {
    void work
      .then(() => undefined, messageOf)
      .then((failure) => {
        if (kind === "settled") this.#deps.launcher.onSettled?.(failure === undefined);
        if (kind === "settled" && failure !== undefined) {
          const text = `The application has ended, but ${failure}`;
          this.#deps.logger.log("error", "application_unsettled", text);
        }
        this.#input({ kind, failure });
      });
  }

  #current(): Instance {
    invariant(this.#instance !== undefined, "an instance starts before it is stopped");
    return this.#instance;
  }

  #startInstance({ term }: Mandate): void {
    this.#deps.logger.log("info", "application_started", "The application starts", { term });
    const instance = this.#deps.launcher.start(term);
    const { phase } = this.#state;
    invariant(phase.name === "running", "an instance starts in that phase");
    this.#instance = instance;
    void this.#watch(instance, phase.progress);
    void instance.exited.then(async (exit) => {
      this.#input({ kind: "exited", exit });
      await instance.gone;
      this.#input({ kind: "gone" });
    });
  }

  async #watch(instance: Instance, progress: Progress): Promise<void> {
    const { node, timers, logger } = this.#deps;
    const { intervalMsMin, intervalMsMax, shareOfAge } = this.#options.limits.observation;
    const log = new ServiceLog(logger, this.#options);
    const isRunning = (): boolean =>
      this.#instance === instance && this.#state.phase.name === "running";
    while (isRunning()) {
      const health = await node.replicator.health().catch(() => undefined);
      const seen = await instance.observe();
      if (!isRunning()) return;
      const isWaiting = seen.isWaiting || health?.state !== "ready";
      const stall = health && this.#stallOf(health);
      this.#input({ kind: "observed", observation: { ...seen, isWaiting, stall } });
      if (isRunning()) log.update(progress);
      const ms = progress.hasServed ? intervalMsMax : intervalMsMin + progress.ageMs * shareOfAge;
      await delay(timers, Math.min(ms, intervalMsMax));
    }
  }

  /** RN-12: the node does not know whose statement runs, so a migration anywhere excuses it. */
  #stallOf({ nodeId, leaderId, problems }: Health): Observation["stall"] {
    const { node, launcher } = this.#deps;
    const leads = leaderId === nodeId || node.replicator.mode() === "standalone";
    if (!leads || !problems?.some(({ code }) => code === "apply_stalled")) return undefined;
    return launcher.hasJob || this.#mayOtherMigrate ? "excused" : "counted";
  }

  /** An instance that has not served yet is bounded by its own start timeout. */
  #mayMigrate(): boolean {
    const { phase } = this.#state;
    return this.#deps.launcher.hasJob || (phase.name === "running" && !phase.progress.hasServed);
  }

  async #onMove(request: MoveRequest): Promise<MoveResponse> {
    const { node, timers, instances } = this.#deps;
    if (request.hasFailed) this.#input({ kind: "move failed" });
    if (request.hasFailed || instances === "all") return { isEnding: false };
    if (this.#state.move === undefined) {
      const target = this.#others.find(({ id }) => id === request.target);
      const defect = pathDefectIn(target?.report?.problems);
      if (defect) return { isEnding: false, refusal: `on ${request.target}, ${defect.cause}` };
      if (!wouldMove(request, await node.replicator.health())) return { isEnding: false };
      // A takeover from a failing command is a move too, and restores the service.
      const isFailing = this.#state.failures >= SUPERVISOR_LIMITS.failuresMax;
      const refusal = isFailing ? undefined : await this.#deps.launcher.moveObstacle?.();
      if (refusal !== undefined) return { isEnding: false, refusal };
    }
    this.#input({ kind: "move" });
    if (this.#state.move !== undefined && isEnding(this.#state))
      await Promise.race([this.#ended.promise, delay(timers, MOVE_POLL_MS)]);
    const { move } = this.#state;
    return { isEnding: move !== undefined && isEnding(this.#state), refusal: move?.failure };
  }

  #application(): ApplicationReport {
    const { node, instances } = this.#deps;
    return {
      status: statusOf(this.#state, this.#options),
      instances,
      stopTimeoutMs: this.#options.stopTimeoutMs,
      failures: this.#state.failures,
      problems: applicationProblemsOf(node.replicator),
      replacedSets: this.#deps.launcher.replacedSets,
    };
  }

  /** Without a leader, or on the leader itself, this node's own problems have the cause. */
  #cluster(): ClusterApplication | undefined {
    const { replicator } = this.#deps.node;
    const leaderId = replicator.leaderId();
    return leaderId === null ? undefined : summarize(this.#others, leaderId);
  }

  #scheduleSurvey(): void {
    if (this.#state.isStopping) return;
    this.#cancelSurvey = this.#deps.timers.after(this.#options.limits.surveyMs, async () => {
      // Only a node that has stopped or failed rejects, and its owner then stops the supervisor.
      await this.#survey().catch(() => {});
      this.#scheduleSurvey();
    });
  }

  async #survey(): Promise<void> {
    const { memberCalls } = this.#deps.node.replicator;
    const reports = new Map<string, Report | undefined>();
    const responses = await memberCalls.call<SurveyResponse>(
      null,
      SUPERVISOR_TOPIC,
      {},
      REPORT_TIMEOUT_MS,
    );
    this.#others = responses.map(toMemberApplication);
    this.#mayOtherMigrate = responses.some((one) => "value" in one && one.value.mayMigrate);
    for (const response of responses) {
      if ("value" in response) reports.set(response.node, response.value);
      else if (response.failure === "unsupported") reports.set(response.node, undefined);
    }
    this.#input({ kind: "surveyed", survey: { view: await this.#view(), reports } });
  }

  async #view(): Promise<NodeView> {
    const { node, hasAutomaticFailover } = this.#deps;
    const health = await node.replicator.health();
    const { nodeId, term, leaderId, healthy, role, problems } = health;
    const isAutomatic = hasAutomaticFailover && typeof health.failoverPausedUntilMs !== "number";
    const isVoter = role === "follower" || role === "standby";
    const mayLead = this.#isStarted && isAutomatic && isVoter && healthy && !pathDefectIn(problems);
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

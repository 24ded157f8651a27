/**
 * The supervisor's core on a model of a cluster. A run costs milliseconds, so it can cover a quarter
 * of an hour, and orders of events that real protocols rarely produce.
 */

import { REPORT_TIMEOUT_MS } from "../../../pkg/replication/client/cluster-application.ts";
import { type NodeTime, seededRandom, VirtualTime } from "../../../pkg/simulation/index.ts";
import { SUPERVISOR_RULES } from "../../../pkg/supervisor/core/rules.ts";
import {
  deadlineOf,
  initialState,
  type NodeView,
  type Report,
  type SupervisorEffect,
  type SupervisorInput,
  type SupervisorState,
} from "../../../pkg/supervisor/core/state.ts";
import { isEnding, stepSupervisor } from "../../../pkg/supervisor/core/step.ts";
import { reportOf } from "../../../pkg/supervisor/core/takeover.ts";
import { DEFECTS, type Defect, LIMITS, ModelInstance } from "./model-instance.ts";
import type { Layout } from "./world.ts";

const OPTIONS = { stopTimeoutMs: 10_000, port: 8080, limits: LIMITS, rules: SUPERVISOR_RULES };
const FAULTY_MS = 120_000;
/** Enough for every member to fail in turn, after the longest backoffs that a run can reach. */
const RECOVERY_MS = 600_000;
const QUIET_MS = 120_000;
const MEMBERS = {
  raft: ["a", "b", "c"],
  pair: ["a", "b"],
  "primary region": ["eu1", "eu2", "eu3", "us1", "us2"],
};

/** One process of a member. */
class Member {
  readonly model: Model;
  readonly id: string;
  readonly state: SupervisorState;
  readonly clock: NodeTime;
  readonly hasCommand: boolean;
  readonly isVoter: boolean;
  instance: ModelInstance | undefined;
  /** What the member believes, which lags behind the cluster. */
  known: { term: number; leaderId: string | null } = { term: 0, leaderId: null };
  /** The term of its leader task. */
  taskTerm: number | undefined;
  defect: Defect | undefined;
  hasLostGuard = false;
  isUp = true;
  hasFailedRepeatedly = false;
  #failedAtMs = Number.NEGATIVE_INFINITY;
  #mustStop = false;
  #isPreparing = false;
  /** Until then, a member may be transferring the leadership of this term. */
  #move = { term: 0, untilMs: 0 };
  #suspensions = 0;
  #cancelTimeout: (() => void) | undefined;

  constructor(model: Model, id: string) {
    this.model = model;
    this.id = id;
    this.clock = model.time.clock();
    this.state = initialState(model.knowsServer.has(id));
    this.hasCommand = !model.withoutCommand.has(id);
    this.isVoter = !id.startsWith("us");
    if (this.hasCommand) this.#surveyLater();
  }

  get isBroken(): boolean {
    return this.defect !== undefined || this.hasLostGuard;
  }

  get view(): NodeView {
    const { term, leaderId } = this.known;
    const mayLead = this.isVoter && !this.hasLostGuard && leaderId !== null && leaderId !== this.id;
    return { nodeId: this.id, term, leaderId, mayLead };
  }

  get isServing(): boolean {
    const { stage, isSignalled, isSuspended } = this.instance ?? {};
    const nowMs = this.clock.monotonicMs();
    const isUp = this.model.isWorker || this.instance?.hasListened(nowMs);
    const works = isUp === true && !this.instance?.isStalled(nowMs);
    return this.isUp && works && stage === "running" && !isSignalled && !isSuspended;
  }

  setTask(term: number | undefined): void {
    if (!this.hasCommand || term === this.taskTerm) return;
    const previous = this.taskTerm;
    this.taskTerm = undefined;
    // A leader whose lease lapses cannot tell whether it has been replaced.
    if (previous !== undefined)
      this.#input({ kind: this.model.random.pick(["revoked", "lapsed"]) });
    const { stage, isSignalled, isFenced, isSuspended } = this.instance ?? {};
    const isHarmless = isSuspended || (isSignalled && isFenced);
    if (stage === "running" && !isHarmless && this.state.phase.name !== "stopped")
      this.model.violate("overlap", `the instance of ${this.id} outlasts its leader task`);
    this.taskTerm = term;
    this.#failedAtMs = Number.NEGATIVE_INFINITY;
    if (term !== undefined) this.#input({ kind: "granted", mandate: { term } });
  }

  stop(): void {
    this.#mustStop = true;
    this.#input({ kind: "stop", signal: "SIGTERM" });
    this.clock.after(OPTIONS.stopTimeoutMs + LIMITS.settleWaitMs + 1_000, () =>
      this.model.violate("planned stop", `${this.id} does not stop`),
    );
  }

  /** As `withPlannedMove` on another member, which may die at any moment. */
  move(target: Member): void {
    const { model, taskTerm: term } = this;
    if (term === undefined || this.#move.untilMs > this.clock.monotonicMs()) return;
    const request = (): void => {
      if (this.taskTerm !== term) return;
      this.#move = { term, untilMs: this.clock.monotonicMs() + LIMITS.moveMs };
      this.#input({ kind: "move" });
      if (model.random.chance(1, 20)) return;
      if (isEnding(this.state)) return void this.clock.after(200, request);
      if (this.instance?.stage === "running" || this.instance?.stage === "exited")
        model.violate("planned stop", `${this.id} hands over before its instance has ended`);
      model.transfer(target, () => this.clock.soon(end));
    };
    const end = (): void => {
      this.#move = { term: 0, untilMs: 0 };
      if (model.term === term) this.#input({ kind: "move failed" });
    };
    request();
  }

  exit(isSuccess: boolean, instance = this.instance): void {
    if (instance?.stage !== "running") return;
    instance.stage = "exited";
    const hasListened = instance.hasListened(this.clock.monotonicMs());
    const mayEnd = hasListened || !this.model.knowsServer.has(this.id);
    if (!instance.isSignalled && isSuccess && mayEnd) this.#mustStop = true;
    else if (!instance.isSignalled) this.#failedAtMs = this.clock.monotonicMs();
    this.#input({ kind: "exited", exit: { isSuccess, hasListened, text: "" } });
    this.#later([0, 30, 500], () => {
      instance.stage = "gone";
      this.#input({ kind: "gone" });
    });
  }

  #later(delaysMs: readonly number[], run: () => void): void {
    this.clock.after(this.model.random.pick(delaysMs), run);
  }

  #input(input: SupervisorInput): void {
    const step = { ...this.#reading(), effects: [] };
    stepSupervisor(step, input);
    this.hasFailedRepeatedly ||= this.state.failures >= LIMITS.failuresMax;
    if (input.kind === "observed" && step.effects.some(({ kind }) => kind === "failed"))
      this.#checkRestart();
    if (input.kind === "move" && step.effects.some(({ kind }) => kind === "fence"))
      this.model.violate("planned stop", `a move fences the instance of ${this.id}`);
    const deadlineMs = deadlineOf(this.state);
    this.#cancelTimeout?.();
    if (deadlineMs !== undefined)
      this.#cancelTimeout = this.clock.after(deadlineMs - step.nowMs + 1, () =>
        this.#input({ kind: "timeout" }),
      );
    for (const effect of step.effects) this.#perform(effect);
  }

  #checkRestart(): void {
    const instance = this.instance as ModelInstance;
    const isSlow = instance.startMs >= LIMITS.startMs;
    const isFaulty = isSlow || instance.isStalled(this.clock.monotonicMs()) || instance.isDefective;
    if (this.model.isWorker || !isFaulty)
      this.model.violate("needless restart", `${this.id} restarts an instance that works`);
  }

  #observeLater(instance: ModelInstance): void {
    this.clock.after(LIMITS.observation.intervalMsMax, () => {
      if (instance.stage !== "running") return;
      const defect = this.hasLostGuard ? { cause: "deleted", isOfMember: true } : undefined;
      const observation = { ...instance.observe(this.clock.monotonicMs()), defect };
      this.#input({ kind: "observed", observation });
      this.#observeLater(instance);
    });
  }

  #prepare(): void {
    if (this.#isPreparing) this.model.violate("overlap", `${this.id} prepares twice`);
    this.#isPreparing = true;
    this.model.starts += 1;
    this.#later([0, 0, 700], () => {
      this.#isPreparing = false;
      const failure = this.defect === "failed preparation" ? "no space" : undefined;
      this.#input({ kind: "prepared", failure });
    });
  }

  #reading() {
    return { state: this.state, options: OPTIONS, nowMs: this.clock.monotonicMs() };
  }

  #perform(effect: SupervisorEffect): void {
    const { model } = this;
    const instance = this.instance as ModelInstance;
    if (effect.kind === "prepare") this.#prepare();
    else if (effect.kind === "remember server") model.knowsServer.add(this.id);
    else if (effect.kind === "writer lost") this.#loseWriter();
    else if (effect.kind === "start") this.#start(effect.mandate.term);
    else if (effect.kind === "signal") {
      instance.isSignalled = true;
      if (effect.signal === "SIGKILL" || model.random.chance(3, 4))
        this.#later([0, 100, 400], () => this.exit(model.random.chance(1, 2), instance));
    } else if (effect.kind === "fence") instance.isFenced = true;
    else if (effect.kind === "suspend") this.#suspend(instance);
    else if (effect.kind === "resume") {
      instance.isSuspended = false;
      if (instance.term !== this.taskTerm && !(instance.isSignalled && instance.isFenced))
        model.violate("overlap", `the instance of ${this.id} resumes without its leader task`);
    } else if (effect.kind === "settle")
      this.#later([0, 0, 3_000], () => {
        instance.stage = "settled";
        this.#input({ kind: "settled" });
      });
    else if (effect.kind === "take over")
      model.transfer(this, () => this.clock.soon(() => this.#input({ kind: "takeover ended" })));
    else if (effect.kind === "stopped") {
      if (!this.#mustStop) model.violate("availability", `${this.id} stops by itself`);
      if (instance?.stage === "running" || instance?.stage === "exited")
        model.violate("planned stop", `${this.id} closes before its instance has ended`);
      model.restart(this);
    }
  }

  /** As `run`, which ends after a grace period. A successor must not have to wait for that. */
  #loseWriter(): void {
    if (reportOf(this.#reading(), this.view).command !== "failing")
      this.model.violate("availability", `${this.id} invites no takeover without its writer`);
    this.clock.after(10_000, () => this.model.restart(this));
  }

  #suspend(instance: ModelInstance): void {
    instance.isSuspended = true;
    const count = ++this.#suspensions;
    this.clock.after(LIMITS.suspensionMsMax + 10, () => {
      if (instance.isSuspended && count === this.#suspensions)
        this.model.violate("availability", `the instance of ${this.id} stays suspended`);
    });
  }

  #start(term: number | undefined): void {
    const { model } = this;
    if ((this.instance?.stage ?? "settled") !== "settled")
      model.violate("overlap", `${this.id} starts before its last instance has settled`);
    if (term === undefined || term !== this.taskTerm)
      model.violate("write order", `${this.id} starts without the fence of its leader task`);
    if (this.#mustStop) model.violate("planned stop", `${this.id} starts while it stops`);
    if (this.clock.monotonicMs() - this.#failedAtMs < LIMITS.restartMsMin)
      model.violate("needless restart", `${this.id} restarts without backoff`);
    const nowMs = this.clock.monotonicMs();
    if (term === this.#move.term && nowMs < this.#move.untilMs)
      model.violate("planned stop", `${this.id} starts during a move`);
    const { defect } = this;
    const instance = new ModelInstance(term, model.startMs, defect, nowMs, model.random);
    this.instance = instance;
    this.#observeLater(instance);
    if (defect === "crash") this.#later([10, 300, 5_000], () => this.exit(false, instance));
    if (defect === "late crash") this.#later([15_000, 61_000], () => this.exit(false, instance));
    if (defect === "early success") this.#later([10, 300], () => this.exit(true, instance));
  }

  /** Each member responds at a different time, so the reports may contradict each other. */
  #surveyLater(): void {
    const { model, clock } = this;
    clock.after(LIMITS.surveyMs, () => {
      if (this.state.mandate !== undefined && this.state.hasListened) return this.#surveyLater();
      const reports = new Map<string, Report | undefined>();
      const durationMs = model.isFaulty ? model.random.between(2, REPORT_TIMEOUT_MS) : 0;
      for (const peer of model.members.values()) {
        if (peer === this || (model.isFaulty && model.random.chance(1, 10))) continue;
        const respond = () =>
          reports.set(peer.id, peer.hasCommand ? reportOf(peer.#reading(), peer.view) : undefined);
        if (model.isFaulty) peer.clock.after(model.random.below(durationMs), respond);
        else if (peer.isUp) respond();
      }
      clock.after(durationMs, () => {
        this.#input({ kind: "surveyed", survey: { view: this.view, reports } });
        this.#surveyLater();
      });
    });
  }
}

class Model {
  readonly time = new VirtualTime();
  readonly random;
  readonly members = new Map<string, Member>();
  readonly withoutCommand = new Set<string>();
  /** The members that have stored that the application listens. */
  readonly knowsServer = new Set<string>();
  readonly isWorker: boolean;
  /** How long the application needs to listen. A slow one exceeds the first two timeouts. */
  readonly startMs: number;
  readonly violations: { invariant: string; detail: string }[] = [];
  isFaulty = true;
  starts = 0;
  term = 0;
  #leader: Member | undefined;

  constructor(layout: Layout, seed: number) {
    const random = seededRandom(`supervisor-${layout}-${seed}`);
    this.random = random;
    Object.assign(this.time.trace, { note: () => {} });
    const ids = layout === "raft" && random.chance(1, 5) ? [..."abcde"] : MEMBERS[layout];
    for (const id of ids) if (random.chance(1, 5)) this.withoutCommand.add(id);
    this.isWorker = random.chance(1, 6);
    this.startMs = this.isWorker ? Infinity : random.pick([0, 0, 500, 3_000, 20_000]);
    const witness = ids.find((id) => !this.withoutCommand.has(id));
    for (const id of this.isWorker ? [] : ids)
      if (id === witness || random.chance(1, 2)) this.knowsServer.add(id);
    for (const id of ids) this.members.set(id, new Member(this, id));
  }

  violate(invariant: string, detail: string): void {
    this.violations.push({ invariant, detail });
  }

  /** The leader stays as it is if the transfer fails. */
  transfer(target: Member, onEnd: () => void): void {
    this.time.after(this.random.between(5, 300), () => {
      if (target.isUp && target !== this.#leader && !(this.isFaulty && this.random.chance(1, 4)))
        this.#elect(target);
      onEnd();
    });
  }

  restart(member: Member): void {
    member.isUp = false;
    member.clock.halt();
    if (member === this.#leader) this.#electLater();
    this.time.after(this.random.pick([100, 5_000]), () => {
      const next = new Member(this, member.id);
      next.defect = member.defect;
      next.hasLostGuard = member.hasLostGuard;
      next.known = { term: this.term, leaderId: this.#leader?.id ?? null };
      this.members.set(member.id, next);
    });
  }

  run(): void {
    const { random } = this;
    this.#electLater();
    for (let count = random.between(1, 25); count > 0; count -= 1)
      this.time.after(random.below(random.pick([20_000, FAULTY_MS])), () => this.#injectFault());
    this.#advance(FAULTY_MS);
    this.isFaulty = false;
    this.#advance(RECOVERY_MS);
    const { term, starts } = this;
    this.#advance(QUIET_MS);
    if (this.term !== term) this.violate("rotation", "the leader keeps changing");
    const all = [...this.members.values()];
    const usable = all.filter((one) => one.isVoter && one.hasCommand && !one.hasLostGuard);
    const serving = all.filter((one) => one.isServing && !one.isBroken);
    if (usable.some((one) => !one.isBroken && !one.hasFailedRepeatedly) && serving.length !== 1)
      this.violate("availability", `${serving.length} instances serve`);
    if (serving.length > 0 && this.starts !== starts)
      this.violate("needless restart", "a working instance was restarted");
    // The timeout of a start that never ends has doubled beyond the length of a run.
    const { hasCommand, hasLostGuard, defect = "no listener", state } = this.#leader ?? {};
    const restarts = hasCommand && !hasLostGuard && defect !== "no listener";
    if (restarts && (state?.startExpiries ?? 0) < 4 && this.starts === starts)
      this.violate("availability", "a failing command is no longer restarted");
    if (usable.length > 0 && !this.#leader?.hasCommand)
      this.violate("availability", "the leader has no command");
  }

  #injectFault(): void {
    const { random } = this;
    const all = [...this.members.values()];
    const member = (random.chance(2, 3) && this.#leader) || random.pick(all);
    if (!member.isUp) return;
    const fail = (broken: readonly Member[]) => {
      const defect = random.pick(this.isWorker ? DEFECTS.slice(0, 2) : DEFECTS);
      for (const one of broken) one.defect = defect;
      for (const one of broken) if (one.isUp) one.exit(false);
    };
    const nowMs = member.clock.monotonicMs();
    // A worker that computes is blocked too, and only reported.
    const stall = random.pick(["hangsAtMs", "checkFailsAtMs"]);
    random.pick([
      () => !this.isWorker && Object.assign(member.instance ?? {}, { [stall]: nowMs }),
      () => member.instance?.load(nowMs, 10 * LIMITS.hangMs),
      () => !this.isWorker && Object.assign(member.instance ?? {}, { hasEndlessStatement: true }),
      () => Object.assign(member.instance ?? {}, { jobUntilMs: nowMs + 10 * LIMITS.hangMs }),
      () => member.move(random.pick(all.filter((one) => one.isVoter))),
      () => Object.assign(member, { hasLostGuard: random.chance(1, 2) }),
      () => this.restart(member),
      () => member.stop(),
      () => member.exit(random.chance(1, 4)),
      () => fail([member]),
      () => fail(random.chance(1, 3) ? all : [member]),
      () => {
        member.defect = undefined;
        if (member.instance?.isDefective) member.exit(false);
      },
      () => this.#electLater(),
      () => this.#loseLease(member),
    ])();
  }

  #loseLease(member: Member): void {
    member.setTask(undefined);
    this.#grantLater(member);
  }

  #electLater(): void {
    this.#leader?.clock.after(this.random.below(3_000), this.#revoker(this.#leader));
    this.#leader = undefined;
    this.time.after(this.random.between(50, 2_000), () => {
      const voters = [...this.members.values()].filter((one) => one.isUp && one.isVoter);
      if (this.#leader !== undefined) return;
      if (voters.length === 0) this.#electLater();
      else this.#elect(this.random.pick(voters));
    });
  }

  /** A suspended leader learns late that it was replaced. */
  #revoker(member: Member): () => void {
    const { term } = this;
    return () => (member.taskTerm ?? 0) <= term && member.setTask(undefined);
  }

  #elect(leader: Member): void {
    this.#leader?.setTask(undefined);
    this.#leader = leader;
    this.term += 1;
    const known = { term: this.term, leaderId: leader.id };
    leader.known = known;
    for (const member of this.members.values())
      member.clock.after(this.random.pick([1, 20, 600]), () => {
        if (member.known.term < known.term) member.known = known;
      });
    this.#grantLater(leader);
  }

  #grantLater(member: Member): void {
    const { term } = this;
    member.clock.after(this.random.pick([1, 1_300]), () => {
      if (member === this.#leader && term === this.term) member.setTask(term);
    });
  }

  #advance(ms: number): void {
    let isOver = false;
    this.time.after(ms, () => (isOver = true));
    while (!isOver) this.time.step();
  }
}

export function runModel(layout: Layout, seed: number): Model["violations"] {
  const model = new Model(layout, seed);
  model.run();
  return model.violations;
}

import type { NodeId } from "../../../pkg/base/index.ts";
import type { Membership, RaftState } from "../../../pkg/replication/raft/index.ts";
import type { LogFields } from "../../../pkg/runtime/index.ts";
import { type SeededRandom, SimNetwork, seededRandom, VirtualTime } from "../../support/index.ts";
import { type CallFaults, type CallHits, NO_CALL_FAULTS } from "../support/unreliable-transport.ts";
import { CoreChecker } from "./core-checker.ts";
import { Machine, type NodeProcess } from "./machine.ts";
import { Sessions } from "./sessions.ts";
import { StateChecker } from "./state-checker.ts";
import type { Swarm } from "./swarm.ts";
import { Violations } from "./violation.ts";

/** The event budget of a run. Exceeding it means that the simulation is stuck in a loop. */
const EVENTS_MIN = 100_000;
const EVENTS_PER_MS = 20;

/** Log events that indicate a bug, since this simulation never corrupts state or messages. */
const FORBIDDEN_EVENTS: ReadonlySet<string> = new Set([
  "message_refused",
  "log_lost",
  "replica_differs",
  "replica_repaired",
  "replica_not_repaired",
]);

/** A simulated cluster: machines, network, client sessions and checkers. */
export class Cluster {
  readonly swarm: Swarm;
  readonly time = new VirtualTime();
  readonly random: SeededRandom;
  readonly network: SimNetwork;
  readonly violations = new Violations();
  readonly core = new CoreChecker(this.violations);
  readonly state = new StateChecker(this.violations, this.core);
  readonly callHits: CallHits = { lost_question: 0, lost_answer: 0, doubled: 0, late: 0 };
  readonly machines = new Map<NodeId, Machine>();
  readonly sessions: Sessions;
  /** Number of nodes that failed after an injected disk error. */
  failedCount = 0;
  /** Log line counts of all nodes, by event. */
  readonly lines = new Map<string, number>();
  #calls: CallFaults;
  #isRecovering = false;
  readonly #slowed: (readonly [NodeId, NodeId])[] = [];

  constructor(swarm: Swarm) {
    this.swarm = swarm;
    this.#calls = swarm.calls;
    this.random = seededRandom(`raft-cluster-world-${swarm.seed}`);
    this.network = new SimNetwork({
      time: this.time,
      random: this.random.fork("network"),
      defaults: { delayMsMin: 1, delayMsMax: swarm.delayMsMax },
    });
    const ids = Array.from(
      { length: swarm.voters + swarm.spares },
      (_, at) => `n${at + 1}` as NodeId,
    );
    const initialVoters = ids.slice(0, swarm.voters);
    for (const [at, id] of ids.entries()) {
      const bootstrap = swarm.singleBootstrapper ? at === 0 : at < swarm.voters;
      this.machines.set(id, new Machine(id, initialVoters, bootstrap, this.#deps()));
    }
    this.core.diskOf = ({ id, disk }) => disk ?? this.machines.get(id)?.diskId ?? "";
    this.sessions = new Sessions({
      time: this.time,
      random: this.random.fork("sessions"),
      swarm,
      violations: this.violations,
      state: this.state,
      processes: () => this.#reachable(),
    });
  }

  #deps() {
    const { time, network, random, swarm, callHits } = this;
    return {
      time,
      network,
      random,
      swarm,
      callHits,
      calls: () => this.#calls,
      observer: {
        onStep: this.core.onStep.bind(this.core),
        onLine: this.#onLine.bind(this),
        storageOf: (machine: Machine) => this.state.observer(machine.id),
        onFailure: (machine: Machine, reason: string) => this.#onFailure(machine, reason),
      },
    };
  }

  #onLine(machine: Machine, event: string, message: string, fields: LogFields): void {
    this.lines.set(event, (this.lines.get(event) ?? 0) + 1);
    const cutFailed = event === "compaction_failed" && machine.process?.mayFail === false;
    if (!cutFailed && !FORBIDDEN_EVENTS.has(event)) return;
    this.violations.add(`${machine.id} logged ${event}: ${message} ${JSON.stringify(fields)}`);
  }

  /** A node may fail only after an injected disk error. Its process is then restarted. */
  #onFailure(machine: Machine, reason: string): void {
    const { process } = machine;
    if (process === undefined) return;
    if (!process.mayFail) this.violations.add(`${machine.id} failed: ${reason}`);
    this.failedCount += 1;
    this.time.after(this.random.below(50), () => {
      if (machine.process === process) machine.end("kill");
      if (this.#isRecovering) machine.boot();
    });
  }

  /** Clients use any node during faults, and only members during recovery. */
  #reachable(): NodeProcess[] {
    const { voters = [], learners = [] } = (this.#isRecovering && this.membership()) || {};
    const members = new Set([...voters, ...learners].map(({ id }) => id));
    return [...this.machines.values()].flatMap(({ id, process }) => {
      const counts = members.size === 0 || members.has(id);
      return process === undefined || process.stopping || !counts ? [] : process;
    });
  }

  processes(): NodeProcess[] {
    return [...this.machines.values()].flatMap(({ process }) => process ?? []);
  }

  /** The leader with the highest term. */
  leader(): { readonly machine: Machine; readonly state: RaftState } | undefined {
    let found: { machine: Machine; state: RaftState } | undefined;
    for (const machine of this.machines.values()) {
      const state = machine.process?.core?.state;
      if (state?.role !== "leader") continue;
      if (found === undefined || state.hard.term > found.state.hard.term)
        found = { machine, state };
    }
    return found;
  }

  /** The leader, if it accepts requests. */
  serving(): { readonly machine: Machine; readonly state: RaftState } | undefined {
    const leader = this.leader();
    const core = leader?.machine.process?.core;
    return core?.core.view(core.state).isLeader ? leader : undefined;
  }

  membership(): Membership | undefined {
    return this.leader()?.state.configs.at(-1)?.membership;
  }

  /** True if every voter has its configured disk id and no membership change is in progress. */
  isSettled(): boolean {
    const leader = this.serving();
    const config = leader?.state.configs.at(-1);
    if (leader === undefined || config === undefined) return false;
    const { voters, outgoing } = config.membership;
    if (config.index > leader.state.hard.commit || outgoing.length > 0) return false;
    return voters.every(({ id, disk }) => this.machines.get(id)?.diskId === disk);
  }

  /** Ends all faults except clock drift. */
  heal(): void {
    this.#isRecovering = true;
    this.#calls = NO_CALL_FAULTS;
    this.healLinks();
    for (const machine of this.machines.values()) {
      machine.resume();
      machine.release("hung_disk");
      machine.disk.forgetFailures();
      machine.disk.syncDelayMs = Math.min(machine.disk.syncDelayMs, this.swarm.syncMsMax);
      if (machine.process?.stopping !== true) machine.boot();
    }
  }

  /** Limits the link's latency and bandwidth, so that writes to it queue up. */
  slowLink(from: NodeId, to: NodeId, link: { delayMsMax: number; bytesPerMs: number }): void {
    this.network.setLink(from, to, link);
    this.#slowed.push([from, to]);
  }

  /** Restores all links. Slow links are reset, which drops their queued data. */
  healLinks(): void {
    const { delayMsMax } = this.swarm;
    this.network.setAll({ cut: false, refuse: false, delayMsMin: 1, delayMsMax, bytesPerMs: 0 });
    for (const [from, to] of this.#slowed.splice(0)) this.network.reset(from, to);
  }

  /**
   * Runs for `ms` or until the condition holds, checking for violations after every event.
   * @returns whether the condition holds
   */
  async run(ms: number, until: () => boolean = () => false): Promise<boolean> {
    let over = false;
    const cancel = this.time.after(ms, () => {
      over = true;
    });
    const isEnd = () => {
      this.violations.check();
      return over || until();
    };
    await this.time.runUntil(isEnd, { ticksMax: EVENTS_MIN + ms * EVENTS_PER_MS });
    cancel();
    return until();
  }
}

import type { NodeId, RequestId } from "../../../pkg/base/index.ts";
import { type Receipt, ReplicationError } from "../../../pkg/replication/index.ts";
import type { RaftInput, RaftState } from "../../../pkg/replication/raft/index.ts";
import { encodeOperations } from "../../../pkg/storage/index.ts";
import { SimNetwork, seededRandom, VirtualTime } from "../../support/index.ts";
import { NO_CALL_FAULTS } from "../support/unreliable-transport.ts";
import { CoreChecker } from "./core-checker.ts";
import { Machine } from "./machine.ts";
import { StateChecker } from "./state-checker.ts";
import { FAULTS, type Swarm, swarmOf } from "./swarm.ts";
import { Violations } from "./violation.ts";

const DELAY_MS_MAX = 2;
const EVENTS_MAX = 500_000;

/** A configuration without random faults. */
const NO_FAULTS: Swarm = {
  ...swarmOf(1),
  voters: 3,
  spares: 0,
  singleBootstrapper: false,
  timing: { electionMs: 300, heartbeatMs: 50, leaseMs: 150 },
  delayMsMax: DELAY_MS_MAX,
  calls: NO_CALL_FAULTS,
  syncMsMax: 1,
  ratePpmMax: 0,
  secret: false,
  segmentBytesMax: 8_192,
  trailingEntries: 5,
  compactionThresholdEntries: 5,
  housekeepingIntervalMs: 50,
  applyBatchEntriesMax: 64,
  inflightMessagesMax: 16,
  verifyElections: 1_000,
  faults: Object.fromEntries(FAULTS.map((fault) => [fault, 0])) as Swarm["faults"],
};

/** A recorded core input and its time. */
export interface RecordedInput {
  readonly node: NodeId;
  readonly atMs: number;
  readonly input: RaftInput;
}

/**
 * A cluster of complete nodes that a test drives step by step, with the safety checkers running.
 */
export class Script {
  readonly time = new VirtualTime();
  readonly network: SimNetwork;
  readonly inputs: RecordedInput[] = [];
  /** The failure that each failed node reported. */
  readonly failures = new Map<NodeId, { readonly atMs: number; readonly reason: string }>();
  readonly lines: { readonly node: NodeId; readonly event: string }[] = [];
  readonly electionMs: number;
  readonly #violations = new Violations();
  readonly #machines = new Map<NodeId, Machine>();
  #requests = 0;

  constructor(more: Partial<Swarm> = {}) {
    const swarm = { ...NO_FAULTS, ...more };
    const random = seededRandom("script");
    const { time } = this;
    this.electionMs = swarm.timing.electionMs;
    this.network = new SimNetwork({
      time,
      random: random.fork("network"),
      defaults: { delayMsMin: 1, delayMsMax: swarm.delayMsMax },
    });
    const core = new CoreChecker(this.#violations);
    const state = new StateChecker(this.#violations, core);
    core.diskOf = ({ id, disk }) => disk ?? this.node(id).diskId;
    const ids = Array.from({ length: swarm.voters }, (_, at) => `n${at + 1}` as NodeId);
    const deps = {
      time,
      network: this.network,
      random,
      swarm,
      calls: () => NO_CALL_FAULTS,
      callHits: { lost_question: 0, lost_answer: 0, doubled: 0, late: 0 },
      observer: {
        onStep: (...seen: Parameters<CoreChecker["onStep"]>) => {
          core.onStep(...seen);
          this.inputs.push({ node: seen[0].id, atMs: time.monotonicMs(), input: seen[2] });
        },
        storageOf: (machine: Machine) => state.observer(machine.id),
        onLine: ({ id }: Machine, event: string) => void this.lines.push({ node: id, event }),
        onFailure: ({ id }: Machine, reason: string) =>
          void this.failures.set(id, { atMs: time.monotonicMs(), reason }),
      },
    };
    for (const id of ids) this.#machines.set(id, new Machine(id, ids, true, deps));
  }

  node(id: string): Machine {
    return this.#machines.get(id as NodeId) as Machine;
  }

  get nodes(): readonly Machine[] {
    return [...this.#machines.values()];
  }

  /** Boots all nodes, and waits for a serving leader and a committed disk id for each voter. */
  async start(): Promise<{ readonly leader: Machine; readonly followers: readonly Machine[] }> {
    for (const machine of this.nodes) machine.boot();
    await this.until("a leader", () => this.serving() !== undefined);
    await this.until("all disk ids are committed", () => this.#isBootstrapped());
    const leader = this.serving() as Machine;
    return { leader, followers: this.nodes.filter((one) => one !== leader) };
  }

  #isBootstrapped(): boolean {
    return this.nodes.every((machine) => {
      const state = stateOf(machine);
      const config = state?.configs.at(-1);
      if (state === undefined || config === undefined || state.leader === null) return false;
      return (
        state.hard.commit >= config.index &&
        config.membership.voters.every(({ disk }) => disk !== null)
      );
    });
  }

  /** The leader that accepts requests, if any. */
  serving(): Machine | undefined {
    return this.nodes.find((machine) => {
      const held = machine.process?.core;
      return held !== undefined && !this.failures.has(machine.id) && isServing(held);
    });
  }

  /**
   * Runs until the condition holds.
   * @throws if it does not hold within `elections` election timeouts
   */
  async until(what: string, holds: () => boolean, elections = 20): Promise<void> {
    let over = false;
    const cancel = this.time.after(elections * this.electionMs, () => {
      over = true;
    });
    const isEnd = () => {
      this.#violations.check();
      return over || holds();
    };
    await this.time.runUntil(isEnd, { ticksMax: EVENTS_MAX });
    cancel();
    if (!holds()) throw new Error(`not within ${elections} election timeouts: ${what}`);
  }

  async elections(count: number): Promise<void> {
    await this.time.advance(count * this.electionMs);
    this.#violations.check();
  }

  /** Starts a write on a node. Resolves with the receipt or the error. */
  write(at: Machine, id: string, bytes = 0): Promise<Receipt | ReplicationError> {
    this.#requests += 1;
    const properties = { ballast: "x".repeat(bytes) };
    const command = {
      ...encodeOperations([{ op: "put_node", id, properties }]),
      requestId: `r${this.#requests}` as RequestId,
    };
    const request = at.process?.client.apply(command, { timeoutMs: 8 * this.electionMs });
    return (request as Promise<Receipt>).catch((error: unknown) => {
      if (error instanceof ReplicationError) return error;
      throw error;
    });
  }

  /** Runs virtual time until the promise settles. */
  ended<T>(promise: Promise<T>): Promise<T> {
    return this.time.run(promise, { ticksMax: EVENTS_MAX });
  }

  cutOff(machine: Machine): void {
    for (const { id } of this.nodes) {
      if (id === machine.id) continue;
      this.network.setLink(id, machine.id, { cut: true });
      this.network.setLink(machine.id, id, { cut: true });
    }
  }

  heal(): void {
    this.network.setAll({ cut: false });
  }

  /** True if every running node has applied the leader's whole log. */
  hasConverged(): boolean {
    const leader = this.serving();
    const last = leader && stateOf(leader)?.log.last;
    return this.nodes.every((one) => !one.up || stateOf(one)?.applied === last);
  }
}

export function stateOf(machine: Machine): RaftState | undefined {
  return machine.process?.core?.state;
}

type Held = NonNullable<NonNullable<Machine["process"]>["core"]>;

function isServing({ core, state }: Held): boolean {
  return core.view(state).isLeader;
}

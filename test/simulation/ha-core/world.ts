import type { NodeId, Position } from "../../../pkg/base/index.ts";
import type {
  HaEffect,
  HaInput,
  HaState,
  Rules,
} from "../../../pkg/replication/ha-standby/core/index.ts";
import { toWalBatch } from "../../../pkg/replication/ha-standby/messages.ts";
import { seededRandom } from "../../support/index.ts";
import { CoreWorld } from "../cores/core-world.ts";
import { TICK } from "../cores/sim-process.ts";
import { Violation } from "../cores/violation.ts";
import { SimArbiter } from "./arbiter.ts";
import { Checker, isLossAccepted } from "./checker.ts";
import { digestAfter, type HaKind, SimNode } from "./sim-node.ts";
import type { Swarm } from "./swarm.ts";

export const FAILOVER_TICKS = 12;
const TTL_TICKS = 10;
type Of<Kind extends HaEffect["kind"]> = Extract<HaEffect, { kind: Kind }>;

const snapshotKey = ({ index, term }: Position) => `${index}@${term}`;

/** A cluster with its disks, arbiter and network, running in virtual time from one seed. */
export class World extends CoreWorld<HaKind, SimNode> {
  override readonly swarm: Swarm;
  readonly checker: Checker;
  readonly arbiter: SimArbiter;
  /** Nodes that cannot reach the arbiter. */
  readonly cutOff = new Set<NodeId>();
  /**
   * No process starts before this time, because an operator has confirmed that the others are
   * stopped.
   */
  noBootUntil = 0;

  constructor(swarm: Swarm, rules: Rules) {
    super(swarm, seededRandom(`ha-world-${swarm.seed}`), swarm.nodes);
    this.swarm = swarm;
    const slow = this.random.between(-swarm.driftPercent, swarm.driftPercent);
    this.arbiter = new SimArbiter(() => this.now, TTL_TICKS * (TICK + slow));
    this.checker = new Checker(swarm, this.nodes, this.arbiter);
    for (const id of this.ids) this.nodes.set(id, this.#create(id, rules));
    for (const node of this.nodes.values()) {
      this.after(this.random.below(500), () => this.boot(node));
    }
  }

  #create(id: NodeId, rules: Rules): SimNode {
    const { swarm, random } = this;
    const drift = random.between(-swarm.driftPercent, swarm.driftPercent);
    const peers = this.ids.filter((other) => other !== id);
    const optionsOf = (disk: string) => ({
      id,
      disk,
      peers,
      startsAsPrimary: random.chance(...swarm.misconfigured) ? random.chance(1, 2) : id === "n1",
      arbiter: swarm.arbiter,
      policy: swarm.policy,
      syncMode: swarm.syncMode,
      autoFailover: swarm.autoFailover,
      ticks: {
        heartbeatTicks: 2,
        contactTicks: 5,
        lostTicks: 8,
        failoverTicks: FAILOVER_TICKS,
        ttlTicks: TTL_TICKS,
        renewTicks: 3,
        driftTicks: 2,
        fenceTicks: 4,
        requestTicks: 5,
        switchoverTicks: 20,
        dampingTicks: 60,
        fallbackTicks: swarm.fallbackTicks,
      },
      limits: {
        inflightMessagesMax: swarm.inflightMessagesMax,
        inflightBytesMax: 4096,
        appendBytesMax: swarm.appendBytesMax,
        batchEntriesMax: 20,
        earlyBatchesMax: 4,
        readsMax: 50,
        heldMessagesMax: 64,
        inSyncLagMax: swarm.inSyncLagMax,
        skippedEntries: 2,
        tableRunsMax: 8,
      },
    });
    return new SimNode(id, optionsOf, rules, TICK + drift, () => this.now);
  }

  /** A process checks for a stall before it handles any input. */
  protected override whenAwake(node: SimNode, incarnation: number, run: () => void): void {
    super.whenAwake(node, incarnation, () => {
      this.detectStall(node);
      run();
    });
  }

  override boot(node: SimNode): void {
    if (this.now >= this.noBootUntil) super.boot(node);
  }

  protected override onCrash(node: SimNode): void {
    this.checker.onCrash(node);
  }

  wipe(node: SimNode): void {
    this.crash(node);
    this.checker.onWipe(node);
    node.wipe();
  }

  protected override onStep(node: SimNode, before: HaState, input: HaInput): void {
    if (input.kind === "message" && input.body.kind === "heartbeat") node.contact = true;
    this.checker.onStep(node, before, input);
  }

  protected override onApplied(node: SimNode, before: number): void {
    for (let index = before + 1; index <= node.applied; index += 1) {
      const entry = node.live.at(index);
      if (entry === undefined) throw new Violation(`${node.id} applies entry ${index} it lacks`);
      node.digests.set(index, digestAfter(node.digests.get(index - 1) ?? 0, entry));
    }
  }

  /** Puts the `sent` input at the front of the node's queue. */
  protected override reportSent(node: SimNode, input: HaInput): void {
    node.queue.unshift(input);
  }

  protected override readonly toMessage = toWalBatch;

  protected override onHostDown(from: SimNode, to: NodeId): void {
    if (this.cuts.has(`${to}>${from.id}`) || !this.random.chance(1, 2) || !from.up) return;
    this.external(from, { kind: "gone", peer: to });
  }

  protected override carryOut(node: SimNode, effect: HaEffect): void {
    switch (effect.kind) {
      case "echo":
        this.input(node, { kind: "echoed", seq: effect.seq });
        return;
      case "ask_arbiter":
        this.#callArbiter(node, effect);
        return;
      case "salvage":
        this.#salvage(node, effect);
        return;
      case "full_sync":
        this.#fullSync(node, effect);
        return;
      case "install":
        this.later(node, this.random.between(20, 300), () => this.#install(node, effect.position));
        return;
      case "discard_copy":
        return;
      default:
        this.checker.onAnswer(node, effect);
    }
  }

  #callArbiter(node: SimNode, { id, request }: Of<"ask_arbiter">): void {
    const { random, swarm } = this;
    const lost = () =>
      this.cutOff.has(node.id) || (!this.faultsEnded && random.chance(...swarm.arbiterLoss));
    const delay = () => {
      const spike =
        !this.faultsEnded && random.chance(...swarm.arbiterSpike) ? random.below(3000) : 0;
      return random.between(2, swarm.delayMax) + spike;
    };
    const answer = (outcome: Extract<HaInput, { kind: "arbiter" }>["answer"]) => {
      this.external(node, { kind: "arbiter", id, answer: outcome });
    };
    const { incarnation } = node;
    const [often] = swarm.recordStray;
    if (
      request.op === "record" &&
      often > 0 &&
      !this.faultsEnded &&
      random.chance(...swarm.recordStray)
    ) {
      this.after(random.below(40 * TICK), () => void this.arbiter.handle(node.id, request));
      return;
    }
    const isForced = request.op === "acquire" && isLossAccepted(node.state.claim);
    this.after(delay(), () => {
      const arrived = !lost();
      const outcome = arrived ? this.arbiter.handle(node.id, request) : null;
      if (isForced && outcome?.ok === true) this.arbiter.forced = true;
      const back = arrived && !lost() ? outcome : null;
      this.after(delay(), () => {
        if (node.incarnation === incarnation) answer(back);
      });
    });
  }

  /** Simulates the arbiter watch: delivers the lease record to some nodes, with a delay. */
  watch(): void {
    if (this.swarm.arbiter !== "lease") return;
    for (const node of this.nodes.values()) {
      if (!node.up || this.cutOff.has(node.id) || !this.random.chance(1, 2)) continue;
      const record = this.arbiter.record();
      this.after(this.random.between(1, 200), () => {
        if (node.up) this.external(node, { kind: "lease_seen", record });
      });
    }
  }

  #salvage(node: SimNode, effect: Of<"salvage">): void {
    const entries = node.live.entries.filter(
      ({ index }) => index >= effect.from && index <= effect.upTo,
    );
    this.later(node, this.random.between(5, 200), () => {
      for (const entry of entries) this.checker.salvaged.add(entry.payload);
      const state = effect.state ? node.live.upTo(node.applied) : [];
      for (const entry of state) this.checker.salvaged.add(entry.payload);
      this.input(node, { kind: "salvaged", id: effect.id });
    });
  }

  #fullSync(node: SimNode, { from, epoch }: Of<"full_sync">): void {
    const { incarnation } = node;
    this.after(this.random.between(50, 600), () => {
      const source = this.node(from);
      const cut = this.cuts.has(`${from}>${node.id}`) || this.cuts.has(`${node.id}>${from}`);
      const leads = source.up && source.state.lead !== null && source.state.hard.term === epoch;
      const fails = cut || !leads || (!this.faultsEnded && this.random.chance(1, 5));
      if (node.incarnation !== incarnation) return;
      if (fails) {
        this.external(node, { kind: "copy_failed", from, epoch });
        return;
      }
      const position = this.position(source);
      const digest = source.digests.get(source.applied) ?? 0;
      node.snapshots.set(snapshotKey(position), { digest, past: source.live.upTo(source.applied) });
      this.external(node, { kind: "copy_received", from, epoch, position });
    });
  }

  #install(node: SimNode, position: Position): void {
    const snapshot = node.snapshots.get(snapshotKey(position));
    if (snapshot === undefined)
      throw new Violation(`${node.id} installs a snapshot that it does not have`);
    this.replaceState(node, position, (image) => image.restore(position, snapshot.past));
    node.digests = new Map([[position.index, snapshot.digest]]);
    this.input(node, { kind: "installed", position });
  }

  compact(node: SimNode): void {
    if (!node.up || node.state.rejoin?.kind === "installing") return;
    const { retainFrom } = node.core.view(node.state);
    const { index: last } = node.durable.last;
    const kept = Math.max(retainFrom, last - this.swarm.retainedMax);
    this.compactUpTo(node, Math.min(node.appliedDurable, kept, last));
  }
}

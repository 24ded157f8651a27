import type { RegionId, RequestId } from "../../../pkg/base/index.ts";
import { ReplicationError } from "../../../pkg/replication/errors.ts";
import {
  type ChangesResponse,
  createRegionCore,
  type Proposed,
  type RegionCore,
  type RegionEffect,
  type RegionInput,
  type RegionState,
} from "../../../pkg/replication/multi-region/core/index.ts";
import { toProposed } from "../../../pkg/replication/multi-region/to-proposed.ts";
import { encodeRegionOperation } from "../../../pkg/storage/crdt/codec/region-commands.ts";
import type { Region } from "../../../pkg/storage/crdt/codec/region-record.ts";
import type { Conflict } from "../../../pkg/storage/crdt/conflicts/conflict.ts";
import type { VersionVector } from "../../../pkg/storage/crdt/merge/version-vector.ts";
import { encodeOperations, type Operation } from "../../../pkg/storage/index.ts";
import type { SimNode } from "../raft-core/sim-node.ts";
import type { MemoryRegion } from "../regions/memory-region.ts";
import type { SimRules } from "./binding.ts";
import type { RegionCluster } from "./region-cluster.ts";

type Of<Kind extends RegionEffect["kind"]> = Extract<RegionEffect, { readonly kind: Kind }>;

const SETTLE_TICKS = 10;

/** One process of a region: its state machine, and the region's core as the mode runs it. */
export class RegionNode {
  readonly node: SimNode;
  readonly cluster: RegionCluster;
  readonly rules: SimRules;
  machine: MemoryRegion;
  state: RegionState;
  /** The index of the target node in each other region. */
  readonly targets = new Map<RegionId, number>();
  readonly #core: RegionCore;
  readonly #inbox: RegionInput[] = [];
  readonly #calls = new Map<number, (answer: ChangesResponse) => void>();
  readonly #waits = new Map<RequestId, (reached: boolean) => void>();
  #busy = false;
  #polling = false;
  #seenAt = -1;
  /** The applied index when the node became Raft leader; null on a follower. */
  #leadsFrom: number | null = null;
  #leader: string | null = null;
  /** The version vector in the leader's memory, used only by the `contains` mutation. */
  #remembered: VersionVector = new Map();
  #settleAt = 0;
  #last = 0;

  constructor(node: SimNode, cluster: RegionCluster, rules: SimRules, machine: MemoryRegion) {
    this.node = node;
    this.cluster = cluster;
    this.rules = rules;
    this.machine = machine;
    this.#core = createRegionCore({ ...cluster.link.swarm.core, self: cluster.id }, rules.stream);
    this.state = this.#core.initial;
  }

  get region(): Region | undefined {
    return this.machine.region;
  }

  conflicts(): readonly Conflict[] {
    return this.region === undefined ? [] : this.machine.conflicts();
  }

  /** Starts the process: the applied state survives, the core's state does not. */
  boot(machine: MemoryRegion): void {
    this.machine = machine;
    this.state = this.#core.initial;
    this.#inbox.length = 0;
    this.#calls.clear();
    this.#waits.clear();
    this.#polling = false;
    this.#seenAt = -1;
    this.#leadsFrom = null;
    this.#leader = null;
    this.poll();
  }

  tick(): void {
    this.input({ kind: "tick" });
    this.#settleAt -= 1;
    const canBootstrap = this.#leadsFrom !== null && this.machine.applied > 0;
    if (!canBootstrap || this.region !== undefined || this.#settleAt > 0) return;
    this.#settleAt = SETTLE_TICKS;
    const { settings } = this.cluster;
    this.cluster.propose(this, encodeRegionOperation({ op: "settle", settings }), "", () => {});
  }

  /** Called after every Raft step. */
  watch(): void {
    const { node, rules } = this;
    const leads = node.state.role === "leader" && node.core.view(node.state).isLeader;
    const now = rules.binding.leads(leads, this.#leadsFrom !== null);
    if (now && this.#leadsFrom === null) {
      this.#leadsFrom = this.machine.applied;
      this.#remembered = new Map();
      this.#seenAt = -1;
      this.poll();
    } else if (!now) this.#leadsFrom = null;
    const leader = node.state.leader;
    if (this.#leadsFrom !== null || (!this.state.leading && leader === this.#leader)) return;
    this.#leader = leader;
    this.input({ kind: "role", leading: false, leader });
  }

  /** Polls the state machine, one poll at a time. The result arrives after a delay. */
  poll(): void {
    if (this.#polling || this.machine.applied === this.#seenAt) return;
    this.#polling = true;
    const at = this.machine.applied;
    const { region } = this;
    this.cluster.soon(this, () => {
      this.#polling = false;
      this.#seenAt = at;
      if (region !== undefined) {
        const { known, lost } = region.meta;
        const have = this.#contains(region);
        this.input({ kind: "applied", view: { have, known, lost, floor: region.floor } });
        const isUpToDate = this.#leadsFrom !== null && at >= this.#leadsFrom;
        if (isUpToDate && !this.state.leading) {
          this.#leader = this.node.id;
          this.input({ kind: "role", leading: true, leader: this.node.id });
        }
      }
      this.poll();
    });
  }

  input(input: RegionInput): void {
    this.#inbox.push(input);
    if (this.#busy) return;
    this.#busy = true;
    try {
      for (let next = this.#inbox.shift(); next !== undefined; next = this.#inbox.shift()) {
        const { state, effects } = this.#core.step(this.state, next);
        this.#core.assertInvariants(state);
        this.state = state;
        for (const effect of effects) this.#carryOut(effect);
      }
    } finally {
      this.#busy = false;
    }
  }

  /** Handles another region's request. `answer` is called at most once. */
  request(
    message: Extract<RegionInput, { kind: "request" }>["message"],
    answer: (answer: ChangesResponse) => void,
  ): void {
    this.#last += 1;
    this.#calls.set(this.#last, answer);
    this.input({ kind: "request", call: this.#last, message });
  }

  /** Waits for a remote acknowledgement of a locally applied write. */
  wait(done: (reached: boolean) => void): RequestId {
    this.#last += 1;
    const request = `wait-${this.#last}` as RequestId;
    this.#waits.set(request, done);
    const seq = this.region?.meta.have.get(this.cluster.id) ?? 0;
    this.input({ kind: "wait", request, seq });
    return request;
  }

  cancelWait(request: RequestId): void {
    this.#waits.delete(request);
    this.input({ kind: "cancel_wait", request });
  }

  #carryOut(effect: RegionEffect): void {
    const { cluster } = this;
    switch (effect.kind) {
      case "load":
        cluster.soon(this, () => this.#load(effect));
        return;
      case "send":
        cluster.link.send(this, effect);
        return;
      case "retarget": {
        const before = this.targets.get(effect.region) ?? 0;
        const named = effect.leader === null ? before + 1 : Number(effect.leader.slice(1)) - 1;
        this.targets.set(effect.region, named);
        return;
      }
      case "propose":
        this.#propose(effect);
        return;
      case "answer": {
        const answer = this.#calls.get(effect.call);
        this.#calls.delete(effect.call);
        answer?.(effect.answer);
        return;
      }
      case "release": {
        const done = this.#waits.get(effect.request);
        this.#waits.delete(effect.request);
        done?.(this.rules.binding.isReached(effect.reached));
        return;
      }
      default:
        cluster.link.count(effect.event);
    }
  }

  #contains({ meta: { have } }: Region): VersionVector {
    if (this.rules.binding.contains === "state") return have;
    const own = have.get(this.cluster.id) ?? 0;
    return new Map([...this.#remembered, [this.cluster.id, own]]);
  }

  #echo(): Operation {
    return { op: "patch_node", id: "counter", properties: { echo: this.machine.applied } };
  }

  #load({ region, ticket, origin, after, countMax }: Of<"load">): void {
    try {
      const texts = this.machine.changesOf(origin, after, countMax);
      this.input({ kind: "loaded", region, ticket, run: { origin, firstSeq: after + 1, texts } });
    } catch (error) {
      if (!(error instanceof ReplicationError)) throw error;
      this.input({ kind: "not_kept", region, ticket });
    }
  }

  #propose({ ticket, operation }: Of<"propose">): void {
    const { binding } = this.rules;
    this.cluster.link.count("proposed");
    const report = (outcome: Proposed) => this.input({ kind: "proposed", ticket, outcome });
    if (binding.reports === "proposed" && operation.op === "receive") {
      const have = new Map(this.region?.meta.have);
      have.set(operation.from, operation.upTo);
      report({ ok: true, have, stopped: null, clockAheadMs: 0 });
    }
    this.cluster.propose(this, encodeRegionOperation(operation), "", (result) => {
      const outcome = toProposed(result ?? { ok: false });
      if (binding.reports === "applied") report(outcome);
      if (outcome.ok) this.#remembered = outcome.have;
      if (binding.echoes && operation.op === "receive" && operation.texts.length > 0) {
        this.cluster.propose(this, encodeOperations([this.#echo()]), "", () => {});
      }
    });
  }
}

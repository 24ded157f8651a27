import type { NodeId, Position, Term } from "../../../pkg/base/index.ts";
import type {
  ConfigEntry,
  RaftEffect,
  RaftInput,
  RaftState,
  Rules,
} from "../../../pkg/replication/raft/index.ts";
import { toAppend } from "../../../pkg/replication/raft/messages.ts";
import { seededRandom } from "../../support/index.ts";
import { CoreWorld } from "../cores/core-world.ts";
import { firstDiskOf, TICK } from "../cores/sim-process.ts";
import { Violation } from "../cores/violation.ts";
import type { Timeline } from "../support/timeline.ts";
import type { Application } from "./application.ts";
import { Checker } from "./checker.ts";
import { type RaftKind, SimNode } from "./sim-node.ts";
import { SnapshotNeed } from "./snapshot-need.ts";
import type { Swarm } from "./swarm.ts";

export const ELECTION_TICKS = 10;
type Of<Kind extends RaftEffect["kind"]> = Extract<RaftEffect, { kind: Kind }>;

/** A simulation of Raft cores, their disks and the network, in virtual time and from one seed. */
export class World extends CoreWorld<RaftKind, SimNode> {
  override readonly swarm: Swarm;
  readonly #snapshotNeed = new SnapshotNeed();
  readonly checker = new Checker();
  readonly #app: Application | undefined;

  constructor(
    swarm: Swarm,
    rules: Rules,
    shared: { readonly time?: Timeline; readonly app?: Application } = {},
  ) {
    super(swarm, seededRandom(`world-${swarm.seed}`), swarm.voters + swarm.spares, shared.time);
    this.swarm = swarm;
    this.#app = shared.app;
    const initialVoters = this.ids
      .slice(0, swarm.voters)
      .map((id) => ({ id, address: `${id}:7688` }));
    this.ids.forEach((id, at) => {
      const drift = this.random.between(-swarm.driftPercent, swarm.driftPercent);
      const bootstrap = at < swarm.voters && (at === 0 || !swarm.singleBootstrapper);
      // In one run of four, a node has a lease that exceeds the election timeout of the others.
      const scale = shared.app === undefined && swarm.seed % 4 === 0 && at === 0 ? 3 : 1;
      const optionsOf = (disk: string, incarnation: number) => ({
        id,
        disk,
        seed: swarm.seed * 1000 + at * 50 + incarnation,
        // A sole initial voter has no peer to reject a second bootstrap, so after losing its disk
        // it restarts without `bootstrap`, as the manual tells operators.
        bootstrap: bootstrap && (swarm.voters > 1 || disk === firstDiskOf(id)),
        initialVoters,
        ticks: {
          heartbeatTicks: 2,
          electionTicks: scale * ELECTION_TICKS,
          leaseTicks: scale * 6,
          driftTicks: scale * 2,
          diskStallTicks: scale * 20,
          transferTicks: 10,
        },
        limits: {
          inflightMessagesMax: swarm.inflightMessagesMax,
          inflightBytesMax: 4096,
          appendBytesMax: swarm.appendBytesMax,
          readsMax: 50,
          heldMessagesMax: 64,
          promoteLagEntries: swarm.promoteLagEntries,
        },
      });
      this.nodes.set(id, new SimNode(id, optionsOf, rules, TICK + drift, () => this.now));
    });
    for (const node of this.nodes.values())
      this.after(this.random.below(500), () => this.boot(node));
  }

  protected override onStep(node: SimNode, before: RaftState): void {
    this.checker.onStep(node, before, this.nodes);
    if (node.state.role === "leader" && before.role !== "leader")
      this.#snapshotNeed.onElected(node, this.nodes.values());
  }

  protected override onStepped(node: SimNode): void {
    this.#app?.stepped(node);
  }

  protected override onBoot(node: SimNode): void {
    this.#app?.booted(node);
  }

  protected override onTick(node: SimNode): void {
    this.#app?.ticked(node);
  }

  protected override onCrash(node: SimNode): void {
    this.#app?.crashed(node);
  }

  protected override onApplied(node: SimNode): void {
    this.#app?.applied(node);
  }

  protected override reportSent(node: SimNode, input: RaftInput): void {
    node.queue.push(input);
  }

  protected override readonly toMessage = toAppend;

  wipe(node: SimNode): void {
    this.crash(node);
    this.checker.wipedDisks.set(node.disk, node.durable);
    node.wipe();
  }

  protected override carryOut(node: SimNode, effect: RaftEffect): void {
    switch (effect.kind) {
      case "send_snapshot":
        this.#sendSnapshot(node, effect);
        return;
      case "install":
        this.later(node, this.random.between(20, 400), () => this.#install(node, effect));
        return;
      case "discard_snapshot":
        return;
      default:
        this.checker.onAnswer(node, effect);
        this.#app?.answered(node, effect);
    }
  }

  #sendSnapshot(node: SimNode, effect: Of<"send_snapshot">): void {
    const { to, term } = effect;
    this.#snapshotNeed.onSnapshot(node, this.node(to));
    const position = this.position(node);
    const config = node.live.configs(node.applied).at(-1);
    this.#app?.copied(node);
    const delay = this.random.between(50, 600);
    const fails = config === undefined || (!this.faultsEnded && this.random.chance(1, 5));
    const from = node.id;
    this.after(delay, () => {
      const target = this.nodes.get(to);
      if (target?.up !== true || fails || this.cuts.has(`${from}>${to}`)) return;
      this.#deliverSnapshot(target, from, { position, config, term });
      if (this.faultsEnded || !this.random.chance(1, 2)) return;
      this.after(this.random.below(3000), () => {
        if (target.up) this.#deliverSnapshot(target, from, { position, config, term });
      });
    });
    this.later(node, delay + 50, () => {
      const done = fails || this.cuts.has(`${to}>${from}`) ? null : position;
      this.input(node, { kind: "snapshot_sent", to, term, position: done });
    });
  }

  #deliverSnapshot(
    target: SimNode,
    from: NodeId,
    snapshot: { position: Position; config: ConfigEntry; term: Term },
  ): void {
    this.external(target, { kind: "snapshot_received", from, ...snapshot });
  }

  #install(node: SimNode, { position, config, keepTail }: Of<"install">): void {
    if (position.index < node.applied) throw new Violation("a snapshot rolls the state back");
    this.replaceState(node, position, (image) => {
      if (keepTail) image.compact(position.index);
      else image.restore(position, config);
    });
    this.#app?.installed(node);
    const known = this.checker.committed[position.index - 1];
    if (known?.entry.term !== position.term)
      throw new Violation("a snapshot is from a different history");
    this.input(node, { kind: "installed", position });
  }

  compact(node: SimNode): void {
    if (!node.up || node.state.installing !== null) return;
    const { live, durable, appliedDurable } = node;
    this.compactUpTo(node, Math.min(appliedDurable, live.last.index, durable.last.index));
  }
}

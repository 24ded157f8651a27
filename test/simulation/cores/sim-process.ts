import type { LogIndex, NodeId, Position } from "../../../pkg/base/index.ts";
import type { CoreView, Effect, Input, Step } from "../../../pkg/replication/core/effects.ts";
import type { RecoveredLog } from "../../../pkg/replication/core/log.ts";
import type { EntriesSent, SendEntries } from "../../../pkg/replication/core/sending.ts";
import type { LogState } from "../../../pkg/replication/core/state.ts";
import type { SeededRandom } from "../../support/index.ts";
import { type LogImage, type Persist, tornOf } from "./log-image.ts";

export const TICK = 100;
/** A gap longer than this between ticks is reported to the core as a stall. */
export const DRIVER_STALL = 1.5 * TICK;

export const firstDiskOf = (id: NodeId) => `${id}-disk-0`;

/** The inputs common to all simulated cores. */
export type SharedInput<Message> =
  | Input
  | EntriesSent
  | { readonly kind: "tick" }
  | { readonly kind: "stalled"; readonly missedTicks: number }
  | { readonly kind: "compacted"; readonly base: Position }
  | { readonly kind: "message"; readonly from: NodeId; readonly body: Message };

/** The effects common to all simulated cores. */
export type SharedEffect<Message> =
  | Extract<Effect, { kind: "persist" | "apply" | "note" }>
  | SendEntries
  | { readonly kind: "send"; readonly to: NodeId; readonly body: Message };

/** The type parameters of one simulation. */
export interface SimKind {
  readonly state: LogState & { readonly lead: object | null };
  readonly message: unknown;
  readonly input: unknown;
  readonly effect: { readonly kind: string };
  readonly view: CoreView;
  readonly image: LogImage;
}

export type InputOf<K extends SimKind> = K["input"] | SharedInput<K["message"]>;

interface CoreOf<K extends SimKind> {
  readonly initial: K["state"];
  step(state: K["state"], input: InputOf<K>): Step<K["state"], K["effect"]>;
  view(state: K["state"]): K["view"];
  assertInvariants(state: K["state"]): void;
}

/** The state of one simulated process and its disk. `CoreWorld` drives it. */
export abstract class SimProcess<K extends SimKind> {
  readonly id: NodeId;
  /** Length of this node's tick in time units, which models clock drift. */
  readonly tickUnits: number;
  readonly clock: () => number;
  disk: string;
  abstract core: CoreOf<K>;
  abstract state: K["state"];
  live: K["image"];
  durable: K["image"];
  pending: Persist[] = [];
  syncing = false;
  /** The last `persist` requested, and the last one reported as durable. */
  issuedSeq = 0;
  reportedSeq = 0;
  /** The state machine's applied index, and its durable one. */
  applied = 0;
  appliedDurable = 0;
  up = false;
  incarnation = 0;
  wipes = 0;
  pausedUntil = 0;
  lastTickAt = 0;
  slowUntil = 0;
  logFull = false;
  storageFull = false;
  readonly queue: InputOf<K>[] = [];
  running = false;

  constructor(id: NodeId, tickUnits: number, clock: () => number) {
    this.id = id;
    this.tickUnits = tickUnits;
    this.clock = clock;
    this.disk = firstDiskOf(id);
    this.live = this.newImage();
    this.durable = this.newImage();
  }

  protected abstract newImage(): K["image"];
  protected abstract newCore(): CoreOf<K>;

  /** True if the process would handle a request now without detecting a stall. */
  isOnTime(): boolean {
    return this.pausedUntil <= this.clock() && this.clock() - this.lastTickAt <= DRIVER_STALL;
  }

  isServing(): boolean {
    return this.up && this.core.view(this.state).isLeader;
  }

  /**
   * Models a power loss: a random prefix of the unsynced persists survives, the last possibly torn.
   */
  crash(random: SeededRandom): void {
    this.up = false;
    this.incarnation += 1;
    const survive = random.below(this.pending.length + 1);
    for (let at = 0; at < survive; at += 1) this.durable.take(this.pending[at] as Persist);
    const torn = this.pending[survive];
    if (torn !== undefined && random.chance(1, 2)) {
      this.durable.take(tornOf(torn, random.below(3)), random.below(torn.entries.length + 1));
    }
    this.pending = [];
    this.syncing = false;
    this.queue.length = 0;
    this.applied = random.between(this.appliedDurable, this.applied);
    this.appliedDurable = this.applied;
  }

  /** Replaces the disk with an empty one. */
  wipe(): void {
    this.wipes += 1;
    this.disk = `${this.id}-disk-${this.wipes}`;
    this.durable = this.newImage();
    this.applied = 0;
    this.appliedDurable = 0;
  }

  /** Starts the process and reads its durable state. */
  protected recover(): RecoveredLog & { readonly kind: "recovered" } {
    this.up = true;
    this.issuedSeq = 0;
    this.reportedSeq = 0;
    this.core = this.newCore();
    this.state = this.core.initial;
    this.live = this.durable.copy();
    this.applied = Math.max(this.applied, this.live.base.index);
    const { hard, base, last } = this.live;
    const term = this.live.at(this.applied)?.term ?? base.term;
    const applied = { index: this.applied as LogIndex, term };
    return { kind: "recovered", hard, base, last, applied, terms: this.live.terms() };
  }

  /** @returns the core's first input */
  abstract boot(): K["input"];
}

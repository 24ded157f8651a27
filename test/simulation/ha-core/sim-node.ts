import type { NodeId, Position } from "../../../pkg/base/index.ts";
import {
  createHaCore,
  type HaCore,
  type HaEffect,
  type HaInput,
  type HaOptions,
  type HaState,
  type Rules,
} from "../../../pkg/replication/ha-standby/core/index.ts";
import type { HaMessage } from "../../../pkg/replication/ha-standby/messages.ts";
import type { Entry } from "../../../pkg/replication/ports/index.ts";
import { LogImage } from "../cores/log-image.ts";
import { SimProcess } from "../cores/sim-process.ts";

/** A disk's log, together with the compacted entries that its state machine reflects. */
export class HaImage extends LogImage {
  /** The entries up to the log base, which only the state machine still reflects. */
  past: readonly Entry[] = [];

  /** Whether this exact entry is in the log or in its compacted prefix. */
  holds(entry: Entry): boolean {
    const { index, payload } = entry;
    return (this.past[index - 1] ?? this.at(index))?.payload === payload;
  }

  /** All entries up to `index`, including compacted ones. */
  upTo(index: number): readonly Entry[] {
    return [...this.past, ...this.entries.slice(0, Math.max(0, index - this.base.index))];
  }

  override compact(upTo: number): void {
    if (upTo > this.base.index) this.past = this.upTo(upTo);
    super.compact(upTo);
  }

  restore(position: Position, past: readonly Entry[]): void {
    this.reset(position);
    this.past = past;
    this.hard = { ...this.hard, commit: position.index };
  }
}

/** Folds an entry into the state machine digest that is compared between nodes. */
export function digestAfter(before: number, entry: Entry): number {
  let sum = Math.imul(before ^ entry.index, 0x9e3779b1) ^ Math.imul(entry.term, 0x85ebca6b);
  for (const byte of entry.payload) sum = Math.imul(sum ^ byte, 0x01000193);
  return sum | 0;
}

export interface HaKind {
  readonly state: HaState;
  readonly message: HaMessage;
  readonly input: HaInput;
  readonly effect: HaEffect;
  readonly view: ReturnType<HaCore["view"]>;
  readonly image: HaImage;
}

/** A simulated hot standby node and its disk. */
export class SimNode extends SimProcess<HaKind> {
  readonly optionsOf: (disk: string) => HaOptions;
  readonly rules: Rules;
  core: HaCore;
  state: HaState;
  /** Digest of the state machine by position. */
  digests = new Map<number, number>([[0, 0]]);
  /** The process has received a heartbeat since it started. */
  contact = false;
  /** Received snapshots that are ready to install, by position. */
  readonly snapshots = new Map<string, { digest: number; past: readonly Entry[] }>();

  constructor(
    id: NodeId,
    optionsOf: (disk: string) => HaOptions,
    rules: Rules,
    tickUnits: number,
    clock: () => number,
  ) {
    super(id, tickUnits, clock);
    this.optionsOf = optionsOf;
    this.rules = rules;
    this.core = this.newCore();
    this.state = this.core.initial;
  }

  protected override newImage(): HaImage {
    return new HaImage();
  }

  protected override newCore(): HaCore {
    return createHaCore(this.optionsOf(this.disk), this.rules);
  }

  override wipe(): void {
    super.wipe();
    this.digests = new Map([[0, 0]]);
  }

  override boot(): HaInput {
    this.contact = false;
    return this.recover();
  }
}

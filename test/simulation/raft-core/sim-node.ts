import type { NodeId, Position } from "../../../pkg/base/index.ts";
import {
  type ConfigEntry,
  createRaftCore,
  decodeMembership,
  type RaftCore,
  type RaftEffect,
  type RaftInput,
  type RaftMessage,
  type RaftOptions,
  type RaftState,
  type Rules,
} from "../../../pkg/replication/raft/index.ts";
import { LogImage } from "../cores/log-image.ts";
import { SimProcess } from "../cores/sim-process.ts";

/** A log image with the membership at its base. */
export class RaftImage extends LogImage {
  baseConfig: ConfigEntry | null = null;

  /** True if the entry is in the log or was compacted. */
  covers(index: number, term: number): boolean {
    return index <= this.base.index || this.at(index)?.term === term;
  }

  override compact(upTo: number): void {
    this.baseConfig = this.configs(upTo).at(-1) ?? this.baseConfig;
    super.compact(upTo);
  }

  restore(position: Position, config: ConfigEntry): void {
    this.reset(position);
    this.baseConfig = config;
  }

  configs(upTo = Number.POSITIVE_INFINITY): ConfigEntry[] {
    const found = this.baseConfig === null ? [] : [this.baseConfig];
    for (const entry of this.entries) {
      if (entry.index > upTo) break;
      if (entry.kind !== "config") continue;
      const membership = decodeMembership(entry.payload);
      if (membership !== undefined) found.push({ index: entry.index, membership });
    }
    return found;
  }
}

export interface RaftKind {
  readonly state: RaftState;
  readonly message: RaftMessage;
  readonly input: RaftInput;
  readonly effect: RaftEffect;
  readonly view: ReturnType<RaftCore["view"]>;
  readonly image: RaftImage;
}

/** One simulated member with its disk. */
export class SimNode extends SimProcess<RaftKind> {
  readonly optionsOf: (disk: string, incarnation: number) => RaftOptions;
  readonly rules: Rules;
  core: RaftCore;
  state: RaftState;

  constructor(
    id: NodeId,
    optionsOf: (disk: string, incarnation: number) => RaftOptions,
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

  protected override newImage(): RaftImage {
    return new RaftImage();
  }

  protected override newCore(): RaftCore {
    return createRaftCore(this.optionsOf(this.disk, this.incarnation), this.rules);
  }

  override boot(): RaftInput {
    return { ...this.recover(), configs: this.live.configs() };
  }
}

import { BACKUP_LIMITS } from "../limits.ts";
import { WHOLE_TIMELINE } from "../ownership/core/state.ts";
import type { Handover } from "../ownership/handover.ts";
import type { ArchiverDeps } from "./archiver-deps.ts";
import type { NewTimeline } from "./new-timeline.ts";
import type { SourceStatus } from "./source.ts";

/** A timeline that a replaceable node has created, and does not own yet. */
export class TimelineReservation {
  readonly created: NewTimeline;
  readonly #deps: ArchiverDeps;
  readonly #handover: Handover;
  readonly #sinceMs: number;
  #idleSince: { readonly index: number; readonly ms: number } | undefined;
  #isPrepared = false;

  constructor(deps: ArchiverDeps, handover: Handover, created: NewTimeline) {
    this.created = created;
    this.#deps = deps;
    this.#handover = handover;
    this.#sinceMs = deps.clock.monotonicMs();
  }

  /** BK-18: whether the backup lacks the entries of the program's setup, or its snapshot. */
  isBehind({ appliedIndex }: SourceStatus): boolean {
    const { archived, snapshot } = this.created.writer;
    return appliedIndex > (this.#deps.runsUserCode ? snapshot : archived).index;
  }

  /** Checks the reservation, and activates it if the node needs that. */
  async advance(status: SourceStatus, onActivating: () => void): Promise<void> {
    const handover = this.#handover;
    const { writer, prepare } = this.created;
    if (handover.state.phase.name === "reserved") await handover.survey(this.#isNeeded(status));
    if (handover.state.phase.name !== "activating") return;
    onActivating();
    if (!this.#isPrepared) await prepare?.();
    this.#isPrepared = true;
    await writer.archive(false);
    await handover.survey();
  }

  /** The predecessor can resume until the activation, so a release that may still fail delays it. */
  #isNeeded(status: SourceStatus): boolean {
    const { appliedIndex: index, isDrained, hasHeldWrites, modifications = 0 } = status;
    const { claim } = this.#handover.state;
    const ms = this.#deps.clock.monotonicMs();
    if (this.#idleSince?.index !== index || !isDrained) this.#idleSince = { index, ms };
    if (hasHeldWrites || modifications > 0 || claim?.timeline === "") return true;
    if (!this.isBehind(status)) return ms >= this.#sinceMs + BACKUP_LIMITS.reservedMsMax;
    return claim?.index === WHOLE_TIMELINE || ms >= this.#idleSince.ms + BACKUP_LIMITS.setupIdleMs;
  }
}

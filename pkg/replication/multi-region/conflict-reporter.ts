import type { Clock } from "../../runtime/index.ts";
import type { ConflictEvent } from "../ports/conflict-events.ts";
import type { RegionInfo, RegionLog, RegionResults, Vector } from "../ports/index.ts";
import { includes } from "./core/index.ts";

export interface ConflictReporterDeps {
  readonly regions: Pick<RegionLog, "inspect">;
  readonly clock: Clock;
  emit(event: ConflictEvent): void;
}

/** MR-74: emits the conflict changes that the state machine has buffered, or reports their loss. */
export class ConflictReporter {
  readonly #deps: ConflictReporterDeps;
  /** The region's version vector at the previous poll. */
  #have: Vector | undefined;
  /** The changes up to this log index have been requested. */
  #index = 0;

  constructor(deps: ConflictReporterDeps) {
    this.#deps = deps;
  }

  /** Called with each poll of the region's metadata. */
  seen({ have, conflictBuffer }: RegionInfo): void {
    const before = this.#have;
    this.#have = have;
    if (conflictBuffer === undefined) return;
    const { since, lastIndex } = conflictBuffer;
    const { clock, emit } = this.#deps;
    if (before !== undefined && !includes(before, since))
      emit({ kind: "conflicts_missed", at: clock.wallMs() });
    if (lastIndex <= this.#index) return;
    void this.#report(this.#index, lastIndex);
    this.#index = lastIndex;
  }

  async #report(after: number, upTo: number): Promise<void> {
    const { regions, clock, emit } = this.#deps;
    let result: RegionResults["conflict changes"];
    try {
      result = (await regions.inspect?.({
        kind: "conflict changes",
        after,
        upTo,
      })) as typeof result;
    } catch {
      result = { changes: [], isComplete: false };
    }
    const at = clock.wallMs();
    if (!result.isComplete) emit({ kind: "conflicts_missed", at });
    for (const change of result.changes) emit({ ...change, at });
  }
}

import type { FormatInfo, StateMachine } from "../ports/index.ts";

/** Caches the state machine's format level for synchronous access. */
export class FormatLevelCache {
  readonly #machine: Pick<StateMachine, "format">;
  #format: FormatInfo | undefined;
  #listener: ((level: number) => void) | undefined;

  private constructor(machine: Pick<StateMachine, "format">) {
    this.#machine = machine;
  }

  static async of(machine: Pick<StateMachine, "format">): Promise<FormatLevelCache> {
    const level = new FormatLevelCache(machine);
    await level.refresh();
    return level;
  }

  /**
   * The format level in effect and the highest that this release supports; undefined if the state
   * machine has no format levels.
   */
  get current(): FormatInfo | undefined {
    return this.#format;
  }

  /**
   * Re-reads the format level from the state machine. Call after applying a log entry that raises
   * the level, and after installing a snapshot.
   */
  async refresh(): Promise<void> {
    this.#format = await this.#machine.format?.();
    if (this.#format !== undefined) this.#listener?.(this.#format.level);
  }

  /** Reports the level now, and after each refresh. Replaces the previous listener. */
  watch(listener: (level: number) => void): void {
    this.#listener = listener;
    if (this.#format !== undefined) listener(this.#format.level);
  }
}

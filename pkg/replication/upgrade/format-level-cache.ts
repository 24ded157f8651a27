import type { FormatInfo, StateMachine } from "../ports/index.js";

type OnRead = (format: FormatInfo) => Promise<void>;

/** Caches the state machine's format level for synchronous access. */
export class FormatLevelCache {
  readonly #machine: Pick<StateMachine, "format">;
  readonly #onRead: OnRead | undefined;
  #format: FormatInfo | undefined;

  private constructor(machine: Pick<StateMachine, "format">, onRead: OnRead | undefined) {
    this.#onRead = onRead;
    this.#machine = machine;
  }

  /** @param onRead - receives every format that has an application's version */
  static async of(
    machine: Pick<StateMachine, "format">,
    onRead?: OnRead,
  ): Promise<FormatLevelCache> {
    const level = new FormatLevelCache(machine, onRead);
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
    if (this.#format?.version !== undefined) await this.#onRead?.(this.#format);
  }
}

import type { FormatFacts, StateMachine } from "../ports/index.js";

/** Caches the state machine's format level for synchronous access. */
export class LevelInForce {
  readonly #machine: Pick<StateMachine, "format">;
  #facts: FormatFacts | undefined;

  private constructor(machine: Pick<StateMachine, "format">) {
    this.#machine = machine;
  }

  static async of(machine: Pick<StateMachine, "format">): Promise<LevelInForce> {
    const level = new LevelInForce(machine);
    await level.look();
    return level;
  }

  /** Undefined if the state machine has no format levels. */
  get facts(): FormatFacts | undefined {
    return this.#facts;
  }

  /** Call after a `level` entry is applied or a snapshot is installed. */
  async look(): Promise<void> {
    this.#facts = await this.#machine.format?.();
  }
}

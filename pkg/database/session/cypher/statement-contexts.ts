import type { Clock, Random } from "../../../runtime/index.ts";
import { IdBlocks } from "./id-blocks.ts";
import type { StatementContext, StatementText } from "./protocol.ts";
import { newSeed } from "./seeded.ts";

/** Fixes the time, random numbers and generated ids of each statement, which its retries reuse. */
export class StatementContexts {
  readonly #clock: Clock;
  readonly #ids: IdBlocks;
  /** A secret prefix of every seed. A counter makes each seed distinct. */
  readonly #key: string;
  #statements = 0;

  constructor({ clock, random }: { readonly clock: Clock; readonly random: Random }) {
    this.#clock = clock;
    this.#ids = new IdBlocks(random);
    this.#key = newSeed(random);
  }

  statementOf({ text, parameters, format }: StatementText): StatementText & StatementContext {
    this.#statements += 1;
    return {
      text,
      parameters,
      format,
      nowMs: this.#clock.wallMs(),
      seed: this.#key + this.#statements,
      firstId: this.#ids.nextRange(),
      writeMode: undefined,
      activities: undefined,
      server: undefined,
    };
  }
}

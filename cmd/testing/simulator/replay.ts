import { ApplicationState } from "../../../pkg/state-machine/application-state.js";
import { runAtOnce } from "../../../pkg/state-machine/capture/steps.js";
import type { Outcome } from "../../../pkg/state-machine/request-cache.js";
import { describeStep, type Step } from "./recording.js";
import type { Failure, RunContext } from "./run-context.js";
import { createSandbox } from "./simulated-globals.js";

/**
 * Clock offset of the second state machine instance in a replay, which exposes commands that read
 * the clock. It exceeds a year and is not a multiple of any time unit, so that every date field
 * differs between the two instances.
 */
const CLOCK_OFFSET_MS = 34_567_890_123;

/** The expected results and final state hash of a command sequence. */
export interface Reference {
  readonly outcomes: readonly Outcome[];
  readonly hash: number;
}

/**
 * Replays a command sequence without replication on three instances of the state machine. The first
 * is the reference. The second has another clock and other randomness, so a difference shows
 * nondeterminism. The third is restored from its snapshot after every command, so a difference
 * shows an incomplete snapshot.
 * @returns the reference's results, or the first failure
 */
export function replay(context: RunContext, history: readonly Step[]): Reference | Failure {
  const outcomes: Outcome[] = [];
  let at = "initial()";
  let kind: Failure["kind"] = "exception";
  try {
    const reference = new Instance(context, 0);
    const skewed = new Instance(context, CLOCK_OFFSET_MS);
    const restored = new Instance(context, 0);
    for (const step of history) {
      at = describeStep(step);
      kind = "exception";
      const expected = reference.apply(step);
      const difference = compare(expected, skewed.apply(step));
      if (difference !== undefined) {
        const description = `apply is not deterministic: ${difference} after ${at}`;
        return { kind: "nondeterminism", description };
      }
      kind = "snapshot";
      const loss = compare(expected, restored.apply(step));
      if (loss !== undefined) {
        const description = `the snapshot is incomplete: on a restored replica, ${loss} after ${at}`;
        return { kind, description };
      }
      restored.restart();
      outcomes.push(expected.outcome);
    }
    return { outcomes, hash: reference.hash() };
  } catch (error) {
    const { message, cause } = error as Error;
    return { kind, description: `${message} (after ${at})`, cause };
  }
}

interface Applied {
  readonly outcome: Outcome;
  readonly hash: number;
}

function compare(one: Applied, other: Applied): string | undefined {
  if (one.hash !== other.hash) return "the state differs";
  const [ours, theirs] = [one.outcome, other.outcome];
  if (ours.kind === theirs.kind && ours.text === theirs.text) return undefined;
  return `the result differs (${ours.text.slice(0, 100)} and ${theirs.text.slice(0, 100)})`;
}

class Instance {
  readonly #context: RunContext;
  readonly #sandbox: ReturnType<typeof createSandbox>;
  #state: ApplicationState<object>;

  constructor(context: RunContext, offsetMs: number) {
    const { time, random, options } = context;
    const clock = {
      wallMs: () => time.wallMs() + offsetMs,
      monotonicMs: () => time.monotonicMs() + offsetMs,
    };
    this.#context = context;
    this.#sandbox = createSandbox(clock, random.fork(`replay-${offsetMs}`));
    this.#state = this.#sandbox(() => ApplicationState.initial(options.machine));
  }

  apply(step: Step): Applied {
    const info = { ...step, version: 1, reportProgress: () => {} };
    const outcome = this.#sandbox(() => this.#state.apply(JSON.parse(step.command), info));
    return { outcome, hash: this.hash() };
  }

  hash(): number {
    return this.#sandbox(() => this.#state.hash());
  }

  restart(): void {
    const { machine } = this.#context.options;
    this.#state = this.#sandbox(() =>
      ApplicationState.deserialize(machine, runAtOnce(this.#state.serialize(true))),
    );
  }
}

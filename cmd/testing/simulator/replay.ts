import { withChecks } from "../../../pkg/state-machine/definition.ts";
import type { Outcome } from "../../../pkg/state-machine/request-cache.ts";
import { CommandException } from "../../../pkg/state-machine/user-error.ts";
import { compareReleases } from "./compare-releases.ts";
import { compareOutcomes, Instance, versionOf } from "./instance.ts";
import { describeStep } from "./recording.ts";
import type { Failure, RunContext } from "./run-context.ts";
import type { Step } from "./step.ts";

/**
 * Clock offset of the second state machine instance in a replay, which exposes commands that read
 * the clock. It exceeds a year and is not a multiple of any time unit, so that every date field
 * differs between the two instances.
 */
const CLOCK_OFFSET_MS = 34_567_890_123;
const DECLARE_ADVICE =
  "; if the error is expected, declare its class in errors, and throw it before any change";

/** The expected results and final state hash of a command sequence. */
export interface Reference {
  readonly outcomes: readonly Outcome[];
  readonly hash: number;
}

/** @returns the expected results of a command sequence, or the first failure */
export function replay(context: RunContext, history: readonly Step[]): Reference | Failure {
  const replayed = replayRelease(context, history);
  // Nondeterminism or an incomplete snapshot would also make the two releases differ.
  if ("kind" in replayed && replayed.kind !== "exception") return replayed;
  return compareReleases(context, history) ?? replayed;
}

/**
 * Replays a command sequence without replication on three instances of the state machine. The first
 * is the reference, in checking mode. The second has another clock and other randomness, so a
 * difference shows nondeterminism. The third is restored from its snapshot after every command, so
 * a difference shows an incomplete snapshot.
 * @returns the reference's results, or the first failure
 */
function replayRelease(context: RunContext, history: readonly Step[]): Reference | Failure {
  const { machine } = context.options;
  const outcomes: Outcome[] = [];
  let at = "initial()";
  let kind: Failure["kind"] = "exception";
  try {
    const reference = Instance.initial(context, withChecks(machine));
    const skewed = Instance.initial(context, machine, CLOCK_OFFSET_MS);
    let restored = Instance.initial(context, machine);
    for (const step of history) {
      at = describeStep(step);
      kind = "exception";
      const expected = apply(reference, step);
      const difference = compare(expected, apply(skewed, step));
      if (difference !== undefined) {
        const description = `apply is not deterministic: ${difference} after ${at}`;
        return { kind: "nondeterminism", description };
      }
      kind = "snapshot";
      const loss = compare(expected, apply(restored, step));
      if (loss !== undefined) {
        const description = `the snapshot is incomplete: on a restored replica, ${loss} after ${at}`;
        return { kind, description };
      }
      restored = restored.restoredBy(machine);
      outcomes.push(expected.outcome);
    }
    kind = "exception";
    if (reference.reducerMistake) return { kind, description: reference.reducerMistake };
    return { outcomes, hash: reference.migrateTo(versionOf(machine)).hash() };
  } catch (error) {
    const { message, cause } = error as Error;
    const advice = error instanceof CommandException ? DECLARE_ADVICE : "";
    return { kind, description: `${message} (after ${at})${advice}`, cause };
  }
}

interface Applied {
  readonly outcome: Outcome;
  readonly hash: number;
}

function apply(instance: Instance, step: Step): Applied {
  return { outcome: instance.apply(step), hash: instance.hash() };
}

function compare(one: Applied, other: Applied): string | undefined {
  return one.hash === other.hash
    ? compareOutcomes(one.outcome, other.outcome)
    : "the state differs";
}

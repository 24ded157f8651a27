import { OutcomeKind } from "../../../pkg/state-machine/request-cache.ts";
import { compareOutcomes, type Definition, Instance, versionOf } from "./instance.ts";
import { describeStep } from "./recording.ts";
import type { Failure, RunContext } from "./run-context.ts";
import type { Step } from "./step.ts";

/**
 * Checks that the new release applies the commands of the previous version as the previous release
 * does, whether it replays the whole log or starts from the previous release's snapshot, and that
 * the previous release can restore its snapshots. States are compared after the migration.
 */
export function compareReleases(
  context: RunContext,
  history: readonly Step[],
): Failure | undefined {
  const { previous, machine } = context.options;
  if (previous === undefined) return undefined;
  const version = versionOf(previous);
  const hashOf = (one: Instance) => one.restoredBy(machine).migrateTo(versionOf(machine)).hash();
  const failure = (description: string, cause?: unknown): Failure => ({
    kind: "upgrade",
    description,
    cause,
  });
  const first = Math.min(version, history[0]?.version ?? version);
  let at = "initial()";
  try {
    const old = Instance.initial(context, previous).migrateTo(first);
    const replayed = Instance.initial(context, machine).migrateTo(first);
    if (hashOf(old) !== hashOf(replayed)) {
      return failure(
        "a migration is missing: a new state differs from the previous release's new state after the upgrade; make the change in migrate(), under a new version",
      );
    }
    for (const step of history.filter((one) => one.version <= version)) {
      at = describeStep(step);
      const restarted = old.restoredBy(machine);
      const expected = old.apply(step);
      const hash = hashOf(old);
      for (const instance of [restarted, replayed]) {
        const outcome = instance.apply(step);
        const bothReject = [expected, outcome].every(({ kind }) => kind === OutcomeKind.rejected);
        const ofResult = bothReject ? undefined : compareOutcomes(expected, outcome);
        const difference =
          ofResult ?? (hashOf(instance) === hash ? undefined : "the state differs");
        if (difference !== undefined)
          return failure(`${changedRule(previous, machine)}: ${difference} after ${at}`);
      }
      if (hashOf(replayed.restoredBy(previous)) !== hash) {
        return failure(`the previous release misreads the new release's snapshot after ${at}`);
      }
    }
    return undefined;
  } catch (error) {
    const { message, cause } = error as Error;
    return failure(`${message} (at version ${version}, after ${at})`, cause);
  }
}

function changedRule(previous: Definition, machine: Definition): string {
  return versionOf(previous) === versionOf(machine)
    ? "a rule changed without a new version"
    : `a rule of version ${versionOf(previous)} changed without a check of context.version, or a migration is missing`;
}

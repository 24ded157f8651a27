/** Reduces each group of repeated tests to one test, by the table in `repetitions.ts`. */

import { type RunnerTask, type RunnerTestSuite, TestRunner } from "vitest";
import { repeated, repetition } from "../support/lane-sampling.ts";

export interface Variants {
  /**
   * The part of a full title that names a variant. Tests whose titles differ only in this part test
   * the same behaviour.
   */
  readonly pattern: RegExp;
  /** Whether the behaviours take the variants in turn. Otherwise each takes its first one. */
  readonly rotates: boolean;
}

/** @returns the positions of the titles that repeat the behaviour of a title that is kept */
export function repetitionsAmong(
  titles: readonly string[],
  { pattern, rotates }: Variants,
): number[] {
  const behaviours = new Map<string, number[]>();
  for (const [at, title] of titles.entries()) {
    const behaviour = title.replace(new RegExp(pattern, "g"), "\0");
    if (behaviour !== title) behaviours.set(behaviour, [...(behaviours.get(behaviour) ?? []), at]);
  }
  return [...behaviours.values()].flatMap((group, turn) =>
    group.toSpliced(rotates ? turn % group.length : 0, 1),
  );
}

const runnableIn = (task: RunnerTask): RunnerTask[] => {
  if (task.mode === "skip") return [];
  return task.type === "test" ? [task] : task.tasks.flatMap(runnableIn);
};

const titleOf = ({ suite, name }: RunnerTask): string =>
  suite === undefined ? name : `${titleOf(suite)} ${name}`;

/** Vitest has already planned the run, and would not report the tests of a suite skipped now. */
function skipTest(test: RunnerTask): void {
  test.mode = "skip";
  test.result = { state: "skip" };
  Object.assign(test.meta, repetition().meta);
  for (let suite = test.suite; suite && runnableIn(suite).length === 0; suite = suite.suite)
    Object.assign(TestRunner.getSuiteHooks(suite), { beforeAll: [], afterAll: [] });
}

/** A suite that is left without a test loses its hooks, so that it starts no servers. */
export function skipRepetitions(file: RunnerTestSuite, all: readonly Variants[]): void {
  for (const variants of repeated(all, [])) {
    const tests = runnableIn(file);
    for (const at of repetitionsAmong(tests.map(titleOf), variants)) {
      skipTest(tests[at] as RunnerTask);
    }
  }
}

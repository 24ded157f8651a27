/** Runs scenarios on a subject and reports where it differs from the reference. */

import { findDifference, showActual, showExpected } from "./compare.ts";
import type { Feature } from "./generator/source.ts";
import { printGraph, printProperties } from "./print.ts";
import { generateScenario, type Scenario, type Statement } from "./scenario.ts";
import type { Result, Run, Subject, Transaction } from "./subject.ts";

export const QUERIES_PER_SEED = 100;

export interface CheckOptions {
  readonly open: (seed: number) => Promise<Subject>;
  /** The first seed. Each seed gives one graph and 100 queries. */
  readonly seed: number;
  readonly queries: number;
  readonly features: readonly Feature[];
  /** The run stops after this many failures. */
  readonly failuresMax: number;
}

const section = (title: string, lines: readonly string[]) =>
  [`${title}:`, ...lines.map((line) => `  ${line.replaceAll("\n", "\n  ")}`)].join("\n");

/** A result, or the message of an error. */
export type Outcome = Result | string;

const outcomeOf = (run: Run, { text, parameters }: Statement): Promise<Outcome> =>
  run(text, parameters).catch((error: unknown) => String(error));

/** Returns the difference and the actual rows, if the subject is wrong. */
export function judge(actual: Outcome, { expected, mayFail }: Statement) {
  if (typeof actual === "string") {
    const isAllowed = mayFail && actual.includes("division by zero");
    return isAllowed ? undefined : { difference: actual, rows: [], isError: true };
  }
  const difference = findDifference(expected, actual);
  return difference && { difference, rows: showActual(actual, expected), isError: false };
}

/** Runs a scenario, and yields each statement with its outcome. */
export async function* play(
  scenario: Scenario,
  subject: Subject,
): AsyncGenerator<[Statement, Outcome]> {
  let transaction: Transaction | undefined;
  for (const text of scenario.setup) await subject.run(text, {});
  for (const step of scenario.steps) {
    if ("text" in step)
      yield [step, await outcomeOf((step.inTransaction ? transaction! : subject).run, step)];
    else if (step.kind === "begin") transaction = await subject.begin();
    else await transaction![step.kind]();
  }
}

function describeStatement(scenario: Scenario, statement: Statement): string[] {
  const history = scenario.steps
    .slice(0, scenario.steps.indexOf(statement))
    .filter(({ kind }) => kind !== "read" && kind !== "audit")
    .map((step) => ("text" in step ? step.text.replaceAll("\n", " ") : step.kind));
  const { skip, limit } = statement.expected;
  return [
    section("Setup", scenario.setup),
    section("Writes since the setup", history),
    section("Graph before the query", [printGraph(statement.graph)]),
    section(`Query, in ${statement.inTransaction ? "the transaction" : "autocommit"}`, [
      statement.text,
    ]),
    section("Parameters", [printProperties(statement.parameters)]),
    section(
      `Expected, by group of ties, before SKIP ${skip} LIMIT ${limit}`,
      showExpected(statement.expected),
    ),
  ];
}

async function checkSeed(seed: number, queries: number, options: CheckOptions, failures: string[]) {
  const scenario = generateScenario(seed, queries, options.features);
  const subject = await options.open(seed);
  const replay = `CYPHER_SEED=${seed} CYPHER_QUERIES=${queries} CYPHER_FEATURES=${options.features}`;
  try {
    for await (const [step, outcome] of play(scenario, subject)) {
      const failure = judge(outcome, step);
      if (!failure) continue;
      const details = [...describeStatement(scenario, step), section("Actual", failure.rows)];
      failures.push([`${replay}: ${failure.difference}`, ...details].join("\n"));
      // After a wrong write or a rollback, the subject and the model no longer hold the same graph.
      const hasDiverged = step.kind !== "read" || (failure.isError && step.inTransaction);
      if (hasDiverged || failures.length >= options.failuresMax) return;
    }
  } finally {
    await subject.close();
  }
}

/** Returns a report for each failure. */
export async function check(options: CheckOptions): Promise<string[]> {
  const failures: string[] = [];
  for (let done = 0; done < options.queries; done += QUERIES_PER_SEED) {
    if (failures.length >= options.failuresMax) break;
    const queries = Math.min(QUERIES_PER_SEED, options.queries - done);
    await checkSeed(options.seed + done / QUERIES_PER_SEED, queries, options, failures);
  }
  return failures;
}

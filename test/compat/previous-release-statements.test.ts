/** Runs generated statements on this build and on the previous release, and compares the outcomes. */

import { describe, expect, it, onTestFinished } from "vitest";
import type { PlanStep } from "../../pkg/database/cypher/index.ts";
import type { Graph } from "../../pkg/database/embedded/graph.ts";
import { seededRandom } from "../../pkg/simulation/index.ts";
import { openGraph } from "../harness/library.ts";
import { requires } from "../harness/prerequisites.ts";
import { importReleased } from "../harness/released.ts";
import { PREVIOUS_RELEASE, type Release } from "../harness/released-files.ts";
import { SAMPLE_STATEMENTS } from "../support/cypher/work.ts";
import { judge, type Outcome, play, QUERIES_PER_SEED } from "../support/cypher-reference/check.ts";
import { Workload } from "../support/cypher-reference/cliffs/workload.ts";
import { embeddedSubject } from "../support/cypher-reference/embedded-subject.ts";
import { SUBQUERIES } from "../support/cypher-reference/generator/match.ts";
import { queryOf } from "../support/cypher-reference/generator/queries.ts";
import { FEATURES, Source } from "../support/cypher-reference/generator/source.ts";
import { printQuery } from "../support/cypher-reference/print.ts";
import {
  generateScenario,
  type Scenario,
  type Statement,
} from "../support/cypher-reference/scenario.ts";
import { scaled } from "../support/lane-sampling.ts";

const FIRST_SEED = Number(process.env.CYPHER_SEED ?? 1);
const SEEDS = Number(process.env.CYPHER_QUERIES ?? scaled(200, 20_000)) / QUERIES_PER_SEED;
const WORKLOAD = {
  statements: scaled(30, 300),
  size: scaled(500, 5_000),
  comparesCpu: scaled(false, true),
};
const RATIO_MAX = 3;
/** Lower costs are not compared. */
const TRIVIAL = { dbHits: 300, cpuMs: 5 };
const TIMEOUT_MS = 3_600_000;

/** The outcomes of a release that were changed on purpose. Each has a line in the upgrade notes. */
const CORRECTIONS: Partial<
  Record<Release, Record<string, (text: string, old: Outcome) => boolean>>
> = {};

async function openBoth(): Promise<[current: Graph, previous: Graph]> {
  const released = await importReleased<{ openGraph: typeof openGraph }>("index");
  const options = { settings: { "cluster.threads": "single" } } as const;
  const graphs = await Promise.all([openGraph(options), released.openGraph(options)]);
  for (const graph of graphs) onTestFinished(() => graph.close());
  return graphs;
}

async function outcomesOf(scenario: Scenario, graph: Graph): Promise<Map<Statement, Outcome>> {
  const subject = embeddedSubject(graph);
  const outcomes = new Map<Statement, Outcome>();
  for await (const [statement, outcome] of play(scenario, subject))
    outcomes.set(statement, outcome);
  await subject.close();
  return outcomes;
}

const hitsOf = ({ dbHits = 0, children }: PlanStep): number =>
  children.reduce((sum, child) => sum + hitsOf(child), dbHits);

async function profile(graph: Graph, text: string): Promise<{ rows: string[]; dbHits: number }> {
  const { records, summary } = await graph.query(`PROFILE ${text}`);
  return { rows: records.map((one) => JSON.stringify(one)).sort(), dbHits: hitsOf(summary.plan!) };
}

/** Two results are equivalent if the reference allows both. */
function compare(
  statement: Statement,
  now: Outcome,
  old: Outcome,
): { kind: string; isBug?: boolean } {
  const wrong = judge(now, statement);
  if (wrong) return { kind: `differs from the reference: ${wrong.difference}`, isBug: true };
  if (typeof now === "string") {
    const isSame = String(old).includes("division by zero");
    return isSame ? { kind: "same error" } : { kind: "new error", isBug: true };
  }
  if (typeof old !== "string" && !judge(old, statement)) return { kind: "same result" };
  const [name] =
    Object.entries(CORRECTIONS[PREVIOUS_RELEASE] ?? {}).find(([, applies]) =>
      applies(statement.text, old),
    ) ?? [];
  return { kind: `corrected: ${name ?? "without an upgrade note"}`, isBug: name === undefined };
}

/** Each build's least CPU time counts, and a slow one gets further runs to warm up. */
async function takesMoreCpu(text: string, graphs: readonly Graph[]): Promise<boolean> {
  const least = [Infinity, Infinity];
  for (let round = 0; round < 10; round += 1) {
    for (const [at, graph] of graphs.entries()) {
      const start = process.cpuUsage();
      await graph.query(text);
      const { user, system } = process.cpuUsage(start);
      least[at] = Math.min(least[at]!, (user + system) / 1_000);
    }
    if (round > 0 && least[0]! <= Math.max(TRIVIAL.cpuMs, RATIO_MAX * least[1]!)) return false;
  }
  return true;
}

describe(`compared with ${PREVIOUS_RELEASE}`, requires("history"), () => {
  it("generated statements have the same results and errors", { timeout: TIMEOUT_MS }, async () => {
    const [current, previous] = await openBoth();
    const counts: Record<string, number> = {};
    const bugs: string[] = [];
    for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed += 1) {
      const scenario = generateScenario(seed, QUERIES_PER_SEED, FEATURES);
      const old = await outcomesOf(scenario, previous);
      for (const [statement, now] of await outcomesOf(scenario, current)) {
        const { kind, isBug } = compare(statement, now, old.get(statement)!);
        if (isBug) bugs.push(`CYPHER_SEED=${seed}: ${kind}\n${statement.text}`);
        else if (statement.kind !== "audit") counts[kind] = (counts[kind] ?? 0) + 1;
      }
    }
    process.stdout.write(
      `Statements compared with ${PREVIOUS_RELEASE}: ${JSON.stringify(counts)}\n`,
    );
    if (bugs.length > 0) expect.fail(bugs.join("\n\n"));
    expect(counts["same error"]).toBeGreaterThan(0);
  });

  it("no statement on a larger graph costs 3 times as much", { timeout: TIMEOUT_MS }, async () => {
    const { statements, size, comparesCpu } = WORKLOAD;
    const graphs = await openBoth();
    for (const graph of graphs)
      for (const text of SAMPLE_STATEMENTS) await graph.query(text, { size });
    const costlier: string[] = [];
    for (let seed = FIRST_SEED, done = 0; done < statements; seed += 1) {
      const source = new Source(seededRandom(seed), [], SUBQUERIES);
      const text = printQuery(queryOf(new Workload(source, size).query()));
      // Two steps through the hub have a quadratic number of matches.
      if (/HAS.*HAS/s.test(text)) continue;
      done += 1;
      const now = await profile(graphs[0], text);
      const old = await profile(graphs[1], text);
      expect(now.rows, text).toEqual(old.rows);
      if (now.dbHits > Math.max(TRIVIAL.dbHits, RATIO_MAX * old.dbHits))
        costlier.push(`${now.dbHits} reads instead of ${old.dbHits}: ${text}`);
      if (comparesCpu && (await takesMoreCpu(text, graphs))) costlier.push(`CPU time: ${text}`);
    }
    expect(costlier).toEqual([]);
  });
});

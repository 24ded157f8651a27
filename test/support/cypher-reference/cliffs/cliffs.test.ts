import { expect, it } from "vitest";
import { CypherEngine, type RuleName } from "../../../../pkg/database/cypher/index.ts";
import { seededRandom } from "../../../../pkg/simulation/index.ts";
import { Session } from "../../cypher/session.ts";
import { canonical } from "../../cypher/tck-values.ts";
import { type Measured, sampleGraph } from "../../cypher/work.ts";
import { repeated, scaled } from "../../lane-sampling.ts";
import { SUBQUERIES } from "../generator/match.ts";
import { queryOf } from "../generator/queries.ts";
import { Source } from "../generator/source.ts";
import { printQuery } from "../print.ts";
import { REWRITES, rewrite } from "./rewrites.ts";
import { Workload } from "./workload.ts";

const FIRST_SEED = Number(process.env.CYPHER_SEED ?? 1);
const PAIRS = Number(process.env.CYPHER_PAIRS ?? scaled(repeated(200, 500), 10_000));
const SIZE = 500;
const RATIO_MAX = 10;
/** Less work than this is trivial. A scan of all `P` with one predicate takes more. */
const TRIVIAL_WORK = 2 * SIZE;
/** A pair is discarded if both of its statements take more work, as two steps through the hub do. */
const WORK_MAX = 100 * SIZE;
const ADDED_INDEXES = "added indexes";

const indexed = sampleGraph(SIZE).graph;
const unindexed = sampleGraph(SIZE, { hasSchema: false }).graph;

interface Pair {
  readonly name: string;
  readonly texts: readonly [string, string];
}

function generatePair(seed: number): Pair {
  const source = new Source(seededRandom(seed), [], SUBQUERIES);
  const name = source.pick([...Object.keys(REWRITES), ADDED_INDEXES, ADDED_INDEXES]);
  for (;;) {
    const query = new Workload(source, SIZE).query();
    const text = printQuery(queryOf(query));
    if (name === ADDED_INDEXES) return { name, texts: [text, text] };
    const clauses = rewrite(query.clauses, name, source);
    const other = clauses ? printQuery(queryOf({ ...query, clauses })) : text;
    if (other !== text) return { name, texts: [text, other] };
  }
}

/** Undefined if the statement takes more work than the limit. */
function run(session: Session, text: string, limit: number): Measured | undefined {
  const execution = session.engine.prepare(text).start(session.context(new Map()));
  const rows: string[] = [];
  for (let step = execution.advance(); step !== "end"; step = execution.advance()) {
    if (step === "row") rows.push(execution.row.map((value) => canonical(value)).join(" | "));
    if (execution.work <= limit) continue;
    execution.close();
    return undefined;
  }
  return { rows: rows.sort(), work: execution.work };
}

/** Compares pairs until there are enough, or enough cliffs. @returns a report for each cliff */
function findCliffs(
  pairs: number,
  cliffsMax: number,
  disabledRules: RuleName[] = [],
  firstSeed = FIRST_SEED,
): string[] {
  const sessionOn = (graph: typeof indexed) =>
    new Session(new CypherEngine({ disabledRules }), graph);
  const withIndexes = sessionOn(indexed);
  const withoutIndexes = sessionOn(unindexed);
  const cliffs: string[] = [];
  for (let seed = firstSeed, done = 0; done < pairs && cliffs.length < cliffsMax; seed += 1) {
    const { name, texts } = generatePair(seed);
    const isIndexPair = name === ADDED_INDEXES;
    const session = seed % 4 === 0 ? withoutIndexes : withIndexes;
    const sessions = isIndexPair ? [withoutIndexes, withIndexes] : [session, session];
    const measure = (at: number, limit: number) => run(sessions[at]!, texts[at]!, limit);
    const first = [measure(0, WORK_MAX), measure(1, WORK_MAX)];
    const least = Math.min(...first.map((one) => one?.work ?? Infinity));
    if (least === Infinity) continue;
    done += 1;
    const limit = Math.max(TRIVIAL_WORK, RATIO_MAX * least);
    const [one, other] = first.map((known, at) => known ?? measure(at, limit));
    if (one && other) expect(other.rows, texts.join("\n\n")).toEqual(one.rows);
    // An index may save any amount of work.
    if ((isIndexPair ? [other] : [one, other]).every((side) => side && side.work <= limit))
      continue;
    const sides = [one, other].map((side, at) => {
      const indexes = sessions[at] === withIndexes ? "with" : "without";
      return `work ${side?.work ?? `above ${limit}`} ${indexes} indexes:\n${texts[at]}`;
    });
    cliffs.push([`CYPHER_SEED=${seed} CYPHER_PAIRS=1: ${name}`, ...sides].join("\n"));
  }
  return cliffs;
}

it("no rewrite that keeps the result of a statement changes its work more than 10 times", () => {
  const cliffs = findCliffs(PAIRS, 20);
  if (cliffs.length > 0) expect.fail(cliffs.join("\n\n"));
});

it.each([
  1538, 2098, 3472, 3482, 5457, 5973, 6004, 21542, 22282, 23143, 25031, 25115, 27439, 29767,
])("the pair of seed %i, which depends on a detail of the join order, has no cliff", (seed) =>
  expect(findCliffs(1, 1, [], seed)).toEqual([]),
);

it.each<RuleName>(["join-order", "push-predicates", "merge-matches"])(
  "finds a cliff without %s",
  (rule) => expect(findCliffs(500, 1, [rule])).toHaveLength(1),
);

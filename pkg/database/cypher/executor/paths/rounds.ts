import type { Key } from "../../../../storage/keyed-graph.ts";
import type { Value } from "../../../../storage/values/index.ts";
import { Neighbors } from "../../graph/neighbors.ts";
import type { Expr, Relationship, Repetition, Variable } from "../../planner/plan.ts";
import type { Compiler } from "../compiler.ts";
import { drain } from "../cursor.ts";
import { adjacencyOf } from "../operators/expand.ts";
import type { ExecutionState } from "../state.ts";
import { compileHopTest } from "./hops.ts";

/** One repetition of a part of a pattern. */
export interface Round {
  readonly end: Key;
  /** In the order of the pattern. */
  readonly edges: readonly Key[];
  /** The items that it adds to the list variables of a quantified path pattern. */
  readonly values: readonly Value[] | undefined;
}

/** The repetitions that start at a node, with null for a pause. Calls may be interleaved. */
export type Rounds = (
  node: Key,
  isForward: boolean,
  run: ExecutionState,
) => Generator<Round | null, void>;

/** @param predicates - on the relationship, if the part is a single one */
export function compileRounds(
  part: Relationship | Repetition,
  predicates: readonly Expr[],
  c: Compiler,
): Rounds {
  if (part.kind === "repetition") return compileGroup(part, c);
  const [allows, test] = [compileHopTest(part, c), c.test(predicates)];
  return function* (node, isForward, run) {
    const neighbors = new Neighbors(run.writeSet, adjacencyOf(part, isForward));
    for (neighbors.start(node); neighbors.next();) {
      const { edge, end } = neighbors;
      if (run.isDue()) yield null;
      if (predicates.length > 0) run.row[part.edge.slot] = edge;
      if (test(run.row, run) && (allows?.(neighbors, isForward, run) ?? true))
        yield { end, edges: [edge], values: undefined };
    }
  };
}

/** All repetitions share the pattern's slots, so those of one node are found before any is yielded. */
function compileGroup(
  { first, last, edges, lists, forward, backward }: Repetition,
  c: Compiler,
): Rounds {
  const cursors = [c.local(c.pipeline(backward)), c.local(c.pipeline(forward))] as const;
  const values = lists.map(({ value }) => c.stored(value));
  return function* (node, isForward, run) {
    const { row } = run;
    const cursor = cursors[isForward ? 1 : 0](run);
    const [near, far] = isForward ? [first.slot, last.slot] : [last.slot, first.slot];
    const rounds: Round[] = [];
    row[near] = node;
    cursor.open();
    for (const _ of drain(cursor, () => {
      const own = edges.flatMap(({ slot }) => row[slot] as Key | readonly Key[]);
      rounds.push({
        end: row[far] as Key,
        edges: own,
        values: values.map((value) => value(row, run)),
      });
    })) {
      run.memory.check(rounds.length * ROUND_BYTES);
      yield null;
    }
    yield* rounds;
  };
}

const ROUND_BYTES = 200;

/** Sets the list variables of a quantified path pattern from its repetitions, in pattern order. */
export function bindLists(
  { lists }: Repetition,
  rounds: readonly Pick<Round, "values">[],
  { row, graph }: ExecutionState,
): void {
  for (const [at, { variable, value }] of lists.entries()) {
    const { holds } = value as Variable;
    row[variable.slot] = rounds.map(({ values }) => {
      const held = values?.[at] as Value;
      if (holds === "value") return held;
      return holds === "edges"
        ? (held as Key[]).map((key) => graph.handle("edge", key))
        : graph.handle(holds, held as Key);
    });
  }
}

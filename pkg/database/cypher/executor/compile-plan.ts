import type { Key } from "../../../storage/keyed-graph.ts";
import type { Value } from "../../../storage/values/index.ts";
import { truth } from "../failures.ts";
import type { PropertyColumn } from "../graph/graph-view.ts";
import type { Expr, Pipeline, Step, StepOf, Variable } from "../planner/plan.ts";
import { isEntity } from "../planner/seeks.ts";
import { contains, forEachBackwards, variablesIn } from "../planner/traversal.ts";
import { type BatchedStep, compileSegment } from "./batches/segment.ts";
import type { Compiler, CursorFactory, Evaluate, Live, Test } from "./compiler.ts";
import { csvLoadsByStep, positionSlots, withCsvPosition } from "./csv-position.ts";
import { argument, type Operator, ROW, type Signal } from "./cursor.ts";
import { compileExpression } from "./expressions/expressions.ts";
import { comparedProperties, isCompared, withPackedVectors } from "./expressions/vectors.ts";
import { compileAggregation } from "./operators/aggregation.ts";
import { compileApply } from "./operators/apply.ts";
import { compileCountStore } from "./operators/count-store.ts";
import { compileCreate } from "./operators/create.ts";
import { compileDelete } from "./operators/delete.ts";
import { compileDistinct } from "./operators/distinct.ts";
import { compileDynamicSeek } from "./operators/dynamic-seek.ts";
import { compileEndpoints } from "./operators/endpoints.ts";
import { compileExpand } from "./operators/expand.ts";
import { compileFilter } from "./operators/filter.ts";
import { compileForeach } from "./operators/foreach.ts";
import { compileHashJoin } from "./operators/hash-join.ts";
import { compileHubExpand } from "./operators/hub-expand.ts";
import { compileIdSeek } from "./operators/id-seek.ts";
import { compileIndexRange } from "./operators/index-range.ts";
import { compileIndexSeek } from "./operators/index-seek.ts";
import { compileLimit } from "./operators/limit.ts";
import { compileLoadCsv } from "./operators/load-csv.ts";
import { compileMerge } from "./operators/merge.ts";
import { compileNodeScan } from "./operators/node-scan.ts";
import { compileOptional } from "./operators/optional.ts";
import { compileProcedure } from "./operators/procedure.ts";
import { compileProjection } from "./operators/projection.ts";
import { compilePruningExpand } from "./operators/pruning-expand.ts";
import { compileRace } from "./operators/race.ts";
import { compileRelationshipScan } from "./operators/relationship-scan.ts";
import { compileRepeat } from "./operators/repeat.ts";
import { compileSelectPaths } from "./operators/select-paths.ts";
import { compileShortestPath } from "./operators/shortest-path.ts";
import { compileShow } from "./operators/show.ts";
import { compileSort } from "./operators/sort.ts";
import { compileTransactions } from "./operators/transactions.ts";
import { compileUnion } from "./operators/union.ts";
import { compileUnwind } from "./operators/unwind.ts";
import { compileUpdate } from "./operators/update.ts";
import { compileVarExpand } from "./operators/var-expand.ts";
import { compileWideSeek } from "./operators/wide-seek.ts";
import type { ExecutionState, PlanShape } from "./state.ts";

/** A plan that is ready to be executed any number of times. */
export interface CompiledPlan extends PlanShape {
  readonly plan: Pipeline;
  readonly cursor: CursorFactory;
  /** Give the values of a result row, which no longer depend on the execution. */
  readonly results: readonly Evaluate[];
}

type OperatorCompilers = {
  readonly [Op in Exclude<Step["op"], "match" | "type-scan" | "intersect" | "expand-count">]: (
    step: StepOf<Op>,
    c: Compiler,
    live: Live,
  ) => Operator;
};

const OPERATORS: OperatorCompilers = {
  aggregation: compileAggregation,
  apply: compileApply,
  "count-store": compileCountStore,
  create: compileCreate,
  delete: compileDelete,
  disjunction: ({ parts }, c) => compileUnion({ parts, results: [] }, c),
  distinct: compileDistinct,
  "dynamic-seek": compileDynamicSeek,
  endpoints: compileEndpoints,
  expand: (step, c) => (step.lookups ? compileHubExpand(step, c) : compileExpand(step)),
  filter: compileFilter,
  foreach: compileForeach,
  "hash-join": compileHashJoin,
  "id-seek": compileIdSeek,
  "index-range": (step, c) => compileWideSeek(step, compileIndexRange(step, c), c),
  "index-seek": (step, c) => compileWideSeek(step, compileIndexSeek(step, c), c),
  limit: compileLimit,
  "load-csv": compileLoadCsv,
  merge: compileMerge,
  "node-scan": compileNodeScan,
  optional: compileOptional,
  procedure: compileProcedure,
  projection: compileProjection,
  "pruning-expand": compilePruningExpand,
  race: compileRace,
  "relationship-scan": compileRelationshipScan,
  repeat: compileRepeat,
  "select-paths": compileSelectPaths,
  "shortest-path": compileShortestPath,
  show: compileShow,
  sort: compileSort,
  transactions: compileTransactions,
  union: compileUnion,
  unwind: compileUnwind,
  update: compileUpdate,
  "var-expand": compileVarExpand,
};

export function compilePlan(
  plan: Pipeline,
  width: number,
  library: Pick<Compiler, "functions" | "procedures">,
): CompiledPlan {
  const columns: PropertyColumn[] = [];
  let locals = 0;
  const compared = comparedProperties(plan);
  const c: Compiler = {
    functions: library.functions,
    procedures: library.procedures,
    expression: (expression) =>
      withPackedVectors(expression, compared, c, compileExpression(expression, c)),
    stored: (expression) => {
      if (expression.kind !== "variable") return c.expression(expression);
      const { slot } = expression;
      return (row) => row[slot] as Value;
    },
    test: (predicates) => compileTest(predicates, c),
    assign: (assignments) => {
      const sets = assignments.map(({ variable: { slot, holds }, value }) => ({
        slot,
        evaluate: holds === "value" ? c.expression(value) : c.stored(value),
      }));
      return (row, run) => {
        for (const { slot, evaluate } of sets) row[slot] = evaluate(row, run);
      };
    },
    pipeline: (pipeline, afterEach) => compilePipeline(pipeline, c, afterEach),
    column: (entity, name) => {
      const known = columns.findIndex((column) => column.entity === entity && column.name === name);
      return known >= 0 ? known : columns.push({ entity, name }) - 1;
    },
    isComparedVector: (expression) => isCompared(expression, compared),
    local: <T>(create: (run: ExecutionState) => T) => {
      const at = locals++;
      return (run: ExecutionState): T => {
        if (run.locals[at] === undefined) run.locals[at] = create(run);
        return run.locals[at] as T;
      };
    },
  };
  const results = plan.outputs.map((output) => compileResult(output, c));
  return {
    plan,
    cursor: c.pipeline(plan),
    results,
    width,
    columns,
    deletes: contains(plan, ({ op }) => op === "delete"),
  };
}

function compileResult(output: Variable, c: Compiler): Evaluate {
  const evaluate = c.expression(output);
  const settled: Evaluate = (row, run) => run.graph.settled(evaluate(row, run));
  if (!isEntity(output)) return settled;
  const { slot, holds } = output;
  return (row, run) =>
    row[slot] === null ? null : (run.graph.content(holds, row[slot] as Key) ?? settled(row, run));
}

function compileTest(predicates: readonly Expr[], c: Compiler): Test {
  const tests = predicates.map((predicate): Test => {
    const evaluate = c.expression(predicate);
    const at = "at" in predicate ? predicate.at : undefined;
    return (row, run) => {
      const value = evaluate(row, run);
      return value === true || (value !== false && truth(value, at) === true);
    };
  });
  if (tests.length === 1) return tests[0] as Test;
  return (row, run) => {
    for (let at = 0; at < tests.length; at += 1) if (!(tests[at] as Test)(row, run)) return false;
    return true;
  };
}

function compilePipeline(pipeline: Pipeline, c: Compiler, afterEach?: Operator): CursorFactory {
  const { steps } = pipeline;
  /** Each variable, and the first step that mentions it. */
  const firsts = new Map<number, { readonly variable: Variable; readonly at: number }>();
  steps.forEach((step, at) => {
    for (const [slot, variable] of variablesIn(step))
      if (!firsts.has(slot)) firsts.set(slot, { variable, at });
  });
  const operators: Operator[] = [];
  let segment: BatchedStep[] = [];
  const csvLoads = csvLoadsByStep(steps);
  forEachBackwards(pipeline, (at, usedLater) => {
    const step = steps[at] as Step;
    const loads = csvLoads[at] ?? [];
    const positions = loads.flatMap(positionSlots);
    const add = (operator: Operator, rowStep?: Step): void => {
      operators.unshift(loads.reduce((own, load) => withCsvPosition(own, load, rowStep), operator));
    };
    const boundBefore = (end: number, slots: Iterable<number>): Variable[] =>
      [...new Set(slots)].flatMap((slot) => {
        const first = firsts.get(slot);
        return first !== undefined && first.at < end ? first.variable : [];
      });
    const live: Live = {
      before: () => boundBefore(at, [...usedLater, ...positions, ...variablesIn(step).keys()]),
      after: () => boundBefore(at + 1, [...usedLater, ...positions]),
    };
    if (!step.isBatched) {
      const compile = OPERATORS[step.op as keyof OperatorCompilers];
      const own = compile(step as never, c, live);
      const operator: Operator = afterEach ? (input, run) => afterEach(own(input, run), run) : own;
      add(profiled(step, operator), step);
      return;
    }
    segment.unshift({ step, before: live.before(), after: live.after() });
    const previous = steps[at - 1];
    if (previous?.isBatched && previous.op !== "aggregation") return;
    const end = at + segment.length;
    const last = steps[end - 1] as Step;
    const consumer = steps.slice(end).find(({ op }) => op !== "projection") ?? pipeline;
    const operator = compileSegment(segment, consumer, c);
    add(last.op === "aggregation" ? profiled(last, operator) : operator);
    segment = [];
  });
  return (run) => operators.reduce((input, operator) => operator(input, run), argument());
}

function profiled(step: Step, operator: Operator): Operator {
  return (input, run) => {
    const cursor = operator(input, run);
    const { profiler } = run;
    if (profiler === undefined) return cursor;
    const rowsOf = (signal: Signal): number => (signal === ROW ? 1 : 0);
    return { open: cursor.open, next: () => profiler.measure(step, () => cursor.next(), rowsOf) };
  };
}

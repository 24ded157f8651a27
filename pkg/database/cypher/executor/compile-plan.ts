import type { Key } from "../../../storage/keyed-graph.js";
import type { Value } from "../../../storage/values/index.js";
import { truth } from "../failures.js";
import type { PropertyColumn } from "../graph/graph-view.js";
import type { Expr, Pipeline, Step, StepOf, Variable } from "../planner/plan.js";
import { isEntity } from "../planner/seeks.js";
import { contains, forEachBackwards, variablesIn } from "../planner/traversal.js";
import { type BatchedStep, compileSegment } from "./batches/segment.js";
import type { Compiler, CursorFactory, Evaluate, Live, Test } from "./compiler.js";
import { csvLoadsByStep, positionSlots, withCsvPosition } from "./csv-position.js";
import { argument, type Operator, ROW, type Signal } from "./cursor.js";
import { compileExpression } from "./expressions/expressions.js";
import { comparedProperties, isCompared, withPackedVectors } from "./expressions/vectors.js";
import { compileAggregation } from "./operators/aggregation.js";
import { compileApply } from "./operators/apply.js";
import { compileCountStore } from "./operators/count-store.js";
import { compileCreate } from "./operators/create.js";
import { compileDelete } from "./operators/delete.js";
import { compileDistinct } from "./operators/distinct.js";
import { compileDynamicSeek } from "./operators/dynamic-seek.js";
import { compileEndpoints } from "./operators/endpoints.js";
import { compileExpand } from "./operators/expand.js";
import { compileFilter } from "./operators/filter.js";
import { compileForeach } from "./operators/foreach.js";
import { compileHashJoin } from "./operators/hash-join.js";
import { compileHubExpand } from "./operators/hub-expand.js";
import { compileIdSeek } from "./operators/id-seek.js";
import { compileIndexRange } from "./operators/index-range.js";
import { compileIndexSeek } from "./operators/index-seek.js";
import { compileLimit } from "./operators/limit.js";
import { compileLoadCsv } from "./operators/load-csv.js";
import { compileMerge } from "./operators/merge.js";
import { compileNodeScan } from "./operators/node-scan.js";
import { compileOptional } from "./operators/optional.js";
import { compileProcedure } from "./operators/procedure.js";
import { compileProjection } from "./operators/projection.js";
import { compilePruningExpand } from "./operators/pruning-expand.js";
import { compileRace } from "./operators/race.js";
import { compileRelationshipScan } from "./operators/relationship-scan.js";
import { compileRepeat } from "./operators/repeat.js";
import { compileSelectPaths } from "./operators/select-paths.js";
import { compileShortestPath } from "./operators/shortest-path.js";
import { compileShow } from "./operators/show.js";
import { compileSort } from "./operators/sort.js";
import { compileTransactions } from "./operators/transactions.js";
import { compileUnion } from "./operators/union.js";
import { compileUnwind } from "./operators/unwind.js";
import { compileUpdate } from "./operators/update.js";
import { compileVarExpand } from "./operators/var-expand.js";
import { compileWideSeek } from "./operators/wide-seek.js";
import type { ExecutionState, PlanShape } from "./state.js";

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

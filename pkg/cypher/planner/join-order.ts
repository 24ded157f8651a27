import { syntaxError } from "../errors.js";
import type { Move } from "./access-paths.js";
import { COST, selectivity } from "./cost-model.js";
import { expansions, openNodes, scans, seeks } from "./moves.js";
import { boundBy, PartialPlan, type PlanningContext, QueryGraph } from "./partial-plan.js";
import type { Connection, Expr, Pattern, Pipeline, Step } from "./plan.js";
import { isVolatile, slotsIn } from "./traversal.js";

/** First moves whose plans are completed and compared. */
const STARTS_MAX = 6;

export interface PatternOptions extends PlanningContext {
  /** The estimated input rows. */
  readonly rows: number;
  /** The slots that differ between input rows. */
  readonly varying: ReadonlySet<number>;
  readonly usesHashJoins: boolean;
  /** If false, the first possible move is taken, whatever it costs. */
  readonly comparesCosts: boolean;
}

/**
 * Chooses the access paths and the join order of a pattern. Each promising first move is completed
 * greedily, and the cheapest plan wins. Equal statistics give equal plans.
 */
export function planPattern(pattern: Pattern, options: PatternOptions): PartialPlan {
  const start = new PartialPlan(new QueryGraph(pattern), options.rows).filter();
  const firsts = ranked(successors(start, options, true), options).slice(
    0,
    options.comparesCosts ? STARTS_MAX : 1,
  );
  const plans = (firsts.length === 0 ? [start] : firsts).map((plan) => complete(plan, options));
  return plans.reduce((best, plan) => (plan.cost < best.cost ? plan : best));
}

function complete(partial: PartialPlan, options: PatternOptions): PartialPlan {
  let plan = partial;
  while (plan.connections.length > 0 || openNodes(plan).length > 0) {
    const [next] = ranked(successors(plan, options, false), options);
    if (next === undefined) {
      const message =
        "A predicate inside a quantified pattern depends on that pattern's own result: move it to WHERE";
      throw syntaxError("UnexpectedSyntax", message);
    }
    plan = next;
  }
  return plan.finish();
}

/** Every row that a move leaves costs at least one further step. */
function ranked(plans: PartialPlan[], { comparesCosts }: PatternOptions): PartialPlan[] {
  const score = ({ cost, rows }: PartialPlan): number => cost + rows * COST.expansion;
  return comparesCosts ? plans.sort((one, other) => score(one) - score(other)) : plans;
}

/** Scans and joins are considered only at the start, or where nothing can be expanded. */
function successors(plan: PartialPlan, options: PatternOptions, isStart: boolean): PartialPlan[] {
  const apply = (moves: readonly Move[]): PartialPlan[] =>
    moves.map((move) => plan.copy().apply(move));
  const continuing = expansions(plan, options.model);
  const endpoints = continuing.find(({ step }) => step.op === "endpoints");
  if (endpoints !== undefined) return apply([endpoints]);
  const found = apply([...continuing, ...seeks(plan, options)]);
  if (continuing.length > 0) return found;
  const joins =
    options.usesHashJoins && (!isStart || options.varying.size > 0) ? hashJoins(plan, options) : [];
  return [...found, ...apply(scans(plan, options.model)), ...joins];
}

/** Joins each unconnected part of the pattern that an equality relates to the bound variables. */
function hashJoins(plan: PartialPlan, options: PatternOptions): PartialPlan[] {
  const isConstant = (slot: number): boolean =>
    !plan.graph.binds(slot) && !options.varying.has(slot);
  const outerSlots = (tree: Expr | Connection): number[] =>
    slotsIn(tree).filter((slot) => !isConstant(slot));
  return components(plan).flatMap(({ nodes, connections }) => {
    const binds = [...new Set([...nodes, ...connections.flatMap(boundBy)])];
    const isInside = (tree: Expr | Connection): boolean =>
      outerSlots(tree).every((slot) => binds.some((one) => one.slot === slot));
    if (
      !connections.every(isInside) ||
      isVolatile(connections) ||
      binds.some(({ slot }) => plan.isKnown(slot))
    )
      return [];
    const stable = plan.predicates.filter((one) => !isVolatile(one));
    const [join] = stable.flatMap((predicate) => {
      if (predicate.kind !== "binary" || predicate.operator !== "=" || isInside(predicate))
        return [];
      const { left, right } = predicate;
      const [buildKey, probeKey] = isInside(left) ? [left, right] : [right, left];
      const isJoin = isInside(buildKey) && !plan.isReady(buildKey) && plan.isReady(probeKey);
      return isJoin ? { buildKey, probeKey, predicate } : [];
    });
    if (join === undefined) return [];
    const part = { binds, nodes, connections, paths: [], predicates: stable.filter(isInside) };
    const built = planPattern(part, { ...options, rows: 1, order: undefined, varying: new Set() });
    const build: Pipeline = { kind: "pipeline", steps: built.steps, outputs: binds };
    const next = plan.copy();
    next.take(part);
    next.cost += built.cost + built.rows * COST.hashedRow;
    const rows = Math.min(built.rows * selectivity(join.predicate), Math.sqrt(built.rows));
    const step: Step = { op: "hash-join", build, buildKey: join.buildKey, probeKey: join.probeKey };
    return next.apply({ step, cost: COST.probe + rows, rows, binds, counted: [join.predicate] });
  });
}

/** The connected parts of what is still unmatched. */
function components(plan: PartialPlan): Pick<Pattern, "nodes" | "connections">[] {
  let parts: Pick<Pattern, "nodes" | "connections">[] = openNodes(plan).map((node) => ({
    nodes: [node],
    connections: [],
  }));
  for (const connection of plan.connections) {
    const joined = parts.filter(
      ({ nodes }) => nodes.includes(connection.from) || nodes.includes(connection.to),
    );
    const merged = {
      nodes: joined.flatMap(({ nodes }) => nodes),
      connections: [...joined.flatMap(({ connections }) => connections), connection],
    };
    parts = [...parts.filter((part) => !joined.includes(part)), merged];
  }
  return parts;
}

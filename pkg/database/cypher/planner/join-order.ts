import { syntaxError } from "../errors.ts";
import { bySortKeys, isInOrder, type Move, type WantedOrder } from "./access-paths.ts";
import { COST } from "./cost-model.ts";
import { type Split, splits } from "./disjunctions.ts";
import { hashJoins } from "./hash-joins.ts";
import { expansions, openNodes, scans, seeks } from "./moves.ts";
import { PartialPlan, type PlanningContext, QueryGraph } from "./partial-plan.ts";
import type { Pattern, Pipeline, Step } from "./plan.ts";
import { isSargable } from "./seeks.ts";

/** First moves whose plans are completed and compared. */
const STARTS_MAX = 6;
/** Later moves of a plan at which a second choice is completed too. */
const FORKS_MAX = 2;
/** A move multiplies the rows if it leaves more than this many for each. */
const MULTIPLYING = 1.5;
/** Estimated costs within this ratio count as equal. */
const ESTIMATE_ERROR = 2;
/** Among such plans, one whose first move costs this many times less is preferred. */
const CHEAPER_START = 5;
/** A union that repeats expansions also repeats their errors, so it must be this many times cheaper. */
const UNION_GAIN_MIN = 1.1;

/** The steps that match a pattern, with their cost and rows for all input rows. */
export type PatternPlan = Pick<PartialPlan, "steps" | "cost" | "rows">;

/** Chooses the access paths and the join order of a pattern. Equal statistics give equal plans. */
export function planPattern(pattern: Pattern, context: PlanningContext): PatternPlan {
  const whole = planJoins(pattern, context);
  // A union of two seeks cannot be cheaper than this.
  const isCheap = whole.cost <= 2 * COST.seek * context.rows;
  if (isCheap || !context.usesUnions) return whole;
  const unions = splits(pattern).flatMap((split) => {
    const union = planUnion(pattern, split, context);
    return split.repeatsExpansions && UNION_GAIN_MIN * union.cost > whole.cost ? [] : union;
  });
  return cheapest([whole, ...unions]);
}

/**
 * The plan that reads an index in the wanted order as early as it can, with the cost of only the rows
 * that the limit is expected to need.
 */
export function planInOrder(
  pattern: Pattern,
  given: PlanningContext,
  order: WantedOrder,
): PatternPlan | undefined {
  const context = { ...given, usesHashJoins: false };
  let plan = start(pattern, context);
  for (;;) {
    const moves = bySortKeys(seeks(plan, context.model, order), order);
    const ordered = moves.filter(({ step }) => isInOrder(step, order));
    // A bound may need another node first, such as the last one of the previous page.
    const lookups = moves.filter(({ rows, binds }) => rows < 2 && !binds.includes(order.variable));
    const [next] = ranked(applied(plan, ordered.length > 0 ? ordered : lookups), context);
    if (next === undefined) return undefined;
    if (ordered.length > 0) {
      const { steps, cost, rows } = complete(next, context);
      const share = Math.min(1, (order.rows * plan.rows) / rows);
      return { steps, rows, cost: plan.cost + (cost - plan.cost) * share };
    }
    plan = next;
  }
}

const cheapest = <Plan extends PatternPlan>(plans: readonly Plan[]): Plan =>
  plans.reduce((best, plan) => (plan.cost < best.cost ? plan : best));

const start = (pattern: Pattern, context: PlanningContext): PartialPlan =>
  new PartialPlan(new QueryGraph(pattern, context), context.rows).filter();

/** Completes each promising first move greedily. */
function planJoins(pattern: Pattern, context: PlanningContext): PartialPlan {
  const empty = start(pattern, context);
  const firsts = ranked(successors(empty, context, true), context).slice(
    0,
    context.model.uses("join-order") ? STARTS_MAX : 1,
  );
  if (firsts.length === 0) return complete(empty, context);
  const scores = firsts.map(score);
  const isSelective = firsts.map(selectsRows);
  const isJoin = firsts.map(({ steps }) => steps.some(({ op }) => op === "hash-join"));
  const plans = firsts.map((plan) => complete(plan, context));
  const best = cheapest(plans);
  // A join is a whole plan and not one move, so its cost says nothing about its start.
  if (isJoin[plans.indexOf(best)]) return best;
  // The cost of the first move is the most certain, and if it finds nothing, no other cost arises.
  const isSafer = (plan: PartialPlan, at: number): boolean =>
    isSelective[at] === true &&
    plan.cost <= ESTIMATE_ERROR * best.cost &&
    CHEAPER_START * (scores[at] as number) <= (scores[plans.indexOf(best)] as number);
  return plans.find(isSafer) ?? best;
}

/** Whether a first move is anything but an unfiltered scan. */
function selectsRows({ steps, rows }: PartialPlan): boolean {
  const scan = steps.find(({ op }) => op === "node-scan" || op === "relationship-scan");
  return scan === undefined || rows < (scan.estimatedRows as number);
}

/** The branches run for each input row, so a hash table helps only if it is kept between them. */
function planUnion(
  whole: Pattern,
  { core, branches }: Split,
  context: PlanningContext,
): PatternPlan {
  const runs = context.runs * context.rows;
  const usesHashJoins = context.usesHashJoins && context.keepsTables && runs > 1;
  const inner = { ...context, rows: 1, runs, usesHashJoins, usesUnions: false };
  let cost = 0;
  let rows = 0;
  const parts = branches.map(({ pattern, test }): Pipeline => {
    const plan = planJoins(pattern, inner);
    cost += plan.cost + plan.rows * COST.predicate;
    rows += plan.rows;
    const filter: Step[] = test
      ? [{ op: "filter", predicates: [test], estimatedRows: plan.rows }]
      : [];
    return { kind: "pipeline", steps: [...plan.steps, ...filter], outputs: core.binds };
  });
  const plan = new PartialPlan(new QueryGraph(whole, context), context.rows);
  plan.take(core);
  plan.apply({ step: { op: "disjunction", parts }, cost, rows, binds: core.binds });
  return complete(plan, { ...context, usesUnions: false });
}

function complete(partial: PartialPlan, context: PlanningContext, forks = FORKS_MAX): PartialPlan {
  let plan = partial;
  while (plan.connections.length > 0 || openNodes(plan).length > 0) {
    const moves = ranked(successors(plan, context, false), context);
    const [next] = moves;
    if (next === undefined) {
      const message =
        "A predicate inside a quantified pattern depends on that pattern's own result: move it to WHERE";
      throw syntaxError("UnexpectedSyntax", message);
    }
    const other = forks > 0 ? secondChoice(plan, next, moves) : undefined;
    if (other !== undefined)
      return cheapest([next, other].map((one) => complete(one, context, forks - 1)));
    plan = next;
  }
  return plan.finish();
}

/**
 * A Cartesian product or a dead end can look cheapest, and yet multiply all the work that remains.
 * @returns the best expansion that is neither, if the first choice is one
 */
function secondChoice(
  plan: PartialPlan,
  first: PartialPlan,
  moves: readonly PartialPlan[],
): PartialPlan | undefined {
  if (first.rows <= MULTIPLYING * plan.rows) return undefined;
  const expanded = moves.filter(({ connections }) => connections.length < plan.connections.length);
  if (!expanded.includes(first)) return expanded[0];
  const isDeadEnd = (one: PartialPlan): boolean => choices(one) < choices(plan);
  return isDeadEnd(first) ? expanded.find((one) => !isDeadEnd(one)) : undefined;
}

/** Every row that a move leaves costs at least one further step. */
const score = ({ cost, rows }: PartialPlan): number => cost + rows * COST.expansion;

/**
 * The connections that a plan can expand next, and the predicates by which it can join. A dead end has
 * fewer, and is best expanded last.
 */
function choices(plan: PartialPlan): number {
  const isKnown = (slot: number): boolean => plan.isKnown(slot);
  const next = plan.connections.filter(({ from, to }) => isKnown(from.slot) || isKnown(to.slot));
  const joins = plan.predicates.filter(
    (one) => isSargable(one) && plan.graph.needs(one).some(isKnown),
  );
  return next.length + joins.length;
}

function ranked(plans: PartialPlan[], { model, isReadLater }: PlanningContext): PartialPlan[] {
  if (!model.uses("join-order")) return plans;
  // A last expansion whose variables nothing reads may only have to be counted.
  const results = (plan: PartialPlan): number =>
    plan.graph.pattern.binds.filter(({ slot }) => plan.isKnown(slot) && isReadLater(slot)).length;
  return plans.sort(
    (one, other) =>
      score(one) - score(other) || choices(other) - choices(one) || results(other) - results(one),
  );
}

const applied = (plan: PartialPlan, moves: readonly Move[]): PartialPlan[] =>
  moves.map((move) => plan.copy().apply(move));

/** Scans and joins are considered only at the start, or where nothing can be expanded. */
function successors(plan: PartialPlan, context: PlanningContext, isStart: boolean): PartialPlan[] {
  const { model } = context;
  const continuing = expansions(plan, model);
  const endpoints = continuing.find(({ step }) => step.op === "endpoints");
  if (endpoints !== undefined) return applied(plan, [endpoints]);
  const lookups = bySortKeys(seeks(plan, model), context.order);
  const found = applied(plan, [...continuing, ...lookups]);
  if (continuing.length > 0) return found;
  const planPart = (part: Pattern): PatternPlan =>
    planPattern(part, {
      ...context,
      rows: 1,
      runs: 1,
      varying: new Set(),
      keepsTables: false,
      isJoined: true,
    });
  const canJoin = context.usesHashJoins && (!isStart || context.varying.size > 0);
  const indexed = lookups.flatMap(({ counted = [] }) => counted);
  const joins = canJoin ? hashJoins(plan, context, planPart, indexed) : [];
  return [...found, ...applied(plan, scans(plan, model)), ...joins];
}

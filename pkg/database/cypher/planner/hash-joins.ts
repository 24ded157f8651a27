import { COST } from "./cost-model.ts";
import { canFail, hasFallibleSearch, recheck, withLenientTests } from "./lenient-steps.ts";
import { openNodes } from "./moves.ts";
import { boundBy, type PartialPlan, type PlanningContext } from "./partial-plan.ts";
import { withoutLeaves } from "./pattern-core.ts";
import type { Connection, Expr, Pattern, Pipeline, Step } from "./plan.ts";
import { isVolatile, slotsIn } from "./traversal.ts";

/** A larger table could exceed the memory of a statement, which a scan or an automatic index cannot. */
const KEPT_ROWS_MAX = 200_000;
/** A seek discards rows before they are expanded, so it is the safer one of two similar plans. */
const GAIN_OVER_SEEK_MIN = 1.25;

type Component = Pick<Pattern, "nodes" | "connections">;

/**
 * Joins each unconnected part of the pattern that equalities relate to the bound variables.
 * @param indexed - the predicates that a seek could answer instead
 */
export function hashJoins(
  plan: PartialPlan,
  context: PlanningContext,
  planPart: (part: Pattern) => Pick<PartialPlan, "steps" | "cost" | "rows">,
  indexed: readonly Expr[],
): PartialPlan[] {
  const { model, varying, runs } = context;
  const isConstant = (slot: number): boolean => !plan.graph.binds(slot) && !varying.has(slot);
  return components(plan).flatMap(({ nodes, connections }) => {
    const binds = [...new Set([...nodes, ...connections.flatMap(boundBy)])];
    const isInside = (tree: Expr | Connection): boolean =>
      slotsIn(tree).every((slot) => isConstant(slot) || binds.some((one) => one.slot === slot));
    if (
      !connections.every(isInside) ||
      isVolatile(connections) ||
      binds.some(({ slot }) => plan.isKnown(slot))
    )
      return [];
    const stable = plan.predicates.filter((one) => !isVolatile(one));
    const equalities = stable.flatMap((predicate) => {
      if (predicate.kind !== "binary" || predicate.operator !== "=" || isInside(predicate))
        return [];
      const { left, right } = predicate;
      const [build, probe] = isInside(left) ? [left, right] : [right, left];
      const isJoin = isInside(build) && !plan.isReady(build) && plan.isReady(probe);
      return isJoin ? { build, probe, predicate } : [];
    });
    const keys = model.uses("multi-key-join") ? equalities : equalities.slice(0, 1);
    if (keys.length === 0) return [];
    const counted = keys.map(({ predicate }) => predicate);
    const whole = { binds, nodes, connections, paths: [], predicates: stable.filter(isInside) };
    const part = withoutLeaves(whole, counted);
    const built = planPart(part);
    if (runs > 1 && built.rows > KEPT_ROWS_MAX) return [];
    const build: Pipeline = {
      kind: "pipeline",
      steps: withLenientTests(built.steps),
      outputs: part.binds,
    };
    const next = plan.copy();
    // A recheck keeps the position of its predicate, behind the ones that guard it.
    next.predicates = plan.predicates.map((one) =>
      part.predicates.includes(one) && canFail(one) ? recheck(one) : one,
    );
    const rechecks = next.predicates.filter((one) => !plan.predicates.includes(one));
    next.take(part);
    const caution = counted.some((one) => indexed.includes(one)) ? GAIN_OVER_SEEK_MIN : 1;
    next.cost += (caution * built.cost + built.rows * COST.hashedRow) / runs;
    const rows = Math.min(
      counted.reduce((matching, one) => matching * plan.graph.selectivity(one), built.rows),
      Math.sqrt(built.rows),
    );
    const step: Step = {
      op: "hash-join",
      build,
      buildKeys: keys.map((key) => key.build),
      probeKeys: keys.map((key) => key.probe),
      isReused: runs > 1,
    };
    return next.apply({
      step,
      cost: COST.probe + rows,
      rows,
      binds: part.binds,
      counted: [...counted, ...rechecks],
    });
  });
}

/** The connected parts of what is still unmatched. A search that can fail follows the join. */
function components(plan: PartialPlan): Component[] {
  let parts: Component[] = openNodes(plan).map((node) => ({ nodes: [node], connections: [] }));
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
  return parts.flatMap((part) =>
    hasFallibleSearch(part.connections)
      ? part.nodes.map((node) => ({ nodes: [node], connections: [] }))
      : part,
  );
}

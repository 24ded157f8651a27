import {
  type Move,
  nodeScan,
  seekMoves,
  type Target,
  type UsableSeek,
  type WantedOrder,
} from "./access-paths.js";
import { COST, type CostModel } from "./cost-model.js";
import { boundBy, type PartialPlan, type PlanningContext } from "./partial-plan.js";
import type { Connection, Expr, Relationship, Seek, Step, Traversal, Variable } from "./plan.js";
import { isVolatile } from "./traversal.js";

/** The rows that one start node is assumed to yield in a quantified path pattern or a selection. */
const REPEATED_ROWS = 100;

/** The moves that continue from bound variables. */
export function expansions(plan: PartialPlan, model: CostModel): Move[] {
  return plan.connections.flatMap((connection) => {
    const isKnown = ({ slot }: Variable): boolean => plan.isKnown(slot);
    const [isFromKnown, isToKnown] = [isKnown(connection.from), isKnown(connection.to)];
    const binds = boundBy(connection);
    if (connection.kind === "relationship" && isKnown(connection.edge)) {
      const step: Step = { op: "endpoints", relationship: connection, isFromKnown, isToKnown };
      return { step, cost: 0, rows: connection.direction === "both" ? 2 : 1, binds, connection };
    }
    if (!(isFromKnown || isToKnown) || !plan.isReady(connection)) return [];
    if (!plan.graph.endsNeeded(connection).every(isKnown)) return [];
    const traversal = { isForward: isFromKnown, isInto: isFromKnown && isToKnown };
    return { ...expansion(plan, connection, traversal, model), binds, connection };
  });
}

function expansion(
  plan: PartialPlan,
  connection: Connection,
  traversal: Traversal,
  model: CostModel,
): Pick<Move, "step" | "cost" | "rows"> {
  const { isForward, isInto } = traversal;
  const [near, far] = isForward
    ? [connection.from, connection.to]
    : [connection.to, connection.from];
  const nodes = (node: Variable): number =>
    Math.min(
      model.rows("node", undefined),
      ...plan.graph.labels(node).map(({ names }) => model.rows("node", names)),
    );
  if (connection.kind === "selection") {
    // A search for one end node can stop early, so an end that can be looked up is found first.
    const step: Step = {
      op: "select-paths",
      selection: connection,
      endPredicates: endPredicates(plan, far, isInto),
      ...traversal,
    };
    return isInto
      ? { step, cost: REPEATED_ROWS, rows: 1 }
      : { step, cost: REPEATED_ROWS * nodes(far), rows: nodes(far) };
  }
  const degree =
    connection.kind === "repetition"
      ? REPEATED_ROWS
      : model.degree(connection, nodes(near), nodes(far));
  const rows = isInto ? Math.min(1, degree / nodes(far)) : degree;
  if (connection.kind === "repetition")
    return {
      step: { op: "repeat", repetition: connection, ...traversal },
      cost: 10 * degree,
      rows,
    };
  const op = connection.range === undefined ? "expand" : "var-expand";
  const visited = isInto && op === "expand" ? 1 : degree;
  return {
    step: { op, relationship: connection, ...traversal },
    cost: COST.expansion + visited * COST.expandedRow,
    rows,
  };
}

function endPredicates(plan: PartialPlan, end: Variable, isKnown: boolean): readonly Expr[] {
  const needsOnlyEnd = (predicate: Expr): boolean =>
    plan.graph.needs(predicate).every((slot) => slot === end.slot || plan.isKnown(slot));
  return isKnown ? [] : plan.predicates.filter((one) => needsOnlyEnd(one) && !isVolatile(one));
}

/** The unbound nodes that no selection binds. */
export function openNodes(plan: PartialPlan): readonly Variable[] {
  const interior = plan.connections.flatMap((one) =>
    one.kind === "selection" ? one.interior : [],
  );
  return plan.graph.pattern.nodes.filter(
    (node) => !plan.isKnown(node.slot) && !interior.includes(node),
  );
}

const singleRelationships = (plan: PartialPlan): readonly Relationship[] =>
  plan.connections.filter(
    (one): one is Relationship =>
      one.kind === "relationship" && one.range === undefined && !plan.isKnown(one.edge.slot),
  );

/** The moves that find an unbound variable by its id or through an index. */
export function seeks(plan: PartialPlan, { model, order }: PlanningContext): Move[] {
  const wanted = plan.steps.length === 0 ? order : undefined;
  const nodes = openNodes(plan).map((node) =>
    targetOf(plan, node, plan.graph.labels(node), wanted),
  );
  const edges = singleRelationships(plan).map(({ edge, types }) =>
    targetOf(plan, edge, types ? [{ names: types }] : [], wanted),
  );
  return [...nodes, ...edges].flatMap((target) => seekMoves(target, model));
}

/** The moves that read a whole label or type. */
export function scans(plan: PartialPlan, model: CostModel): Move[] {
  const nodes = openNodes(plan).map((node) =>
    nodeScan(targetOf(plan, node, plan.graph.labels(node), undefined), model),
  );
  const edges = singleRelationships(plan)
    .filter(({ from, to }) => !plan.isKnown(from.slot) && !plan.isKnown(to.slot))
    .map((relationship): Move => {
      const rows =
        model.rows("edge", relationship.types) * (relationship.direction === "both" ? 2 : 1);
      const cost =
        rows * COST.scannedRelationship + model.count("edge") * (relationship.types?.length ?? 0);
      return {
        step: { op: "relationship-scan", relationship },
        cost,
        rows,
        binds: boundBy(relationship),
        connection: relationship,
      };
    });
  return [...nodes, ...edges];
}

function targetOf(
  plan: PartialPlan,
  variable: Variable,
  labels: Target["labels"],
  order: WantedOrder | undefined,
): Target {
  const seeks: UsableSeek[] = [];
  const either: UsableSeek[][] = [];
  const isUsable = ({ target, value }: Seek): boolean => target === variable && plan.isReady(value);
  for (const predicate of plan.predicates) {
    const found = plan.graph.seeks(predicate);
    for (const seek of found.all) if (isUsable(seek)) seeks.push({ predicate, ...seek });
    if (found.either.length > 0 && found.either.every(isUsable))
      either.push(found.either.map((seek) => ({ predicate, ...seek })));
  }
  const entity = variable.holds === "node" ? "node" : "edge";
  return {
    variable,
    entity,
    labels,
    seeks,
    either,
    order: order?.variable === variable ? order : undefined,
  };
}

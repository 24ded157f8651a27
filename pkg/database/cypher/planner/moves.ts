import {
  dynamicSeek,
  type Move,
  nodeScan,
  seekMoves,
  type Target,
  type WantedOrder,
} from "./access-paths.ts";
import { COST, type CostModel, type LabelSets } from "./cost-model.ts";
import { boundBy, type PartialPlan } from "./partial-plan.ts";
import type {
  Connection,
  Expr,
  Relationship,
  Seek,
  Step,
  Traversal,
  UsableSeek,
  Variable,
} from "./plan.ts";
import { seekAlternatives } from "./seeks.ts";
import { isVolatile } from "./traversal.ts";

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
  const farLabels = likelyLabels(plan, far);
  const ends = model.nodes(farLabels);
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
      : { step, cost: REPEATED_ROWS * ends, rows: ends };
  }
  const rowsOf = (degree: number): number => (isInto ? Math.min(1, degree / ends) : degree);
  if (connection.kind === "repetition")
    return {
      step: { op: "repeat", repetition: connection, ...traversal },
      cost: 10 * REPEATED_ROWS,
      rows: rowsOf(REPEATED_ROWS),
    };
  const nearLabels = likelyLabels(plan, near);
  const mean = model.degree(connection, isForward, nearLabels, farLabels);
  const skew = isInto ? 1 : model.skew(connection, isForward, nearLabels);
  const bias = skew > 1 && isReachedThrough(plan, near, connection) ? skew : 1;
  const visited = mean.visited * bias;
  const matching = mean.matching * bias;
  // A node that the statement has selected may be a hub. That is a risk, and no estimate of rows.
  const risk = bias === skew ? 0 : Math.min(Math.sqrt(skew), 1 / scannedShare(plan, near)) - 1;
  const op = connection.range === undefined ? "expand" : "var-expand";
  const work =
    visited * COST.expandedRow +
    (visited - matching) * COST.predicate +
    visited * risk * (COST.expandedRow + COST.predicate + COST.expansion);
  return {
    step: { op, relationship: connection, ...traversal },
    cost: COST.expansion + (isInto && op === "expand" ? COST.expandedRow : work),
    rows: rowsOf(matching),
  };
}

/** Such a node is as likely to be a hub as a relationship of the type is to have one. */
function isReachedThrough(plan: PartialPlan, node: Variable, { types }: Relationship): boolean {
  return plan.graph.pattern.connections.some(
    (one) =>
      !plan.connections.includes(one) &&
      (one.from === node || one.to === node) &&
      one.kind === "relationship" &&
      one.types?.some((type) => types?.includes(type)),
  );
}

/** The share of a node's label that the rows hold, if the last move has scanned it, and otherwise 0. */
function scannedShare({ steps, rows }: PartialPlan, node: Variable): number {
  const last = steps.findLast(({ op }) => op !== "filter");
  return last?.op === "node-scan" && last.node === node ? rows / (last.estimatedRows as number) : 0;
}

/** A scan of all nodes also yields those that are not at the end of any relationship. */
function likelyLabels({ graph, steps, connections }: PartialPlan, node: Variable): LabelSets {
  const isScanned = steps.some((step) => step.op === "node-scan" && step.node === node);
  const isExpanded = graph.pattern.connections.some(
    (one) => (one.from === node || one.to === node) && !connections.includes(one),
  );
  return isScanned && !isExpanded ? graph.knownLabels(node) : graph.likelyLabels(node);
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
export function seeks(plan: PartialPlan, model: CostModel, order?: WantedOrder): Move[] {
  return targets(plan, model, order).flatMap((target) => seekMoves(target, model));
}

/** The moves that read a whole label or type, or may have to. */
export function scans(plan: PartialPlan, model: CostModel): Move[] {
  const all = targets(plan, model, undefined);
  const nodes = all.filter(({ entity }) => entity === "node").map((one) => nodeScan(one, model));
  const dynamic = model.uses("dynamic-seek")
    ? all.flatMap((one) => dynamicSeeks(plan, one, model))
    : [];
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
  return [...nodes, ...edges, ...dynamic];
}

function dynamicSeeks(plan: PartialPlan, target: Target, model: CostModel): Move[] {
  return plan.predicates.flatMap((predicate) => {
    if (predicate.kind !== "has-labels" || predicate.target !== target.variable) return [];
    const { labels } = predicate;
    const isUsable = labels.kind === "dynamic" && plan.isReady(labels.value) && !isVolatile(labels);
    return isUsable ? dynamicSeek(target, labels, model) : [];
  });
}

function targets(plan: PartialPlan, model: CostModel, order: WantedOrder | undefined): Target[] {
  const nodes = openNodes(plan).map((node) =>
    targetOf(plan, model, node, plan.graph.labels(node), order),
  );
  const edges = singleRelationships(plan).map(({ edge, types }) =>
    targetOf(plan, model, edge, types ? [{ names: types }] : [], order),
  );
  return [...nodes, ...edges];
}

function targetOf(
  plan: PartialPlan,
  model: CostModel,
  variable: Variable,
  labels: Target["labels"],
  order: WantedOrder | undefined,
): Target {
  const seeks: UsableSeek[] = [];
  const either: UsableSeek[][] = [];
  const isUsable = ({ target, value }: Seek): boolean => target === variable && plan.isReady(value);
  for (const predicate of plan.predicates) {
    const found = plan.graph.seeks(predicate);
    const all = model.uses("common-bounds") ? [...found.all, ...found.common] : found.all;
    for (const seek of all) if (isUsable(seek)) seeks.push({ predicate, ...seek });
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
    alternatives: (properties) =>
      seekAlternatives(
        model.uses("common-bounds") ? plan.predicates : [],
        (seek) => isUsable(seek) && seek.by === "property" && properties.includes(seek.key),
      ),
    selectivity: (predicate) => plan.graph.selectivity(predicate),
    order: order?.variable === variable ? order : undefined,
  };
}

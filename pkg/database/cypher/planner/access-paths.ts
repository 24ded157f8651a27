import type { EntityKind, SearchIndex } from "../../../storage/keyed-graph.ts";
import { COST, type CostModel, listLength } from "./cost-model.ts";
import type {
  Connection,
  DynamicLabels,
  Expr,
  Seek,
  Step,
  SuppliedOrder,
  UsableSeek,
  Variable,
} from "./plan.ts";

/** A way to extend a partial plan. Cost and rows are per input row. */
export interface Move {
  readonly step: Step;
  readonly cost: number;
  readonly rows: number;
  readonly binds: readonly Variable[];
  /** Predicates whose selectivity `rows` includes. They are still tested, unless they are `solved`. */
  readonly counted?: readonly Expr[];
  readonly solved?: Expr | undefined;
  readonly connection?: Connection;
}

/** Only the first rows in this order are wanted. */
export interface WantedOrder {
  readonly variable: Variable;
  /** The leading sort keys that are properties of the variable. */
  readonly keys: readonly { readonly key: string; readonly isDescending: boolean }[];
  /** The sort has no other key. */
  readonly isComplete: boolean;
  /** Their estimated number. */
  readonly rows: number;
}

/** What is known about one variable that is still unbound. */
export interface Target {
  readonly variable: Variable;
  readonly entity: EntityKind;
  /** It has one label of each list. For a relationship, these are its types. */
  readonly labels: readonly { readonly names: readonly string[]; readonly predicate?: Expr }[];
  readonly seeks: readonly UsableSeek[];
  /** One seek of each list holds. */
  readonly either: readonly (readonly UsableSeek[])[];
  /** The `alternatives` of a range on these properties. */
  readonly alternatives?: (properties: readonly string[]) => readonly (readonly Seek[])[];
  readonly selectivity: (predicate: Expr) => number;
  readonly order: WantedOrder | undefined;
}

/** The cheapest scan of a node variable. */
export function nodeScan({ variable: node, labels }: Target, model: CostModel): Move {
  const scan = (names: readonly string[] | undefined, solved?: Expr): Move => {
    const rows = model.rows("node", names);
    return {
      step: { op: "node-scan", node, labels: names ?? [] },
      cost: rows * COST.scannedNode,
      rows,
      binds: [node],
      solved,
    };
  };
  const scans = labels.map(({ names, predicate }) => scan(names, predicate));
  return scans.sort((one, other) => one.cost - other.cost)[0] ?? scan(undefined);
}

/** Every way to find a variable's values without a scan. */
export function seekMoves(target: Target, model: CostModel): Move[] {
  const { variable, entity, labels, seeks, either } = target;
  const moves = seeks
    .filter(({ by }) => by !== "property")
    .map((seek): Move => {
      const rows = valueCount(seek);
      const cost = rows * (seek.by === "entity" ? COST.soughtRow : COST.seek / 2);
      const solved = seek.by === "entity" && seek.how === "equal" ? seek.predicate : undefined;
      return {
        step: { op: "id-seek", variable, seek: bare(seek) },
        cost,
        rows,
        binds: [variable],
        counted: [seek.predicate],
        solved,
      };
    });
  for (const { names } of labels) {
    for (const alternatives of [...seeks.filter(isEquality).map((seek) => [seek]), ...either]) {
      const move = indexSeek(target, names, alternatives, model);
      if (move !== undefined) moves.push(move);
    }
    const ordered =
      names.length === 1
        ? model.indexes(entity, names[0] as string).filter(({ isOrdered }) => isOrdered)
        : [];
    for (const index of ordered) moves.push(...indexRange(target, index, model));
  }
  return moves;
}

/**
 * A seek or scan that is chosen when the labels are known. If any label has an index that fits, the
 * statement is assumed to name that label.
 */
export function dynamicSeek(target: Target, labels: DynamicLabels, model: CostModel): Move {
  const { variable, entity } = target;
  const seeks = target.seeks.filter(({ by }) => by === "property");
  const indexed = model.indexedNames(entity).map((name) => ({ names: [name] }));
  const moves = seekMoves({ ...target, labels: indexed, seeks, either: [] }, model);
  const [best] = moves.sort((one, other) => one.cost - other.cost);
  const step: Step = { op: "dynamic-seek", variable, labels, seeks };
  if (best !== undefined) return { ...best, step, cost: best.cost + COST.seek };
  const rows = model.rows(entity, undefined) / 2;
  const cost = rows * (entity === "node" ? COST.scannedNode : COST.scannedRelationship);
  return { step, cost, rows, binds: [variable] };
}

/** Whether each range of a step yields its entities in the wanted order, or can by its direction. */
export const isInOrder = (step: Step, order: WantedOrder): boolean =>
  suppliedOrder(step, order) !== undefined;

/** A sort key that has one value in each range does not affect its order. */
export function suppliedOrder(step: Step, order: WantedOrder): SuppliedOrder | undefined {
  if (step.op !== "index-range" || step.variable !== order.variable) return undefined;
  const { index, equal } = step.range;
  const varying = order.keys.filter(({ key }) => !equal.some((seek) => seek.key === key));
  const isDescending = varying[0]?.isDescending ?? false;
  const properties: string[] = [];
  for (const one of varying) {
    const next = index.properties[equal.length + properties.length];
    if (one.key !== next || one.isDescending !== isDescending) break;
    properties.push(next);
  }
  const isComplete = order.isComplete && properties.length === varying.length;
  return properties.length === 0 ? undefined : { properties, isDescending, isComplete };
}

/** Of moves with equal costs the first is chosen, which should be the index with most sort keys. */
export function bySortKeys(moves: Move[], order: WantedOrder | undefined): Move[] {
  if (order === undefined || order.keys.length < 2) return moves;
  const depth = ({ step }: Move): number => suppliedOrder(step, order)?.properties.length ?? 1;
  return moves.sort((one, other) => depth(other) - depth(one));
}

const isEquality = ({ by, how }: Seek): boolean =>
  by === "property" && (how === "equal" || how === "one-of");
const valueCount = ({ how, value }: Seek): number => (how === "one-of" ? listLength(value) : 1);
const bare = ({ predicate: _, ...seek }: UsableSeek): Seek => seek;

/** Needs an index for each combination of a label and an alternative. */
function indexSeek(
  { variable, entity }: Target,
  labels: readonly string[],
  alternatives: readonly UsableSeek[],
  model: CostModel,
): Move | undefined {
  const seeks: { index: SearchIndex; seek: Seek }[] = [];
  let [cost, rows] = [0, 0];
  for (const label of labels) {
    for (const seek of alternatives) {
      const fitting = model
        .indexes(entity, label)
        .filter(({ properties }) => properties.length === 1 && properties[0] === seek.key);
      const index = fitting.find(({ isUnique }) => isUnique) ?? fitting[0];
      if (index === undefined) return undefined;
      seeks.push({ index, seek: bare(seek) });
      rows += valueCount(seek) * model.rowsPerValue(index);
      cost += valueCount(seek) * COST.seek;
    }
  }
  // The counts may grow before the plan is replaced, so a seek never costs more than the scan.
  const scanCost = model.rows(entity, labels) * COST.scannedNode;
  const counted = alternatives.map(({ predicate }) => predicate);
  return {
    step: { op: "index-seek", variable, seeks, rowsPerLookup: rows },
    cost: Math.min(cost + rows * COST.soughtRow, scanCost / 2),
    rows,
    binds: [variable],
    counted,
  };
}

/** Uses as many leading properties as have listed values, and the bounds of the next. */
function indexRange(
  { variable, entity, seeks, selectivity, order, alternatives }: Target,
  index: SearchIndex,
  model: CostModel,
): Move[] {
  const on = (key: string | undefined): UsableSeek[] =>
    seeks.filter((seek) => seek.by === "property" && seek.key === key);
  const equal: UsableSeek[] = [];
  for (const property of index.properties) {
    const found =
      on(property).find(({ how }) => how === "equal") ??
      on(property).find(({ how }) => how === "one-of" && model.uses("composite-in"));
    if (found === undefined) break;
    equal.push(found);
  }
  const next = index.properties[equal.length];
  if (next === undefined && equal.length === 1) return [];
  const bounds = on(next).filter(({ how }) => how !== "one-of");
  const suppliesOrder = order !== undefined && order.keys[0]?.key === next && bounds.length > 0;
  // A property that only has to exist leaves most of the label, which a scan reads faster.
  const narrowing = bounds.filter(({ how }) => how !== "any");
  if (equal.length === 0 && narrowing.length === 0 && !suppliesOrder) return [];
  const counted = [...new Set([...equal, ...narrowing].map(({ predicate }) => predicate))];
  const all = model.rows(entity, [index.label]);
  const ranges = equal.reduce((product, seek) => product * valueCount(seek), 1);
  const rows =
    next === undefined
      ? ranges * model.rowsPerValue(index)
      : counted.reduce((matching, one) => matching * selectivity(one), all);
  // How much a range selects is known only at run time, when a scan can still replace it.
  const cost = Math.min(
    ranges * COST.seek + rows * COST.soughtRow,
    (all * COST.scannedNode) / (1.5 + counted.length / 2),
  );
  const varying = index.properties.slice(equal.length);
  const lists = varying.length > 1 ? (alternatives?.(varying) ?? []) : [];
  const narrows = lists.flat().some(({ key }) => key === varying[1]);
  const range = {
    index,
    equal: equal.map(bare),
    bounds: bounds.map(bare),
    alternatives: narrows ? lists : [],
  };
  const step: Step = {
    op: "index-range",
    variable,
    range,
    isDescending: false,
    rowsPerLookup: rows,
  };
  return [{ step, cost, rows, binds: [variable], counted }];
}

import type { EntityKind, SearchIndex } from "../../storage/keyed-graph.js";
import { COST, type CostModel, listLength, selectivity } from "./cost-model.js";
import type { Connection, Expr, Seek, Step, Variable } from "./plan.js";

/** A way to extend a partial plan. Cost and rows are per input row. */
export interface Move {
  readonly step: Step;
  readonly cost: number;
  readonly rows: number;
  /** The variables that it binds. */
  readonly binds: readonly Variable[];
  /** Predicates whose selectivity `rows` includes. They are still tested, unless they are `solved`. */
  readonly counted?: readonly Expr[];
  readonly solved?: Expr | undefined;
  readonly connection?: Connection;
}

/** Only the first rows in this order are wanted. */
export interface WantedOrder {
  readonly variable: Variable;
  readonly key: string;
  readonly isDescending: boolean;
}

/** A seek whose value can be computed now, with its predicate. */
export interface UsableSeek extends Seek {
  readonly predicate: Expr;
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
  readonly order: WantedOrder | undefined;
}

/** The rows that a limit is assumed to read from an index in the wanted order. */
const ORDERED_ROWS = 20;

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
    step: { op: "index-seek", variable, seeks },
    cost: Math.min(cost + rows * COST.soughtRow, scanCost / 2),
    rows,
    binds: [variable],
    counted,
  };
}

/** Uses as many leading properties as have one value each, and the bounds of the next. */
function indexRange(
  { variable, entity, seeks, order }: Target,
  index: SearchIndex,
  model: CostModel,
): Move[] {
  const on = (key: string | undefined): UsableSeek[] =>
    seeks.filter((seek) => seek.by === "property" && seek.key === key);
  const equal: UsableSeek[] = [];
  for (const property of index.properties) {
    const found = on(property).find(({ how }) => how === "equal");
    if (found === undefined) break;
    equal.push(found);
  }
  const next = index.properties[equal.length];
  if (next === undefined && equal.length === 1) return [];
  const bounds = on(next).filter(({ how }) => how !== "one-of");
  const isInOrder = order !== undefined && order.key === next && bounds.length > 0;
  // A property that only has to exist leaves most of the label, which a scan reads faster.
  const narrowing = bounds.filter(({ how }) => how !== "any");
  if (equal.length === 0 && narrowing.length === 0 && !isInOrder) return [];
  const counted = [...new Set([...equal, ...narrowing].map(({ predicate }) => predicate))];
  const all = model.rows(entity, [index.label]);
  const matching =
    next === undefined
      ? model.rowsPerValue(index)
      : counted.reduce((rows, one) => rows * selectivity(one), all);
  const rows = isInOrder ? Math.min(matching / 4, ORDERED_ROWS) : matching;
  // How much a range selects is unknown. A scan would be the worse mistake, so it is never chosen.
  const cost = Math.min(
    COST.seek + rows * COST.soughtRow,
    (all * COST.scannedNode) / (1.5 + counted.length / 2 + Number(isInOrder)),
  );
  const range = { index, equal: equal.map(bare), bounds: bounds.map(bare) };
  const step: Step = {
    op: "index-range",
    variable,
    range,
    isDescending: isInOrder && order.isDescending,
  };
  return [{ step, cost, rows, binds: [variable], counted }];
}

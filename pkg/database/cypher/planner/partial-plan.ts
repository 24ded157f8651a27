import type { Move, Target, WantedOrder } from "./access-paths.ts";
import { COST, type CostModel, type LabelSets, selectivity } from "./cost-model.ts";
import type { Assignment, Connection, Expr, Pattern, Seek, Step, Variable } from "./plan.ts";
import { sampledSelectivity } from "./sampled-selectivity.ts";
import { requiredLabels, type Sargable, seeksOf } from "./seeks.ts";
import { isVolatile, slotsIn, variablesIn } from "./traversal.ts";

/** What all partial plans of one pattern share. */
export interface PlanningContext {
  readonly model: CostModel;
  /** The labels that earlier clauses have required of a node. */
  readonly carried: (node: Variable) => LabelSets;
  /** The estimated input rows of one run of the pipeline. */
  readonly rows: number;
  /** The estimated runs of the pipeline that can share a hash table. */
  readonly runs: number;
  /** The slots that differ between input rows, or between those runs. */
  readonly varying: ReadonlySet<number>;
  /** A hash table that depends on no varying slot stays valid for all runs. */
  readonly keepsTables: boolean;
  /** Whether the steps after the pattern read a slot. */
  readonly isReadLater: (slot: number) => boolean;
  /** That of a later top-k sort. */
  readonly order?: WantedOrder | undefined;
  /** The pattern is the build side of a hash join. */
  readonly isJoined?: boolean;
  readonly usesUnions: boolean;
  readonly usesHashJoins: boolean;
}

/** Facts about a pattern that do not depend on the order in which it is matched. */
export class QueryGraph {
  readonly pattern: Pattern;
  readonly #context: PlanningContext;
  readonly #selectivities = new Map<Expr, number>();
  readonly #binds: ReadonlySet<number>;
  readonly #needs = new Map<object, readonly number[]>();
  readonly #seeks = new Map<Expr, Sargable>();
  readonly #labels = new Map<Variable, Target["labels"]>();

  constructor(pattern: Pattern, context: PlanningContext) {
    this.#context = context;
    this.pattern = pattern;
    this.#binds = new Set(pattern.binds.map(({ slot }) => slot));
  }

  binds(slot: number): boolean {
    return this.#binds.has(slot);
  }

  /** The slots of the pattern that must be bound before an expression or a connection is evaluated. */
  needs(part: Expr | Connection): readonly number[] {
    let needs = this.#needs.get(part);
    if (needs === undefined) {
      const own = isConnection(part) ? boundBy(part) : [];
      needs = slotsIn(part).filter(
        (slot) => this.#binds.has(slot) && !own.some((one) => one.slot === slot),
      );
      this.#needs.set(part, needs);
    }
    return needs;
  }

  seeks(predicate: Expr): Sargable {
    let seeks = this.#seeks.get(predicate);
    if (seeks === undefined) {
      seeks = seeksOf(predicate);
      this.#seeks.set(predicate, seeks);
    }
    return seeks;
  }

  labels(node: Variable): Target["labels"] {
    let labels = this.#labels.get(node);
    if (labels === undefined) {
      labels = this.pattern.predicates.flatMap((predicate) => {
        const names = requiredLabels(predicate, node);
        return names === undefined ? [] : { names, predicate };
      });
      this.#labels.set(node, labels);
    }
    return labels;
  }

  /** The labels that this pattern or an earlier clause requires of a node. */
  knownLabels(node: Variable): LabelSets {
    return [...this.labels(node).map(({ names }) => names), ...this.#context.carried(node)];
  }

  /** A node without labels is assumed to have those of the ends of its relationships. */
  likelyLabels(node: Variable): LabelSets {
    const known = this.knownLabels(node);
    if (known.length > 0) return known;
    return this.pattern.connections.flatMap((one) =>
      one.kind === "relationship" && (one.from === node || one.to === node)
        ? this.#context.model.endLabels(one, one.from === node)
        : [],
    );
  }

  /** The share of rows that a predicate keeps. Values are sampled only if there is a join order to choose. */
  selectivity(predicate: Expr): number {
    const { model, isJoined } = this.#context;
    const hasChoice = isJoined === true || this.pattern.nodes.length > 1;
    if (!hasChoice || !model.uses("value-statistics")) return selectivity(predicate);
    let share = this.#selectivities.get(predicate);
    if (share === undefined) {
      share = sampledSelectivity(predicate, ({ target, key }) =>
        target.holds === "node" ? model.values(this.likelyLabels(target), key) : [],
      );
      this.#selectivities.set(predicate, share);
    }
    return share;
  }

  /** A list or range is assumed to contain the value that another predicate gives its property. */
  isImplied(predicate: Expr, others: readonly Expr[]): boolean {
    const [own] = this.seeks(predicate).all;
    if (own?.by !== "property" || own.how === "equal") return false;
    const isFixed = ({ target, key, how }: Seek): boolean =>
      target === own.target && key === own.key && how === "equal";
    return others.some((other) => this.seeks(other).all.some(isFixed));
  }

  /** The ends of a connection that its inner predicates read, and so need before it starts. */
  endsNeeded(connection: Connection): readonly Variable[] {
    if (connection.kind === "selection") {
      const inner = connection.segments.map(({ part, edgePredicates, endPredicates }, at) => [
        part.kind === "repetition" ? part.forward : part.each,
        edgePredicates,
        endPredicates,
        at > 0 ? part.from : undefined,
      ]);
      return [connection.from, connection.to].filter(({ slot }) => variablesIn(inner).has(slot));
    }
    const inner = connection.kind === "repetition" ? connection.forward : connection.each;
    return inner === undefined
      ? []
      : [connection.from, connection.to].filter(({ slot }) => variablesIn(inner).has(slot));
  }
}

const isConnection = (part: Expr | Connection): part is Connection =>
  part.kind === "relationship" || part.kind === "repetition" || part.kind === "selection";

/** The variables that are bound once a connection has been matched. */
export function boundBy(connection: Connection): readonly Variable[] {
  const { from, to } = connection;
  if (connection.kind === "selection") return [from, to, ...connection.interior];
  const lists =
    connection.kind === "repetition" ? connection.lists.map(({ variable }) => variable) : [];
  return [from, to, connection.edge, ...lists];
}

/** Steps that match a part of a pattern, and what remains to be matched and tested. */
export class PartialPlan {
  steps: readonly Step[] = [];
  cost = 0;
  rows: number;
  connections: readonly Connection[];
  predicates: readonly Expr[];
  readonly graph: QueryGraph;
  #paths: readonly Assignment[];
  #known = new Set<number>();

  constructor(graph: QueryGraph, rows: number) {
    this.graph = graph;
    this.rows = rows;
    this.connections = graph.pattern.connections;
    this.predicates = graph.pattern.predicates;
    this.#paths = graph.pattern.paths;
  }

  copy(): PartialPlan {
    const copy = Object.assign(new PartialPlan(this.graph, this.rows), this);
    copy.#paths = this.#paths;
    copy.#known = new Set(this.#known);
    return copy;
  }

  isKnown(slot: number): boolean {
    return !this.graph.binds(slot) || this.#known.has(slot);
  }

  isReady(part: Expr | Connection): boolean {
    return this.graph.needs(part).every((slot) => this.#known.has(slot));
  }

  /** Appends a move, and after it whatever it makes possible. */
  apply(move: Move): this {
    const { connection, solved, counted = [] } = move;
    this.cost += this.rows * move.cost;
    this.rows *= move.rows;
    for (const { slot } of move.binds) this.#known.add(slot);
    this.connections = this.connections.filter((one) => one !== connection);
    this.predicates = this.predicates.filter((one) => one !== solved);
    this.#append(move.step);
    return this.filter(counted);
  }

  /** Tests the predicates whose variables are bound. Named paths are built only for rows that pass. */
  filter(counted: readonly Expr[] = []): this {
    this.#test((one) => this.isReady(one) && !isVolatile(one), counted);
    const assignments = this.#paths.filter(({ value }) => this.isReady(value));
    if (assignments.length === 0) return this;
    this.#paths = this.#paths.filter((one) => !assignments.includes(one));
    for (const { variable } of assignments) this.#known.add(variable.slot);
    this.#append({ op: "projection", assignments });
    return this.filter();
  }

  /** Volatile predicates are tested last, once per complete match. */
  finish(): this {
    this.#test(() => true, []);
    return this;
  }

  /** Marks a part of the pattern as matched by other steps. */
  take(part: Pattern): void {
    this.connections = this.connections.filter((one) => !part.connections.includes(one));
    this.predicates = this.predicates.filter((one) => !part.predicates.includes(one));
    this.#paths = this.#paths.filter((one) => !part.paths.includes(one));
  }

  #test(isDue: (predicate: Expr) => boolean, counted: readonly Expr[]): void {
    const predicates = this.predicates.filter(isDue);
    if (predicates.length === 0) return;
    this.predicates = this.predicates.filter((one) => !predicates.includes(one));
    this.cost += this.rows * predicates.length * COST.predicate;
    for (const one of predicates)
      if (!counted.includes(one) && !this.graph.isImplied(one, predicates))
        this.rows *= this.graph.selectivity(one);
    this.#append({ op: "filter", predicates });
  }

  #append(step: Step): void {
    this.steps = [...this.steps, { estimatedRows: this.rows, ...step }];
  }
}

import type {
  Adjacency,
  Assignment,
  Connection,
  Expr,
  Pattern,
  Pipeline,
  Selection,
  Step,
  StepOf,
  Variable,
} from "../planner/plan.ts";
import { requiredLabels, seeksOf } from "../planner/seeks.ts";
import { contains, isVolatile, transform, variablesIn } from "../planner/traversal.ts";
import { BOOLEAN } from "../types.ts";
import { isInfallibleTest } from "./infallible.ts";
import { type Condition, conditionOf, type Elements, elementsOf } from "./path-conditions.ts";

type Test = Condition["on"];

/** A predicate as tests during the search. */
interface Pushed {
  readonly parts: readonly Connection[];
  /** The pattern's own variables that are still to be tested. */
  readonly fixed: readonly Variable[];
  readonly test: Test;
  /** If false, the tests admit further paths, and the predicate stays. */
  readonly isExact: boolean;
  /** Raises the errors that the tests have deferred. */
  readonly rechecks: readonly Expr[];
}

/** Tests a predicate on all nodes or relationships of a path during the search, which it prunes. */
export function pathPredicates(pipeline: Pipeline): Pipeline {
  const steps = [...pipeline.steps];
  for (const [at, step] of steps.entries()) {
    if (step.op !== "match" || !step.pattern.connections.some(isSearch)) continue;
    const match = new Match(step.pattern);
    match.pushOwn();
    if (!isVolatile(step)) pushFilters(match, steps, at + 1);
    steps[at] = { ...step, pattern: match.pattern };
  }
  return { ...pipeline, steps: steps.filter((one) => one.op !== "filter" || one.predicates[0]) };
}

const isSearch = (part: Connection): boolean =>
  part.kind === "selection" || part.range !== undefined;

/** The filters that only projections separate from the pattern, as in `WITH p WHERE …`. */
function pushFilters(match: Match, steps: Step[], from: number): void {
  const aliases: Assignment[] = [];
  const computed: Variable[] = [];
  for (let at = from; at < steps.length; at += 1) {
    const step = steps[at] as Step;
    if ((step.op !== "filter" && step.op !== "projection") || isVolatile(step)) return;
    if (step.op === "filter") {
      const predicates = step.predicates.flatMap((given) => {
        const predicate = inlined(given, aliases);
        return (uses(predicate, computed) ? undefined : match.push(predicate)) ?? given;
      });
      steps[at] = { ...step, predicates };
    } else
      for (const { variable, value } of step.assignments) {
        if (value.kind === "variable") aliases.push({ variable, value: inlined(value, aliases) });
        else computed.push(variable);
      }
  }
}

class Match {
  pattern: Pattern;

  constructor(pattern: Pattern) {
    this.pattern = pattern;
  }

  pushOwn(): void {
    const given = this.pattern.predicates;
    for (const predicate of given) {
      const rest = this.push(predicate);
      if (rest === undefined) continue;
      const others = this.pattern.predicates.filter((one) => one !== predicate);
      this.pattern = { ...this.pattern, predicates: [...others, ...rest] };
    }
    const added: Expr[] = [];
    const connections = this.pattern.connections.map((one) =>
      one.kind === "selection"
        ? one.predicates.reduce((own, next) => this.#pushInto(own, next, added), one)
        : one,
    );
    this.#update(connections, added);
  }

  /** @returns what replaces the predicate; undefined if it cannot prune */
  push(predicate: Expr): readonly Expr[] | undefined {
    const { connections, paths } = this.pattern;
    const pushed = push(predicate, connections, paths, this.#unknown(false));
    if (pushed === undefined) return undefined;
    this.#update(pushed.parts, pushed.fixed.flatMap(pushed.test));
    return pushed.isExact ? pushed.rechecks : [predicate];
  }

  /** @param added - receives the predicates that apply after the selection */
  #pushInto(selection: Selection, predicate: Expr, added: Expr[]): Selection {
    const { segments, paths, interior, predicates } = selection;
    const parts = segments.map(({ part }) => part);
    const pushed = push(predicate, parts, paths, this.#unknown(true));
    if (pushed === undefined) return selection;
    const { fixed, test, isExact, rechecks } = pushed;
    const on = (one: Variable): readonly Expr[] =>
      fixed.includes(one) && interior.includes(one) ? test(one) : [];
    added.push(...fixed.filter((one) => !interior.includes(one)).flatMap(test), ...rechecks);
    return {
      ...selection,
      segments: segments.map((segment, at) => ({
        ...segment,
        part: pushed.parts[at] as typeof segment.part,
        edgePredicates: [...segment.edgePredicates, ...on(segment.part.edge)],
        endPredicates: [...segment.endPredicates, ...on(segment.part.to)],
      })),
      predicates: isExact ? predicates.filter((one) => one !== predicate) : predicates,
    };
  }

  #update(connections: readonly Connection[], added: readonly Expr[]): void {
    const predicates = [...this.pattern.predicates, ...added];
    this.pattern = { ...this.pattern, connections, predicates };
  }

  /**
   * The variables that a test must not use. It would have them bound before the search, which can
   * multiply the searches. That does not happen for a node without a connection, nor for the only
   * one at which the pattern can start; and for a selection, the alternative is exponential.
   */
  #unknown(isForSelection: boolean): readonly Variable[] {
    const { binds, nodes, connections, predicates } = this.pattern;
    const interior = connections.flatMap((one) => (one.kind === "selection" ? one.interior : []));
    const isConnected = (node: Variable): boolean =>
      connections.some(({ from, to }) => from === node || to === node);
    const sought = predicates
      .flatMap((one) => seeksOf(one).all)
      .flatMap(({ how, target }) => (how === "equal" ? target : []));
    const starts = nodes.filter(
      (node) => isConnected(node) && (!binds.includes(node) || sought.includes(node)),
    );
    const isKnown = (node: Variable): boolean =>
      isForSelection || !isConnected(node) || (starts.length === 1 && starts[0] === node);
    return binds.filter((one) => !nodes.includes(one) || interior.includes(one) || !isKnown(one));
  }
}

function push(
  given: Expr,
  parts: readonly Connection[],
  paths: readonly Assignment[],
  unknown: readonly Variable[],
): Pushed | undefined {
  const predicate = inlined(given, paths);
  const condition = conditionOf(predicate);
  const found = condition && elementsOf(condition.list, parts);
  if (condition === undefined || found === undefined) return undefined;
  const { elements, on } = withoutEnds(found, condition.on, unknown);
  const probe: Variable = { kind: "variable", name: "", slot: -1, holds: "node", type: BOOLEAN };
  if (uses(on(probe), unknown)) return undefined;
  const test: Test = (element) =>
    on(element).map((operand) =>
      isInfallibleTest(operand) ? operand : { kind: "lenient", operand, type: BOOLEAN, at: 0 },
    );
  const isExact = found.between === undefined;
  const canFail = contains(test(probe), ({ kind }) => kind === "lenient");
  const recheck: Expr = { kind: "recheck", operand: predicate, type: BOOLEAN, at: 0 };
  return {
    ...restricted(parts, elements, test),
    test,
    isExact,
    rechecks: isExact && canFail ? [recheck] : [],
  };
}

/** The inner nodes of a path are among those that precede a relationship, and those that follow one. */
function withoutEnds(
  elements: Elements,
  on: Test,
  unknown: readonly Variable[],
): { readonly elements: Elements; readonly on: Test } {
  if (elements.between === undefined) return { elements, on };
  const [first, last] = elements.between;
  const [role, end] = unknown.includes(first)
    ? (["last", last] as const)
    : (["first", first] as const);
  const binary = (operator: "=" | "OR", left: Expr, right: Expr): Expr => ({
    kind: "binary",
    operator,
    left,
    right,
    type: BOOLEAN,
    at: 0,
  });
  return {
    elements: { ...elements, roles: [role] },
    on: (node) => on(node).map((one) => binary("OR", binary("=", node, end), one)),
  };
}

function restricted(
  given: readonly Connection[],
  { edges, roles, nodes = [], grouped }: Elements,
  test: Test,
): Pick<Pushed, "parts" | "fixed"> {
  const fixed = new Set(nodes);
  const parts = given.map((part): Connection => {
    if (part.kind === "selection" || !edges.includes(part.edge)) return part;
    if (part.kind === "repetition") {
      const inner = { edges: part.edges, roles, nodes: grouped ? [grouped] : [] };
      const restrict = (pipeline: Pipeline): Pipeline => {
        const { pattern: group } = pipeline.steps[0] as StepOf<"match">;
        const own = restricted(group.connections, inner, test);
        const predicates = [...group.predicates, ...own.fixed.flatMap(test)];
        const pattern = { ...group, connections: own.parts, predicates };
        return { ...pipeline, steps: [{ op: "match", pattern }] };
      };
      return { ...part, forward: restrict(part.forward), backward: restrict(part.backward) };
    }
    const { each, edge, from, to } = part;
    if (each === undefined) {
      for (const role of roles) fixed.add({ edge, first: from, last: to }[role]);
      return part;
    }
    const predicates = [...each.predicates, ...roles.flatMap((role) => test(each[role]))];
    const types = predicates.reduce((own, one) => narrowed(own, one, each.edge), part.types);
    return { ...part, types, each: { ...each, predicates } };
  });
  return { parts, fixed: [...fixed] };
}

/** The types that a search has to read, given a predicate on each relationship. */
function narrowed(types: Adjacency["types"], predicate: Expr, edge: Variable): Adjacency["types"] {
  const required = requiredLabels(predicate, edge) ?? typesIn(predicate, edge) ?? [];
  const common = required.filter((type) => types?.includes(type) ?? true);
  return common.length > 0 ? [...new Set(common)] : types;
}

/** For `type(r) = 'A'` and `type(r) IN ['A', 'B']`. */
function typesIn(predicate: Expr, edge: Variable): readonly string[] | undefined {
  if (predicate.kind !== "binary") return undefined;
  const { operator, left, right } = predicate;
  if (left.kind !== "call" || left.name !== "type" || left.arguments[0] !== edge) return undefined;
  const constant = (one: Expr): unknown => (one.kind === "literal" ? one.value : undefined);
  const value = right.kind === "list" ? right.items.map(constant) : constant(right);
  const names = operator === "=" ? [value] : operator === "IN" && value;
  return Array.isArray(names) && names.every((one) => typeof one === "string") ? names : undefined;
}

const inlined = (tree: Expr, definitions: readonly Assignment[]): Expr =>
  transform(tree, (part) => definitions.find(({ variable }) => variable === part)?.value);

const uses = (tree: object, variables: readonly Variable[]): boolean =>
  variables.some(({ slot }) => variablesIn(tree).has(slot));

import { repetitionsWithin } from "../planner/length-limits.ts";
import type {
  Assignment,
  Connection,
  Expr,
  LengthLimit,
  LengthRange,
  Pattern,
  Pipeline,
  Segment,
  Selection,
  Step,
  Variable,
} from "../planner/plan.ts";
import { contains, isVolatile, transform, variablesIn } from "../planner/traversal.ts";

type Part = Segment["part"];

/** A length, as `added` plus the repetitions of some parts, each times its factor. */
interface Measure {
  readonly added: number;
  readonly factors: ReadonlyMap<Part, number>;
}

/** Turns an upper bound on the length of a path into the maximum of its quantifiers. */
export function lengthBounds(pipeline: Pipeline): Pipeline {
  const steps = [...pipeline.steps];
  for (const [at, step] of steps.entries()) {
    if (step.op !== "match") continue;
    if (!step.pattern.connections.flatMap(partsOf).some(({ range }) => range) || isVolatile(step))
      continue;
    const bounds = new Bounds(step.pattern);
    for (let later = at + 1; later < steps.length; later += 1) {
      const next = steps[later] as Step;
      if ((next.op !== "filter" && next.op !== "projection") || isVolatile(next)) break;
      if (next.op === "projection") bounds.define(next.assignments);
      else steps[later] = { ...next, predicates: bounds.take(next.predicates) };
    }
    steps[at] = { ...step, pattern: bounds.finish() };
  }
  return { ...pipeline, steps: steps.filter((one) => one.op !== "filter" || one.predicates[0]) };
}

const partsOf = (connection: Connection): readonly Part[] =>
  connection.kind === "selection" ? connection.segments.map(({ part }) => part) : [connection];

/** The bounds that predicates put on the parts of one pattern. */
class Bounds {
  readonly #pattern: Pattern;
  readonly #selections: readonly Selection[];
  readonly #definitions = new Map<object, Expr>();
  /** The variables that are bound only by the pattern or after it. */
  readonly #unknown: Variable[];
  readonly #ranges = new Map<Part, LengthRange>();

  constructor(pattern: Pattern) {
    this.#pattern = pattern;
    this.#selections = pattern.connections.filter((one) => one.kind === "selection");
    this.#unknown = [...pattern.binds];
    for (const { paths } of [pattern, ...this.#selections]) this.define(paths);
  }

  define(assignments: readonly Assignment[]): void {
    for (const { variable, value } of assignments) {
      this.#definitions.set(variable, value);
      this.#unknown.push(variable);
    }
  }

  /**
   * @param selection - the one before which the predicates apply
   * @returns those that must still be tested
   */
  take(predicates: readonly Expr[], selection?: Selection): Expr[] {
    return predicates.filter((predicate) => {
      const enforced = comparisonsOf(predicate).filter((one) => this.#apply(one, selection));
      return enforced.length === 0 || predicate.kind !== "binary" || predicate.operator === "=";
    });
  }

  finish(): Pattern {
    const predicates = this.take(this.#pattern.predicates);
    const tested = this.#pattern.connections.map((one) =>
      one.kind === "selection" ? { ...one, predicates: this.take(one.predicates, one) } : one,
    );
    const connections = transform(tested, (part: object) => {
      const range = this.#ranges.get(part as Part);
      return range && { ...part, range };
    });
    return { ...this.#pattern, connections, predicates };
  }

  /** @returns whether every match now satisfies the comparison */
  #apply({ length, bound, isStrict }: Comparison, selection: Selection | undefined): boolean {
    const measure = this.#measure(length);
    const isKnown = !this.#unknown.some(({ slot }) => variablesIn(bound).has(slot));
    if (!measure || !isKnown || contains(bound, ({ kind }) => kind === "subquery")) return false;
    const { added, factors } = measure;
    // Paths are selected in order of their whole length, so only a bound on that may move inside.
    const changes = (one: Selection): boolean =>
      one !== selection &&
      partsOf(one).some((part) => factors.has(part)) &&
      !partsOf(one).every((part) => factors.has(part));
    if (this.#selections.some(changes)) return false;
    const least = [...factors].reduce(
      (sum, [{ range }, factor]) => sum + factor * (range?.min ?? 1),
      added,
    );
    let limited = 0;
    for (const [part, factor] of factors) {
      const range = this.#ranges.get(part) ?? part.range;
      if (range === undefined) continue;
      const others = least - factor * range.min;
      this.#ranges.set(part, withLimit(range, { bound, isStrict, others, factor }));
      limited += 1;
    }
    return limited === 1 && (bound.kind === "literal" || bound.kind === "parameter");
  }

  #resolved(expression: Expr | undefined): Expr | undefined {
    const value = expression && this.#definitions.get(expression);
    return value === undefined ? expression : this.#resolved(value);
  }

  /** For `length(p)`, and the size of `nodes(p)`, `relationships(p)` or a list of the pattern. */
  #measure(given: Expr): Measure | undefined {
    const call = this.#resolved(given);
    if (call?.kind !== "call") return undefined;
    const list = this.#resolved(call.arguments[0]);
    if (call.name === "length") return this.#ofPath(list, 0);
    if (call.name !== "size") return undefined;
    if (list?.kind === "call" && (list.name === "nodes" || list.name === "relationships"))
      return this.#ofPath(this.#resolved(list.arguments[0]), list.name === "nodes" ? 1 : 0);
    const part = this.#parts().find((one) =>
      one.kind === "repetition"
        ? one.lists.some(({ variable }) => variable === list)
        : one.edge === list,
    );
    return part && { added: 0, factors: new Map([[part, 1]]) };
  }

  #ofPath(path: Expr | undefined, added: number): Measure | undefined {
    if (path?.kind !== "path") return undefined;
    const factors = new Map<Part, number>();
    for (const edge of path.edges) {
      const part = this.#parts().find((one) => one.edge === edge);
      if (part === undefined || factors.has(part)) return undefined;
      if (part.kind === "repetition" && part.edges.some(({ holds }) => holds !== "edge"))
        return undefined;
      factors.set(part, part.kind === "repetition" ? part.edges.length : 1);
    }
    return { added, factors };
  }

  /** Relationships that an earlier clause has bound are not searched. */
  #parts(): readonly Part[] {
    const { connections, binds } = this.#pattern;
    return connections.flatMap(partsOf).filter(({ edge }) => binds.includes(edge));
  }
}

function withLimit(range: LengthRange, limit: LengthLimit): LengthRange {
  const max = limit.bound.kind === "literal" ? repetitionsWithin(limit, limit.bound.value) : -1;
  if (max >= range.min) return { ...range, max: Math.min(range.max, max) };
  return { ...range, limits: [...(range.limits ?? []), limit] };
}

/** `length <= bound`, or `<` if it is strict. */
interface Comparison {
  readonly length: Expr;
  readonly bound: Expr;
  readonly isStrict: boolean;
}

/** The comparisons that a predicate implies. */
function comparisonsOf(predicate: Expr): Comparison[] {
  const of = (operator: string, left: Expr, right: Expr): Comparison[] => [
    ...(["<", "<=", "="].includes(operator)
      ? [{ length: left, bound: right, isStrict: operator === "<" }]
      : []),
    ...([">", ">=", "="].includes(operator)
      ? [{ length: right, bound: left, isStrict: operator === ">" }]
      : []),
  ];
  if (predicate.kind === "binary") return of(predicate.operator, predicate.left, predicate.right);
  if (predicate.kind !== "comparison") return [];
  const { operators, operands } = predicate;
  return operators.flatMap((operator, at) =>
    of(operator, operands[at] as Expr, operands[at + 1] as Expr),
  );
}

import { syntaxError } from "../errors.ts";
import type {
  EdgePattern,
  Expression,
  GroupPattern,
  LabelExpression,
  NodePattern,
  PathPattern,
} from "../parser/ast.ts";
import type {
  Assignment,
  Expr,
  Holds,
  Pattern,
  Pipeline,
  Relationship,
  Repetition,
  Variable,
} from "../planner/plan.ts";
import { conjuncts, isVolatile, variablesIn } from "../planner/traversal.ts";
import { BOOLEAN, canBe, EDGE, listOf, NODE, PATH, type StaticType } from "../types.ts";
import { type Binder, pipeline } from "./binder.ts";
import { property } from "./expressions.ts";
import { bindLabels, labelPredicates } from "./labels.ts";
import { bindSelection, type SelectivePattern } from "./path-selection.ts";
import type { Scope } from "./scope.ts";

/** The variables of one path pattern, from left to right. */
export interface PathElements {
  readonly nodes: readonly Variable[];
  readonly edges: readonly Variable[];
}

/** Turns the patterns and WHERE of one MATCH into a query graph. */
export function bindPatterns(
  b: Binder,
  patterns: readonly PathPattern[],
  where: Expression | undefined,
  scope: Scope,
  isRepeatable = false,
): { readonly pattern: Pattern; readonly elements: readonly PathElements[] } {
  const reader = new PatternReader(b, scope, isRepeatable);
  // A variable that a selective pattern shares with another one is bound before the selection.
  const ordered = [...patterns.filter((one) => !isSelective(one)), ...patterns.filter(isSelective)];
  const elements = ordered.map((pattern) => reader.path(pattern));
  return { pattern: reader.finish(where), elements };
}

const isSelective = ({ selector, shortest, edges }: PathPattern): boolean =>
  shortest !== undefined || (selector !== undefined && edges.length > 0);

type Part = Relationship | Repetition;

/** A selective pattern's ranges in the reader's lists. */
interface PendingSelection extends Pick<SelectivePattern, "pattern" | "paths" | "interior"> {
  readonly firstPart: number;
  /** The range of its own predicates, known once they are bound. */
  readonly own: { from: number; to: number };
}

/** Variables are declared from left to right, and predicates are bound when all are known. */
class PatternReader {
  readonly #binds = new Set<Variable>();
  readonly #nodes = new Set<Variable>();
  readonly #parts: Part[] = [];
  readonly #paths: Assignment[] = [];
  readonly #edgeNames = new Set<Variable>();
  #predicates: Expr[] = [];
  readonly #isRepeatable: boolean;
  readonly #selections: PendingSelection[] = [];
  readonly #b: Binder;
  readonly #scope: Scope;
  readonly #later: (() => void)[] = [];

  constructor(b: Binder, scope: Scope, isRepeatable: boolean) {
    this.#b = b;
    this.#scope = scope;
    this.#isRepeatable = isRepeatable;
  }

  /** @param isGroup - its end nodes need variables of their own, which each repetition sets */
  path(pattern: PathPattern, isGroup = false): PathElements {
    if (pattern.shortest !== undefined && pattern.edges.length !== 1) {
      const message = "shortestPath(…) takes a pattern of exactly one relationship: (a)-[*]->(b)";
      throw syntaxError("InvalidArgumentType", message, pattern.at);
    }
    if (!isSelective(pattern)) {
      const elements = this.#elements(pattern, isGroup);
      this.#paths.push(...elements.paths);
      return elements;
    }
    const [before, firstPart] = [new Set(this.#binds), this.#parts.length];
    const own = { from: 0, to: 0 };
    this.#later.push(() => (own.from = this.#predicates.length));
    const elements = this.#elements(pattern, isGroup);
    this.#later.push(() => (own.to = this.#predicates.length));
    for (const end of [elements.nodes[0], elements.nodes.at(-1)]) before.add(end as Variable);
    const interior = [...this.#binds].filter((variable) => !before.has(variable));
    this.#selections.push({ pattern, paths: elements.paths, interior, firstPart, own });
    return elements;
  }

  finish(where: Expression | undefined): Pattern {
    for (const bind of this.#later) bind();
    const inline = this.#predicates.length;
    this.#where(where);
    const all = this.#predicates;
    const isRepeatable = this.#isRepeatable;
    const selections = this.#selections.toReversed().map((pending) => {
      const { pattern, interior, firstPart, own } = pending;
      // WHERE filters the result of a selector, but decides what a shortest path function finds.
      const outer = pattern.shortest === undefined ? [] : all.slice(inline);
      const predicates = [
        ...all.slice(own.from, own.to),
        ...outer.filter((one) => !isVolatile(one) && this.#predicates.includes(one)),
      ].filter((one) => interior.some(({ slot }) => variablesIn(one).has(slot)));
      this.#predicates = this.#predicates.filter((one) => !predicates.includes(one));
      const parts = this.#parts.splice(firstPart);
      return bindSelection(this.#b, { ...pending, parts, predicates, isRepeatable }, this.#scope);
    });
    return {
      binds: [...this.#binds],
      nodes: [...this.#nodes],
      connections: [...this.#parts, ...selections.reverse()],
      paths: this.#paths,
      predicates: [...(isRepeatable ? [] : uniqueness(this.#parts)), ...this.#predicates],
    };
  }

  #elements(
    pattern: PathPattern,
    isGroup: boolean,
  ): PathElements & { readonly paths: readonly Assignment[] } {
    const first = this.#node(pattern.nodes[0] as NodePattern, isGroup);
    const nodes = [first];
    if (pattern.edges.length === 0 && !this.#binds.has(first))
      this.#predicates.push({
        kind: "is-null",
        operand: first,
        negated: true,
        type: BOOLEAN,
        at: pattern.at,
      });
    const edges = pattern.edges.map((edge, at) => {
      if (this.#isRepeatable && edge.range?.max === Infinity) throw unbounded(edge.at);
      const variable =
        "group" in edge ? undefined : this.#edgeVariable(edge, pattern.shortest !== undefined);
      nodes.push(
        this.#node(
          pattern.nodes[at + 1] as NodePattern,
          isGroup && at === pattern.edges.length - 1,
        ),
      );
      const [from, to] = nodes.slice(-2) as [Variable, Variable];
      if ("group" in edge) return this.#group(edge, from, to);
      this.#relationship(edge, variable as Variable, from, to);
      return variable as Variable;
    });
    const paths = [pattern.subpath?.variable, pattern.variable].flatMap((name) => {
      if (name === undefined) return [];
      if (this.#scope.isDeclared(name)) throw alreadyBound(name, pattern.at);
      return {
        variable: this.#declare(name, PATH, "value"),
        value: pathOf({ nodes, edges }, pattern.at),
      };
    });
    this.#later.push(() => this.#where(pattern.subpath?.where));
    return { nodes, edges, paths };
  }

  #where(where: Expression | undefined): void {
    if (where !== undefined)
      this.#predicates.push(...conjuncts(this.#b.predicate(where, this.#scope)));
  }

  #declare(name: string | undefined, type: StaticType, holds: Holds): Variable {
    const scope = this.#scope;
    const variable = name
      ? scope.declare(name, type, holds)
      : scope.frame.variable("", type, holds);
    this.#binds.add(variable);
    return variable;
  }

  /** A new variable that must equal a known one. The planner finds its value by that predicate. */
  #copyOf(known: Variable, type: StaticType, holds: Holds, at: number): Variable {
    const copy = this.#scope.frame.variable(known.name, type, holds);
    this.#binds.add(copy);
    this.#later.push(() => this.#predicates.push(equality(copy, known, at)));
    return copy;
  }

  #node(pattern: NodePattern, needsCopy: boolean): Variable {
    refuseParameter(pattern.properties);
    const { variable: name, labels, at } = pattern;
    const known = name === undefined ? undefined : this.#scope.peek(name);
    if (known !== undefined && !canBe(known.type, ["node"])) throw typeConflict(known, "node", at);
    const isUsable = known?.holds === "node" && !needsCopy;
    const node =
      known === undefined
        ? this.#declare(name, NODE, "node")
        : isUsable
          ? known
          : this.#copyOf(known, NODE, "node", at);
    this.#nodes.add(node);
    this.#later.push(() => {
      this.#predicates.push(...this.#elementPredicates(node, labels, pattern));
      this.#where(pattern.where);
    });
    return node;
  }

  #elementPredicates(
    element: Variable,
    labels: LabelExpression | undefined,
    { properties, at }: NodePattern | EdgePattern,
  ): Expr[] {
    const bind = (value: Expression): Expr => this.#b.expression(value, this.#scope);
    const predicates =
      labels === undefined
        ? []
        : labelPredicates(element, bindLabels(this.#b, labels, this.#scope), true, at);
    if (properties?.kind === "map") {
      for (const { key, value } of properties.entries)
        predicates.push(equality(property(element, key, at), bind(value), at));
    } else if (properties !== undefined)
      predicates.push({
        kind: "has-properties",
        target: element,
        map: bind(properties),
        type: BOOLEAN,
        at,
      });
    return predicates;
  }

  #edgeVariable(edge: EdgePattern, isInFunction: boolean): Variable {
    refuseParameter(edge.properties);
    const { variable: name, at } = edge;
    const [type, holds] =
      edge.range !== undefined || isInFunction
        ? ([listOf(EDGE), "edges"] as const)
        : ([EDGE, "edge"] as const);
    const known = name === undefined ? undefined : this.#scope.peek(name);
    if (known !== undefined && this.#edgeNames.has(known)) {
      const message = `Cannot use the same relationship variable '${name}' for multiple relationships`;
      throw syntaxError("RelationshipUniquenessViolation", message, at);
    }
    if (known !== undefined && !canBe(known.type, [type.kind]))
      throw typeConflict(known, "relationship", at);
    const variable =
      known === undefined ? this.#declare(name, type, holds) : this.#copyOf(known, type, holds, at);
    this.#edgeNames.add(known ?? variable);
    return variable;
  }

  #relationship(pattern: EdgePattern, edge: Variable, from: Variable, to: Variable): void {
    const types = pattern.types && plainTypes(pattern.types);
    const tested = types === undefined ? pattern.types : undefined;
    const range = edge.holds === "edges" ? (pattern.range ?? { min: 1, max: 1 }) : undefined;
    const [{ direction }, isRepeatable] = [pattern, this.#isRepeatable];
    const part: Relationship = {
      kind: "relationship",
      edge,
      from,
      to,
      direction,
      types,
      range,
      each: undefined,
      isRepeatable,
    };
    const position = this.#parts.push(part) - 1;
    this.#later.push(() => {
      if (range === undefined) {
        this.#predicates.push(...this.#elementPredicates(edge, tested, pattern));
        this.#where(pattern.where);
        return;
      }
      const inner = this.#scope.inner();
      const one = inner.declare(pattern.variable ?? " edge", EDGE, "edge");
      const predicates = this.#elementPredicates(one, tested, pattern);
      if (pattern.where !== undefined) predicates.push(this.#b.predicate(pattern.where, inner));
      const first = inner.frame.variable("", NODE, "node");
      const last = inner.frame.variable("", NODE, "node");
      this.#parts[position] = { ...part, each: { edge: one, first, last, predicates } };
    });
  }

  /** Inside, the group's variables are single entities. Outside, they have an item per repetition. */
  #group({ group, where, range, at }: GroupPattern, from: Variable, to: Variable): Variable {
    if (group.edges.length === 0) {
      const message = "A group that repeats needs a relationship: ((a)-->(b))+";
      throw syntaxError("UnexpectedSyntax", message, at);
    }
    const inner = this.#scope.inner();
    const isRepeatable = this.#isRepeatable;
    const reader = new PatternReader(this.#b, inner, isRepeatable);
    const { nodes, edges } = reader.path(group, true);
    const pattern = reader.finish(where);
    const [first, last] = [nodes[0], nodes.at(-1)] as [Variable, Variable];
    const edge = this.#declare(undefined, listOf(EDGE), "edges");
    const lists = inner.names.flatMap((name) => {
      const value = inner.peek(name) as Variable;
      return pattern.binds.includes(value)
        ? { variable: this.#declare(name, listOf(value.type), "value"), value }
        : [];
    });
    const outputs = [first, last, ...edges, ...lists.map(({ value }) => value)];
    const [forward, backward] = [first, last].map((known) => {
      const binds = pattern.binds.filter((variable) => variable !== known);
      return pipeline([{ op: "match", pattern: { ...pattern, binds } }], outputs);
    }) as [Pipeline, Pipeline];
    this.#parts.push({
      kind: "repetition",
      edge,
      from,
      to,
      range,
      first,
      last,
      edges,
      forward,
      backward,
      lists,
      isRepeatable,
    });
    return edge;
  }
}

export function pathOf({ nodes, edges }: PathElements, at: number): Expr {
  return { kind: "path", start: nodes[0] as Variable, edges, type: PATH, at };
}

function equality(left: Expr, right: Expr, at: number): Expr {
  return { kind: "binary", operator: "=", left, right, type: BOOLEAN, at };
}

/** One MATCH uses a relationship at most once. Parts of different types cannot share one. */
function uniqueness(parts: readonly Part[]): Expr[] {
  const typesOf = (part: Part): readonly string[] | undefined =>
    part.kind === "relationship" ? part.types : undefined;
  return parts.flatMap((part, at) =>
    parts
      .slice(0, at)
      .filter(
        (other) => typesOf(part)?.some((type) => typesOf(other)?.includes(type) ?? true) ?? true,
      )
      .map(
        (other): Expr => ({
          kind: "disjoint",
          left: other.edge,
          right: part.edge,
          type: BOOLEAN,
          at: 0,
        }),
      ),
  );
}

export function typeConflict(known: Variable, wanted: string, at: number): Error {
  const message = `Variable \`${known.name}\` is a ${known.type.kind} already and cannot be a ${wanted}`;
  return syntaxError("VariableTypeConflict", message, at);
}

export function alreadyBound(name: string, at: number): Error {
  return syntaxError("VariableAlreadyBound", `Variable \`${name}\` already declared`, at);
}

function unbounded(at: number): Error {
  const message = "REPEATABLE ELEMENTS needs an upper bound on every quantifier, such as {1,5}";
  return syntaxError("UnexpectedSyntax", message, at);
}

function refuseParameter(properties: Expression | undefined): void {
  if (properties?.kind !== "parameter") return;
  const message = `A pattern cannot take all its properties from a parameter: write {name: $${properties.name}.name}`;
  throw syntaxError("InvalidParameterUse", message, properties.at);
}

/** `A|B` as a list; undefined for anything that has to be tested. */
function plainTypes(expression: LabelExpression): readonly string[] | undefined {
  if (expression.kind === "name") return [expression.name];
  if (expression.kind !== "or") return undefined;
  const names = expression.operands.map((one) => (one.kind === "name" ? one.name : undefined));
  return names.includes(undefined) ? undefined : [...new Set(names as string[])];
}

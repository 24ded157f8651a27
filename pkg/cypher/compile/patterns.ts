import { type EdgeValue, equals, isMap, NodeValue, type Value } from "../../values/index.js";
import { syntaxError } from "../errors.js";
import { findMatches } from "../match/find.js";
import type { Condition, EdgeSpec, MatchSpec, NodeSpec, PathSpec, Seek } from "../match/spec.js";
import type {
  CallExpression,
  ComparisonOperator,
  EdgePattern,
  Expression,
  GroupPattern,
  LabelExpression,
  NodePattern,
  PathPattern,
} from "../parser/ast.js";
import type { Row, Running } from "../run/running.js";
import { propertyOf } from "./access.js";
import type { Compiler, Evaluate } from "./compiler.js";
import { describeExpression, describeLabels } from "./describe.js";
import { truth } from "./failures.js";
import { labelTest } from "./labels.js";
import { namesIn } from "./names.js";
import { compileSelection, type SelectivePattern } from "./path-selection.js";
import type { Binding, Scope } from "./scope.js";
import { EDGE, listOf, NODE, PATH, type StaticType } from "./types.js";
import { isVolatile } from "./volatility.js";

/** Turns the patterns and WHERE of one MATCH into what the planner works with. */
export function compilePatterns(
  c: Compiler,
  patterns: readonly PathPattern[],
  where: Expression | undefined,
  scope: Scope,
  isRepeatable = false,
): MatchSpec {
  const reader = new PatternReader(c, scope, isRepeatable);
  // A variable that a selective pattern shares with another one is bound before the selection.
  for (const pattern of patterns) if (!isSelective(pattern)) reader.path(pattern);
  for (const pattern of patterns) if (isSelective(pattern)) reader.path(pattern);
  reader.finish(where);
  return reader;
}

const isSelective = ({ selector, shortest, edges }: PathPattern): boolean =>
  shortest !== undefined || (selector !== undefined && edges.length > 0);

/** A selective pattern's ranges in the reader's lists. */
interface PendingSelection extends Pick<SelectivePattern, "pattern" | "paths" | "interior"> {
  readonly firstEdge: number;
  /** The range of its own predicates in `conditions`, known once they are compiled. */
  readonly predicates: { from: number; to: number };
}

/** Variables are declared from left to right; conditions are compiled when all are known. */
class PatternReader implements MatchSpec {
  readonly fills = new Set<number>();
  readonly nodes = new Map<number, NodeSpec>();
  readonly edges: EdgeSpec[] = [];
  readonly paths: PathSpec[] = [];
  conditions: Condition[] = [];
  readonly isRepeatable: boolean;
  readonly #selections: PendingSelection[] = [];
  readonly #c: Compiler;
  readonly #scope: Scope;
  readonly #later: (() => void)[] = [];

  constructor(c: Compiler, scope: Scope, isRepeatable: boolean) {
    this.#c = c;
    this.#scope = scope;
    this.isRepeatable = isRepeatable;
  }

  path(pattern: PathPattern): void {
    if (pattern.shortest !== undefined && pattern.edges.length !== 1) {
      const message = "shortestPath(…) takes a pattern of exactly one relationship: (a)-[*]->(b)";
      throw syntaxError("InvalidArgumentType", message, pattern.at);
    }
    if (!isSelective(pattern)) {
      this.paths.push(...this.#elements(pattern).paths);
      return;
    }
    const [before, firstEdge] = [new Set(this.fills), this.edges.length];
    const predicates = { from: 0, to: 0 };
    this.#later.push(() => (predicates.from = this.conditions.length));
    const { paths, nodes } = this.#elements(pattern);
    this.#later.push(() => (predicates.to = this.conditions.length));
    for (const end of [nodes[0], nodes.at(-1)]) before.add(end as number);
    const interior = new Set([...this.fills].filter((slot) => !before.has(slot)));
    this.#selections.push({ pattern, paths, interior, firstEdge, predicates });
  }

  /** @returns the slots of the pattern's nodes, and its named paths */
  #elements(pattern: PathPattern): { nodes: readonly number[]; paths: readonly PathSpec[] } {
    const nodes = [this.#node(pattern.nodes[0] as NodePattern)];
    if (pattern.edges.length === 0) this.#requireNode(nodes[0] as number);
    const edges = pattern.edges.map((edge, at) => {
      if (this.isRepeatable && edge.range?.max === Infinity) throw unbounded(edge.at);
      const slot = "group" in edge ? undefined : this.#edgeSlot(edge);
      nodes.push(this.#node(pattern.nodes[at + 1] as NodePattern));
      const [from, to] = nodes.slice(-2) as [number, number];
      if ("group" in edge) return this.#group(edge, from, to);
      this.#edge(edge, slot as number, from, to, pattern.shortest !== undefined);
      return slot as number;
    });
    const paths = [pattern.subpath?.variable, pattern.variable].flatMap((name) => {
      if (name === undefined) return [];
      if (this.#scope.isDeclared(name)) throw alreadyBound(name, pattern.at);
      const { slot } = this.#scope.declare(name, PATH);
      this.fills.add(slot);
      for (const node of nodes) (this.nodes.get(node) as NodeSpec).inPath = true;
      return { slot, nodes, edges };
    });
    this.#later.push(() => this.#where(pattern.subpath?.where));
    return { nodes, paths };
  }

  finish(where: Expression | undefined): void {
    for (const compile of this.#later) compile();
    const inline = this.conditions.length;
    this.#where(where);
    const all = this.conditions;
    const selected = this.#selections.toReversed().map((pending) => {
      const { pattern, interior, firstEdge, predicates } = pending;
      // WHERE filters the result of a selector, but decides what a shortest path function finds.
      const outer = pattern.shortest === undefined ? [] : all.slice(inline);
      const conditions = [
        ...all.slice(predicates.from, predicates.to),
        ...outer.filter((one) => !one.isVolatile && this.conditions.includes(one)),
      ].filter(({ slots }) => slots.some((slot) => interior.has(slot)));
      this.conditions = this.conditions.filter((one) => !conditions.includes(one));
      const edges = this.edges.splice(firstEdge);
      const selective = { ...pending, edges, conditions, isRepeatable: this.isRepeatable };
      return compileSelection(this.#c, selective, this.#scope);
    });
    this.edges.push(...selected.reverse());
  }

  #where(where: Expression | undefined): void {
    for (const part of where === undefined ? [] : conjuncts(where)) this.#condition(part);
  }

  // ---- nodes ----

  #node(pattern: NodePattern): number {
    refuseParameter(pattern.properties);
    const { variable, at } = pattern;
    const known = variable === undefined ? undefined : this.#scope.peek(variable);
    if (known !== undefined) {
      if (!CAN_BE_NODE.has(known.type.kind)) throw typeConflict(known, "node", at);
      known.used = true;
      if (known.type.kind === "any") this.#later.push(() => this.#requireNode(known.slot));
    }
    const binding = known ?? (variable ? this.#scope.declare(variable, NODE) : undefined);
    const slot = binding?.slot ?? this.#scope.frame.slot();
    if (known === undefined) this.fills.add(slot);
    const certain = pattern.labels === undefined ? [] : certainLabels(pattern.labels);
    const before = this.nodes.get(slot);
    this.nodes.set(slot, {
      slot,
      name: variable ?? "",
      labels: [...(before?.labels ?? []), ...certain],
      binding,
      inPath: before?.inPath ?? false,
    });
    this.#later.push(() => this.#nodeConditions(pattern, slot));
    return slot;
  }

  /** A null from OPTIONAL MATCH, or a parameter that is something else, matches no node. */
  #requireNode(slot: number): void {
    if (this.fills.has(slot)) return;
    const test = (row: Row) => row[slot] instanceof NodeValue;
    this.conditions.push({ slots: [], test, text: `${this.nodes.get(slot)?.name} IS A NODE` });
  }

  #nodeConditions(pattern: NodePattern, slot: number): void {
    const { labels, properties, where, variable } = pattern;
    if (labels !== undefined) {
      const test = labelTest(this.#c, labels, this.#scope);
      const text = `${variable ?? ""}:${describeLabels(labels)}`;
      const has = (row: Row, run: Running) => {
        const node = row[slot];
        if (!(node instanceof NodeValue)) return false;
        return test(run.writeSet.currentNode(node)?.labels ?? [], row, run);
      };
      const label = labels.kind === "name" ? { label: labels.name } : {};
      const slots = this.#own([slot, ...this.#slotsOf(labels)]);
      this.#add(labels, { slots, test: has, text, ...label });
    }
    this.#propertyConditions(properties, slot, variable ?? "");
    this.#where(where);
  }

  #propertyConditions(properties: Expression | undefined, slot: number, name: string): void {
    if (properties?.kind !== "map") {
      if (properties !== undefined) this.#mapCondition(properties, slot, name);
      return;
    }
    for (const { key, value } of properties.entries) {
      const { evaluate } = this.#c.expression(value, this.#scope);
      const needed = this.#slotsOf(value);
      this.#add(value, {
        slots: this.#own([slot, ...needed]),
        test: (row, run) =>
          equals(propertyOf(row[slot] as Value, key, run), evaluate(row, run)) === true,
        text: `${name}.${key} = ${describeExpression(value)}`,
        seek: { thing: slot, key, byId: false, value: evaluate, slots: needed, how: "equal" },
      });
    }
  }

  /** `(n $map)` where it is allowed, and maps that are made elsewhere. */
  #mapCondition(properties: Expression, slot: number, name: string): void {
    const { evaluate } = this.#c.expression(properties, this.#scope);
    this.#add(properties, {
      slots: this.#own([slot, ...this.#slotsOf(properties)]),
      test: (row, run) => hasAll(row[slot] as Value, evaluate(row, run), run),
      text: `${name} has ${describeExpression(properties)}`,
    });
  }

  // ---- relationships ----

  #edgeSlot(edge: EdgePattern): number {
    refuseParameter(edge.properties);
    const { variable, at } = edge;
    const isList = edge.range !== undefined;
    if (variable === undefined) {
      const slot = this.#scope.frame.slot();
      this.fills.add(slot);
      return slot;
    }
    const known = this.#scope.peek(variable);
    if (known !== undefined) {
      const fits = isList ? CAN_BE_LIST : CAN_BE_EDGE;
      if (this.edges.some(({ slot }) => slot === known.slot)) {
        const message = `Cannot use the same relationship variable '${variable}' for multiple relationships`;
        throw syntaxError("RelationshipUniquenessViolation", message, at);
      }
      if (!fits.has(known.type.kind)) throw typeConflict(known, "relationship", at);
      known.used = true;
      return known.slot;
    }
    const { slot } = this.#scope.declare(variable, isList ? listOf(EDGE) : EDGE);
    this.fills.add(slot);
    return slot;
  }

  #edge(edge: EdgePattern, slot: number, from: number, to: number, isList: boolean): void {
    const types = edge.types === undefined ? undefined : plainTypes(edge.types);
    const spec = {
      slot,
      name: edge.variable ?? "",
      from,
      to,
      direction: edge.direction,
      types,
      range: edge.range ?? (isList ? { min: 1, max: 1 } : undefined),
      needs: [],
    };
    const place = this.edges.length;
    this.edges.push({ ...spec, each: undefined });
    this.#later.push(() => {
      if (spec.range !== undefined) {
        const needs = this.#slotsOf(edge).filter((one) => one !== slot);
        this.edges[place] = { ...spec, needs, each: this.#eachEdge(edge, types === undefined) };
        return;
      }
      if (edge.types !== undefined && types === undefined) this.#typeCondition(edge.types, slot);
      this.#propertyConditions(edge.properties, slot, edge.variable ?? "");
      this.#where(edge.where);
    });
  }

  #typeCondition(types: LabelExpression, slot: number): void {
    const test = labelTest(this.#c, types, this.#scope);
    this.#add(types, {
      slots: this.#own([slot, ...this.#slotsOf(types)]),
      test: (row, run) => test([(row[slot] as EdgeValue).type], row, run),
      text: `:${describeLabels(types)}`,
    });
  }

  /** Conditions on each relationship of a longer way; its variable stands for one of them there. */
  #eachEdge(edge: EdgePattern, testTypes: boolean): EdgeSpec["each"] {
    const tests: ((edge: EdgeValue, row: Row, run: Running) => boolean)[] = [];
    if (testTypes && edge.types !== undefined) {
      const test = labelTest(this.#c, edge.types, this.#scope);
      tests.push((one, row, run) => test([one.type], row, run));
    }
    if (edge.properties !== undefined) {
      const { evaluate } = this.#c.expression(edge.properties, this.#scope);
      tests.push((one, row, run) => hasAll(one, evaluate(row, run), run));
    }
    if (edge.where !== undefined) {
      const inner = this.#scope.inner();
      const slot = edge.variable ? inner.declare(edge.variable, EDGE).slot : undefined;
      const { evaluate } = this.#c.predicate(edge.where, inner);
      tests.push((one, row, run) => {
        if (slot !== undefined) row[slot] = one;
        return evaluate(row, run) === true;
      });
    }
    if (tests.length === 0) return undefined;
    return (one, row, run) => tests.every((test) => test(one, row, run));
  }

  // ---- groups ----

  /** Inside, the group's variables are single things; outside, lists with an item for each round. */
  #group({ group, where, range, at }: GroupPattern, from: number, to: number): number {
    if (group.edges.length === 0) {
      const message = "A group that repeats needs a relationship: ((a)-->(b))+";
      throw syntaxError("UnexpectedSyntax", message, at);
    }
    const needs = this.#slotsOf([group, where]);
    const inner = this.#scope.inner();
    const spec = compilePatterns(this.#c, [group], where, inner, this.isRepeatable);
    const [first, last] = [spec.edges[0]?.from as number, spec.edges.at(-1)?.to as number];
    // Their nodes are passed on from round to round.
    for (const end of [first, last]) (spec.nodes.get(end) as NodeSpec).inPath = true;
    const known = (slot: number) =>
      findMatches({ ...spec, fills: new Set([...spec.fills].filter((one) => one !== slot)) });
    const [forwards, backwards] = [known(first), known(last)];
    const slot = this.#scope.frame.slot();
    this.fills.add(slot);
    const lists = inner.names.flatMap((name) => {
      const binding = inner.peek(name) as Binding;
      if (!spec.fills.has(binding.slot)) return [];
      binding.used = true;
      const outer = this.#scope.declare(name, listOf(binding.type)).slot;
      this.fills.add(outer);
      return [{ inner: binding.slot, outer }];
    });
    const edges = spec.edges.map((edge) => edge.slot);
    const once = (row: Row, run: Running, forward: boolean) =>
      forward ? forwards(row, run) : backwards(row, run);
    this.edges.push({
      slot,
      name: "",
      from,
      to,
      direction: "out",
      types: undefined,
      range,
      each: undefined,
      needs,
      group: { first, last, edges, once, lists },
    });
    return slot;
  }

  // ---- conditions ----

  /** No index answers a volatile condition: the seek and the test would see different values. */
  #add(source: Expression | LabelExpression, condition: Condition): void {
    const { slots, test, text } = condition;
    this.conditions.push(
      isVolatile(this.#c, source) ? { slots, test, text, isVolatile: true } : condition,
    );
  }

  #condition(expression: Expression): void {
    const { evaluate } = this.#c.predicate(expression, this.#scope);
    const { at } = expression;
    const seek = this.#seekOf(expression);
    const bounds = seek === undefined ? this.#boundsOf(expression) : [];
    const either = this.#eitherOf(expression);
    this.#add(expression, {
      slots: this.#own(this.#slotsOf(expression)),
      test: (row, run) => truth(evaluate(row, run), at) === true,
      text: describeExpression(expression),
      ...(seek === undefined ? {} : { seek }),
      ...(bounds.length === 0 ? {} : { bounds }),
      ...(either.length === 0 ? {} : { either }),
    });
  }

  #seekOf(expression: Expression): Condition["seek"] | undefined {
    if (expression.kind !== "binary") return undefined;
    const { operator, left, right } = expression;
    if (operator !== "=" && operator !== "IN") return undefined;
    return (
      this.#seek(left, right, operator === "IN" ? "one-of" : "equal") ??
      (operator === "=" ? this.#seek(right, left, "equal") : undefined)
    );
  }

  #boundsOf(expression: Expression): readonly Seek[] {
    const found: (Seek | undefined)[] = [];
    if (expression.kind === "binary" && expression.operator === "STARTS WITH") {
      found.push(this.#seek(expression.left, expression.right, "prefix"));
    } else if (expression.kind === "is-null" && expression.negated) {
      found.push(this.#seek(expression.operand, NOTHING, "any"));
    } else {
      const { operators, operands } = comparisonOf(expression);
      for (const [at, operator] of operators.entries()) {
        const [left, right] = [operands[at] as Expression, operands[at + 1] as Expression];
        const side = SIDES[operator];
        if (side === undefined) continue;
        found.push(this.#seek(left, right, side), this.#seek(right, left, OTHER_SIDE[side]));
      }
    }
    return found.filter((seek) => seek !== undefined && !seek.byId) as Seek[];
  }

  /** The parts of an OR, if each of them names a value. */
  #eitherOf(expression: Expression): readonly Seek[] {
    if (expression.kind !== "binary" || expression.operator !== "OR") return [];
    const sides = [expression.left, expression.right].map((side) => {
      const seek = this.#seekOf(side);
      return seek === undefined ? this.#eitherOf(side) : [seek];
    });
    const seeks = sides.flat();
    const isOfOne = seeks.every(({ thing, byId }) => thing === seeks[0]?.thing && !byId);
    return isOfOne && sides.every((side) => side.length > 0) ? seeks : [];
  }

  #seek(property: Expression, value: Expression, how: Seek["how"]): Seek | undefined {
    const byId = property.kind === "call" && /^(id|elementId)$/i.test(property.name);
    const target = byId
      ? property.arguments[0]
      : property.kind === "property"
        ? property.target
        : undefined;
    if (target?.kind !== "variable") return undefined;
    const thing = this.#scope.peek(target.name)?.slot;
    if (thing === undefined || !this.fills.has(thing)) return undefined;
    const key = property.kind === "property" ? property.key : (property as CallExpression).name;
    const evaluate: Evaluate = this.#c.expression(value, this.#scope).evaluate;
    const slots = this.#slotsOf(value);
    if (slots.includes(thing)) return undefined;
    return { thing, key, byId, value: evaluate, slots, how };
  }

  /** Slots of this clause that an expression looks at. */
  #slotsOf(tree: object): number[] {
    const slots = [...namesIn(tree)].map((name) => this.#scope.peek(name)?.slot);
    return this.#own(slots.filter((slot) => slot !== undefined));
  }

  #own(slots: readonly number[]): number[] {
    return [...new Set(slots)].filter((slot) => this.fills.has(slot));
  }
}

/** `a < b` as the shortest of chains; nothing for other expressions. */
function comparisonOf(
  expression: Expression,
): Pick<Extract<Expression, { kind: "comparison" }>, "operators" | "operands"> {
  if (expression.kind === "comparison") return expression;
  if (expression.kind !== "binary") return { operators: [], operands: [] };
  const { operator, left, right } = expression;
  return { operators: [operator as ComparisonOperator], operands: [left, right] };
}

const NOTHING: Expression = { kind: "literal", value: null, at: 0 };
const SIDES: Readonly<Partial<Record<string, "above" | "below">>> = {
  "<": "below",
  "<=": "below",
  ">": "above",
  ">=": "above",
};
const OTHER_SIDE = { above: "below", below: "above" } as const;

const CAN_BE_NODE: ReadonlySet<StaticType["kind"]> = new Set(["node", "any", "null"]);
const CAN_BE_EDGE: ReadonlySet<StaticType["kind"]> = new Set(["edge", "any", "null"]);
const CAN_BE_LIST: ReadonlySet<StaticType["kind"]> = new Set(["list", "any", "null"]);

export function typeConflict(known: Binding, wanted: string, at: number): Error {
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

/** The parts of `a AND b AND c`, which can be tested one by one. */
function conjuncts(expression: Expression): readonly Expression[] {
  if (expression.kind !== "binary" || expression.operator !== "AND") return [expression];
  return [...conjuncts(expression.left), ...conjuncts(expression.right)];
}

function certainLabels(expression: LabelExpression): readonly string[] {
  if (expression.kind === "name") return [expression.name];
  return expression.kind === "and" ? expression.operands.flatMap(certainLabels) : [];
}

/** `A|B` as a list; undefined for anything that has to be tested. */
function plainTypes(expression: LabelExpression): readonly string[] | undefined {
  if (expression.kind === "name") return [expression.name];
  if (expression.kind !== "or") return undefined;
  const names = expression.operands.map((one) => (one.kind === "name" ? one.name : undefined));
  return names.includes(undefined) ? undefined : [...new Set(names as string[])];
}

function hasAll(thing: Value, wanted: Value, run: Running): boolean {
  if (!isMap(wanted)) return false;
  for (const [key, value] of wanted) {
    if (equals(propertyOf(thing, key, run), value) !== true) return false;
  }
  return true;
}

import { NodeValue, type Value, type ValueMap } from "../../values/index.js";
import { runtimeError, syntaxError } from "../errors.js";
import { pathOf } from "../match/path-value.js";
import type { PathSpec } from "../match/spec.js";
import type {
  EdgePattern,
  Expression,
  LabelExpression,
  LabelList,
  NodePattern,
  PathPattern,
} from "../parser/ast.js";
import type { Row, Running } from "../run/running.js";
import { checkedProperties, createEdge, createNode, describeMerged } from "../run/writes.js";
import type { Compiler } from "./compiler.js";
import { givenLabels } from "./labels.js";
import { alreadyBound, typeConflict } from "./patterns.js";
import type { Scope } from "./scope.js";
import { EDGE, NODE, PATH, type StaticType } from "./types.js";

/** Creates one node or relationship and puts it into its slot. */
type Create = (row: Row, run: Running, isMerge: boolean) => void;

/** What a pattern of CREATE or MERGE makes. */
export class Creation {
  readonly #c: Compiler;
  readonly #scope: Scope;
  readonly #creates: Create[] = [];
  readonly #paths: PathSpec[] = [];
  /** Slots that this clause fills. MERGE has them from its match. */
  readonly #own: Set<number>;
  readonly #done = new Set<number>();

  constructor(c: Compiler, scope: Scope, own: ReadonlySet<number> = new Set()) {
    this.#c = c;
    this.#scope = scope;
    this.#own = new Set(own);
  }

  run(row: Row, run: Running, isMerge = false): void {
    for (const create of this.#creates) create(row, run, isMerge);
    for (const path of this.#paths) row[path.slot] = pathOf(path, row, run);
  }

  /** The paths that MERGE's match has named. */
  withPaths(paths: readonly PathSpec[]): void {
    this.#paths.push(...paths);
  }

  /** @param slots the pattern's own, from left to right, when they exist already */
  add(pattern: PathPattern, slots?: { nodes: readonly number[]; edges: readonly number[] }): void {
    checkCreatable(pattern, slots !== undefined);
    const isAlone = pattern.edges.length === 0;
    const nodes = pattern.nodes.map((node, at) => this.#node(node, isAlone, slots?.nodes[at]));
    const edges = pattern.edges.map((edge, at) => {
      if ("group" in edge) throw varLength(edge.at);
      const ends = [nodes[at] as number, nodes[at + 1] as number] as const;
      return this.#edge(edge, ends, slots?.edges[at]);
    });
    if (pattern.variable === undefined || slots !== undefined) return;
    if (this.#scope.isDeclared(pattern.variable)) throw alreadyBound(pattern.variable, pattern.at);
    this.#paths.push({ slot: this.#scope.declare(pattern.variable, PATH).slot, nodes, edges });
  }

  #node(pattern: NodePattern, isAlone: boolean, given: number | undefined): number {
    const { variable, labels, properties, at } = pattern;
    const known = variable === undefined ? undefined : this.#scope.peek(variable);
    const isKnown =
      known !== undefined && (!this.#own.has(known.slot) || this.#done.has(known.slot));
    if (known !== undefined && isKnown) {
      const adds = labels !== undefined || properties !== undefined;
      if (known.type.kind !== "node" && !NODE_LIKE.has(known.type.kind)) {
        throw typeConflict(known, "node", at);
      }
      if (isAlone || adds) throw alreadyBound(variable ?? "", at);
      known.used = true;
      return known.slot;
    }
    const wanted = labels === undefined ? [] : allLabels(labels, at);
    const namesOf = givenLabels(this.#c, wanted, this.#scope);
    const evaluate = this.#properties(properties, at);
    const slot =
      given ?? (variable ? this.#scope.declare(variable, NODE).slot : this.#scope.frame.slot());
    this.#own.add(slot);
    this.#done.add(slot);
    this.#creates.push((row, run, isMerge) => {
      const [names, map] = [namesOf(row, run), evaluate(row, run)];
      const id = isMerge ? mergedId("node", run, () => [names, map]) : undefined;
      const node = createNode(names, map, run, id);
      if (isMerge) run.context.onMerge?.(node);
      row[slot] = node;
    });
    return slot;
  }

  #edge(pattern: EdgePattern, ends: readonly [number, number], given: number | undefined): number {
    const { variable, at, range, direction } = pattern;
    const known = variable === undefined ? undefined : this.#scope.peek(variable);
    if (known !== undefined && given === undefined) throw alreadyBound(variable ?? "", at);
    if (range !== undefined) throw varLength(at);
    const typeOf = this.#type(pattern.types, at);
    if (direction === "both" && given === undefined) {
      const message = "Only directed relationships are supported in CREATE: write --> or <--";
      throw syntaxError("RequiresDirectedRelationship", message, at);
    }
    const evaluate = this.#properties(pattern.properties, at);
    const slot =
      given ?? (variable ? this.#scope.declare(variable, EDGE).slot : this.#scope.frame.slot());
    const [from, to] = direction === "in" ? [ends[1], ends[0]] : ends;
    this.#creates.push((row, run, isMerge) => {
      const start = endNode(row[from] as Value, run, at);
      const end = endNode(row[to] as Value, run, at);
      const [type, map] = [typeOf(row, run), evaluate(row, run)];
      const parts = () => [type, start.id, end.id, map];
      const id = isMerge ? mergedId("edge", run, parts) : undefined;
      const edge = createEdge(type, start, end, map, run, id);
      if (isMerge) run.context.onMerge?.(edge);
      row[slot] = edge;
    });
    return slot;
  }

  #type(types: LabelExpression | undefined, at: number): (row: Row, run: Running) => string {
    if (types?.kind === "name") return () => types.name;
    if (types?.kind !== "dynamic") throw noSingleType(at);
    const names = givenLabels(this.#c, [types], this.#scope);
    return (row, run) => {
      const [type, ...others] = names(row, run);
      if (type === undefined || others.length > 0) throw noSingleType(at);
      return type;
    };
  }

  #properties(
    properties: Expression | undefined,
    at: number,
  ): (row: Row, run: Running) => ValueMap {
    if (properties === undefined) return () => NOTHING;
    const { evaluate } = this.#c.expression(properties, this.#scope);
    return (row, run) => checkedProperties(evaluate(row, run), at, run);
  }
}

/** MERGE tests inline predicates when it matches, whereas CREATE could only ignore them. */
function checkCreatable(pattern: PathPattern, isMerge: boolean): void {
  const { shortest, selector, subpath, nodes, edges, at } = pattern;
  const refuse = (what: string) =>
    syntaxError("UnexpectedSyntax", `${what} can only be matched`, at);
  if (shortest !== undefined) throw refuse("shortestPath(…)");
  if (selector !== undefined) throw refuse("A pattern with a path selector");
  if (subpath !== undefined) throw refuse("A parenthesized path");
  if (!isMerge && [...nodes, ...edges].some(({ where }) => where !== undefined))
    throw refuse("A pattern with WHERE");
}

const NOTHING: ValueMap = new Map();
const NODE_LIKE: ReadonlySet<StaticType["kind"]> = new Set(["any", "null"]);

function mergedId(
  kind: "node" | "edge",
  run: Running,
  parts: () => readonly Value[],
): string | undefined {
  const { mergedId: make } = run.context;
  if (make === undefined) return undefined;
  const description = describeMerged(parts());
  for (let salt = 0; ; salt += 1) {
    const id = make(kind, description, salt);
    if (id !== undefined && !run.writeSet.isTaken(kind, id)) return id;
  }
}

function endNode(value: Value, run: Running, at: number): NodeValue {
  if (value instanceof NodeValue && run.writeSet.peekNode(value) !== undefined) return value;
  const message = `Cannot create the relationship: one of its nodes is ${value === null ? "null" : "deleted"}`;
  throw runtimeError("EntityNotFound", "DeletedEntityAccess", message, at);
}

function varLength(at: number): Error {
  const message = "Variable length relationships cannot be created: write each one";
  return syntaxError("CreatingVarLength", message, at);
}

function noSingleType(at: number): Error {
  const message =
    "Exactly one relationship type must be specified for CREATE and MERGE: -[:TYPE]->";
  return syntaxError("NoSingleRelationshipType", message, at);
}

function allLabels(labels: LabelExpression, at: number): LabelList {
  if (labels.kind === "name") return [labels.name];
  if (labels.kind === "dynamic" && labels.how === "all") return [labels];
  if (labels.kind === "and") return labels.operands.flatMap((one) => allLabels(one, at));
  const message = "A new node has all of its labels: write (:A:B), without | ! or %";
  throw syntaxError("UnexpectedSyntax", message, at);
}

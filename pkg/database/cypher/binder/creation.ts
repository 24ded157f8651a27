import { syntaxError } from "../errors.ts";
import { noSingleType } from "../failures.ts";
import type {
  EdgePattern,
  LabelExpression,
  NodePattern,
  PathPattern,
  LabelList as WrittenLabels,
} from "../parser/ast.ts";
import type { Assignment, Creation, Creations, Holds, Variable } from "../planner/plan.ts";
import { canBe, EDGE, NODE, PATH, type StaticType } from "../types.ts";
import type { Binder } from "./binder.ts";
import { bindLabelList } from "./labels.ts";
import { alreadyBound, type PathElements, pathOf, typeConflict } from "./patterns.ts";
import type { Scope } from "./scope.ts";

/** Binds what the patterns of CREATE or MERGE create. */
export class CreationBinder implements Creations {
  readonly entities: Creation[] = [];
  readonly paths: Assignment[] = [];
  readonly #b: Binder;
  readonly #scope: Scope;
  /** The variables that MERGE's match has declared, until they are created. */
  readonly #pending: Set<Variable>;

  constructor(b: Binder, scope: Scope, declared: readonly Variable[] = []) {
    this.#b = b;
    this.#scope = scope;
    this.#pending = new Set(declared);
  }

  /** @param matched - for MERGE, the variables of its match */
  add(pattern: PathPattern, matched?: PathElements): void {
    checkCreatable(pattern, matched !== undefined);
    const isAlone = pattern.edges.length === 0;
    const nodes = pattern.nodes.map((node, at) => this.#node(node, isAlone, matched?.nodes[at]));
    const edges = pattern.edges.map((edge, at) => {
      if ("group" in edge) throw varLength(edge.at);
      return this.#edge(
        edge,
        [nodes[at] as Variable, nodes[at + 1] as Variable],
        matched?.edges[at],
      );
    });
    const { variable: name, at } = pattern;
    if (name === undefined) return;
    if (matched === undefined && this.#scope.isDeclared(name)) throw alreadyBound(name, at);
    const variable =
      matched === undefined ? this.#scope.declare(name, PATH) : this.#scope.use(name, at);
    this.paths.push({ variable, value: pathOf({ nodes, edges }, at) });
  }

  #node(pattern: NodePattern, isAlone: boolean, matched: Variable | undefined): Variable {
    const { variable: name, at } = pattern;
    const known = name === undefined ? undefined : this.#scope.peek(name);
    if (known !== undefined && !this.#pending.has(known)) {
      if (!canBe(known.type, ["node"])) throw typeConflict(known, "node", at);
      if (isAlone || (pattern.labels ?? pattern.properties) !== undefined)
        throw alreadyBound(name ?? "", at);
      return known;
    }
    const wanted = pattern.labels === undefined ? [] : allLabels(pattern.labels, at);
    const labels = bindLabelList(this.#b, wanted, this.#scope);
    const properties = pattern.properties && this.#b.expression(pattern.properties, this.#scope);
    const variable = matched ?? this.#declare(name, NODE, "node");
    this.#pending.delete(variable);
    this.entities.push({ kind: "node", variable, labels, properties, at });
    return variable;
  }

  #edge(
    pattern: EdgePattern,
    ends: readonly [Variable, Variable],
    matched: Variable | undefined,
  ): Variable {
    const { variable: name, types, at, range, direction } = pattern;
    if (name !== undefined && this.#scope.has(name) && matched === undefined)
      throw alreadyBound(name, at);
    if (range !== undefined) throw varLength(at);
    if (types?.kind !== "name" && types?.kind !== "dynamic") throw noSingleType(at);
    const [type = ""] = bindLabelList(
      this.#b,
      [types.kind === "name" ? types.name : types],
      this.#scope,
    );
    if (direction === "both" && matched === undefined) {
      const message = "Only directed relationships are supported in CREATE: write --> or <--";
      throw syntaxError("RequiresDirectedRelationship", message, at);
    }
    const properties = pattern.properties && this.#b.expression(pattern.properties, this.#scope);
    const variable = matched ?? this.#declare(name, EDGE, "edge");
    const [from, to] = direction === "in" ? [ends[1], ends[0]] : ends;
    const isUndirected = direction === "both";
    this.entities.push({ kind: "edge", variable, type, from, to, isUndirected, properties, at });
    return variable;
  }

  #declare(name: string | undefined, type: StaticType, holds: Holds): Variable {
    return name
      ? this.#scope.declare(name, type, holds)
      : this.#scope.frame.variable("", type, holds);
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

function varLength(at: number): Error {
  const message = "Variable length relationships cannot be created: write each one";
  return syntaxError("CreatingVarLength", message, at);
}

function allLabels(labels: LabelExpression, at: number): WrittenLabels {
  if (labels.kind === "name") return [labels.name];
  if (labels.kind === "dynamic" && labels.how === "all") return [labels];
  if (labels.kind === "and") return labels.operands.flatMap((one) => allLabels(one, at));
  const message = "A new node has all of its labels: write (:A:B), without | ! or %";
  throw syntaxError("UnexpectedSyntax", message, at);
}

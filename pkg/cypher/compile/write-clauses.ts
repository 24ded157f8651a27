import { type EdgeValue, isList, type NodeValue, type Value } from "../../values/index.js";
import { runtimeError, syntaxError } from "../errors.js";
import { findMatches } from "../match/find.js";
import type { ClauseOf, Expression, PathPattern, RemoveItem, SetItem } from "../parser/ast.js";
import { operator } from "../run/row-operators.js";
import type { Row, Rows, Running } from "../run/running.js";
import {
  changeLabels,
  checkedProperties,
  checkProperty,
  collectDeleted,
  deleteEdge,
  deleteNode,
  patchThing,
  replaceProperties,
  tryIncrement,
} from "../run/writes.js";
import type { Compiler, Operator } from "./compiler.js";
import { Creation } from "./creation.js";
import { describeExpression } from "./describe.js";
import { expectKinds, wrongType } from "./failures.js";
import { isIncrement } from "./increments.js";
import { givenLabels } from "./labels.js";
import { namesIn, patternVariables } from "./names.js";
import { alreadyBound, compilePatterns } from "./patterns.js";
import type { Scope } from "./scope.js";
import { ANY, type StaticType } from "./types.js";
import { isVolatile } from "./volatility.js";

type Write = (row: Row, run: Running) => void;

/**
 * Runs a write for every row before the next clause sees any: a clause never meets its own effects,
 * nor the effects of a clause behind it.
 */
export function writeRows(name: string, details: string, write: Write): Operator {
  return operator(name, details, function* (input, run) {
    const rows: Row[] = [];
    for (const row of input) {
      if (row === null) yield null;
      else rows.push(row);
    }
    for (const row of rows) {
      write(row, run);
      if (run.isDue()) yield null;
    }
    yield* rows;
  });
}

export function compileCreate(c: Compiler, clause: ClauseOf<"create">, scope: Scope): Operator {
  const creation = new Creation(c, scope);
  for (const pattern of clause.patterns) creation.add(pattern);
  return writeRows("Create", "", (row, run) => creation.run(row, run));
}

const THINGS: readonly StaticType["kind"][] = ["node", "edge"];

export function compileSetItem(c: Compiler, item: SetItem, scope: Scope): Write {
  const { at } = item;
  switch (item.kind) {
    case "labels":
      return compileLabels(c, item, scope, true);
    case "properties": {
      const target = thing(c, item.variable, at, scope, THINGS).evaluate;
      const value = c.expression(item.value, scope);
      expectKinds(value, ["map", "node", "edge"], item.value.at);
      return (row, run) => {
        const goal = target(row, run);
        const map = value.evaluate(row, run);
        if (goal === null || map === null) return;
        const checked = checkedProperties(map, at, run);
        if (item.merge) patchThing(goal, checked, at, run);
        else replaceProperties(goal, checked, at, run);
      };
    }
    default:
      return compileSetProperty(c, item, scope);
  }
}

function compileLabels(
  c: Compiler,
  { variable, labels, at }: Extract<SetItem, { kind: "labels" }>,
  scope: Scope,
  isAdded: boolean,
): Write {
  const { evaluate } = thing(c, variable, at, scope, ["node"]);
  const names = givenLabels(c, labels, scope);
  return (row, run) => changeLabels(evaluate(row, run), names(row, run), isAdded, at, run);
}

function compileSetProperty(
  c: Compiler,
  item: Extract<SetItem, { kind: "property" | "dynamic-property" }>,
  scope: Scope,
): Write {
  const { at } = item;
  const target = c.expression(item.target, scope);
  expectKinds(target, THINGS, at);
  const value = c.expression(item.value, scope);
  const key = keyOf(c, item, scope);
  const isSum = item.kind === "property" && isIncrement(item);
  return (row, run) => {
    const goal = target.evaluate(row, run);
    if (goal === null) return;
    const name = key(row, run);
    const checked = checkProperty(value.evaluate(row, run), name, at);
    if (!isSum || !tryIncrement(goal, name, checked, run))
      patchThing(goal, new Map([[name, checked]]), at, run);
  };
}

function keyOf(
  c: Compiler,
  item: { readonly key: string | Expression; readonly at: number },
  scope: Scope,
): (row: Row, run: Running) => string {
  const { key, at } = item;
  if (typeof key === "string") return () => key;
  const { evaluate } = c.expression(key, scope);
  return (row, run) => {
    const name = evaluate(row, run);
    if (typeof name === "string") return name;
    throw wrongType("String as the name of a property", name, at);
  };
}

function thing(
  c: Compiler,
  name: string,
  at: number,
  scope: Scope,
  kinds: readonly StaticType["kind"][],
) {
  const compiled = c.expression({ kind: "variable", name, at }, scope);
  expectKinds(compiled, kinds, at);
  return compiled;
}

export function compileSet(c: Compiler, clause: ClauseOf<"set">, scope: Scope): Operator {
  const writes = clause.items.map((item) => compileSetItem(c, item, scope));
  return writeRows("SetProperties", "", (row, run) => {
    for (const write of writes) write(row, run);
  });
}

export function compileRemove(c: Compiler, clause: ClauseOf<"remove">, scope: Scope): Operator {
  const writes = clause.items.map((item) => compileRemoveItem(c, item, scope));
  return writeRows("RemoveProperties", "", (row, run) => {
    for (const write of writes) write(row, run);
  });
}

function compileRemoveItem(c: Compiler, item: RemoveItem, scope: Scope): Write {
  const { at } = item;
  if (item.kind === "labels") return compileLabels(c, item, scope, false);
  const target = c.expression(item.target, scope);
  expectKinds(target, THINGS, at);
  const key = keyOf(c, item, scope);
  return (row, run) => {
    patchThing(target.evaluate(row, run), new Map([[key(row, run), null]]), at, run);
  };
}

export function compileDelete(c: Compiler, clause: ClauseOf<"delete">, scope: Scope): Operator {
  const items = clause.items.map((item) => {
    if (item.kind === "has-labels") {
      const message = "DELETE takes whole nodes: use REMOVE to take a label away";
      throw syntaxError("InvalidDelete", message, item.at);
    }
    const compiled = c.expression(item, scope);
    expectKinds(compiled, ["node", "edge", "path"], item.at);
    return { evaluate: compiled.evaluate, at: item.at };
  });
  const name = clause.detach ? "DetachDelete" : "Delete";
  return operator(name, clause.items.map(describeExpression).join(", "), function* (input, run) {
    const rows: Row[] = [];
    const nodes = new Map<string, NodeValue>();
    const edges = new Map<string, EdgeValue>();
    for (const row of input) {
      if (row === null) {
        yield null;
        continue;
      }
      for (const { evaluate, at } of items) collectDeleted(evaluate(row, run), nodes, edges, at);
      rows.push(row);
    }
    for (const edge of edges.values()) deleteEdge(edge, run);
    for (const node of nodes.values()) {
      deleteNode(node, clause.detach, run);
      if (run.isDue()) yield null;
    }
    yield* rows;
  });
}

export function compileMerge(c: Compiler, clause: ClauseOf<"merge">, scope: Scope): Operator {
  const { pattern, evaluateOnce } = hoistVolatile(c, clause.pattern, scope);
  for (const edge of pattern.edges) {
    const variable = "variable" in edge ? edge.variable : undefined;
    if (variable !== undefined && scope.has(variable)) throw alreadyBound(variable, edge.at);
  }
  const unbound = new Set([...patternVariables(pattern)].filter((name) => !scope.has(name)));
  const spec = compilePatterns(c, [pattern], undefined, scope);
  const nodes = pattern.nodes.map((_, index) =>
    index === 0
      ? (spec.edges[0]?.from ?? (spec.nodes.keys().next().value as number))
      : (spec.edges[index - 1]?.to as number),
  );
  const creation = new Creation(c, scope, spec.fills);
  creation.add(pattern, { nodes, edges: spec.edges.map(({ slot }) => slot) });
  creation.withPaths(spec.paths);
  const nullChecks = compileNullChecks(c, pattern, unbound, scope);
  const onCreate = clause.onCreate.map((item) => compileSetItem(c, item, scope));
  const onMatch = clause.onMatch.map((item) => compileSetItem(c, item, scope));
  const matches = findMatches(spec);
  return operator("Merge", "", function* (input, run) {
    const rows: Row[] = [];
    for (const row of input) {
      if (row === null) yield null;
      else rows.push(row);
    }
    const results: Row[] = [];
    for (const row of rows) {
      evaluateOnce(row, run);
      for (const check of nullChecks.before) check(row, run);
      const found = [...run.uninterrupted(matches(row, run))];
      if (found.length === 0) {
        creation.run(row, run, true);
        for (const check of nullChecks.afterCreation) check(row, run);
        for (const write of onCreate) write(row, run);
        results.push(row);
      }
      for (const one of found) {
        for (const write of onMatch) write(one, run);
        results.push(one);
      }
      if (run.isDue()) yield null;
    }
    yield* results;
  });
}

/** MERGE must create the value that it looked for, so a volatile one is evaluated once per row. */
function hoistVolatile(
  c: Compiler,
  pattern: PathPattern,
  scope: Scope,
): { readonly pattern: PathPattern; readonly evaluateOnce: Write } {
  const hoisted: Write[] = [];
  const unbound = [...patternVariables(pattern)].filter((name) => !scope.has(name));
  const hoist = (value: Expression): Expression => {
    if (!isVolatile(c, value) || unbound.some((name) => namesIn(value).has(name))) return value;
    const { evaluate, type } = c.expression(value, scope);
    const { name, slot } = scope.declare(` merged ${value.at}`, type);
    hoisted.push((row, run) => {
      row[slot] = evaluate(row, run);
    });
    return { kind: "variable", name, at: value.at };
  };
  const element = <T extends PathPattern["edges" | "nodes"][number]>(one: T): T => {
    if (!("properties" in one) || one.properties?.kind !== "map") return one;
    const entries = one.properties.entries.map((entry) => ({
      ...entry,
      value: hoist(entry.value),
    }));
    return { ...one, properties: { ...one.properties, entries } };
  };
  return {
    pattern: { ...pattern, nodes: pattern.nodes.map(element), edges: pattern.edges.map(element) },
    evaluateOnce: (row, run) => {
      for (const write of hoisted) write(row, run);
    },
  };
}

/**
 * Null equals nothing, so MERGE would create again and again. A value that depends on an entity that
 * the pattern creates earlier (nodes first, from left to right) is known only after the creation.
 * @param unbound - the variables that the pattern introduces
 */
function compileNullChecks(
  c: Compiler,
  pattern: PathPattern,
  unbound: ReadonlySet<string>,
  scope: Scope,
): { readonly before: readonly Write[]; readonly afterCreation: readonly Write[] } {
  const [before, afterCreation]: [Write[], Write[]] = [[], []];
  const created = new Set<string | undefined>();
  for (const element of [...pattern.nodes, ...pattern.edges]) {
    if ("group" in element) continue;
    const { properties, variable } = element;
    for (const { key, value } of properties?.kind === "map" ? properties.entries : []) {
      const own = [...namesIn(value)].filter((name) => unbound.has(name));
      const isLate = own.length > 0 && own.every((name) => created.has(name));
      const hint = own.length > 0 && !isLate ? `; \`${own[0]}\` does not exist yet` : "";
      const { evaluate } = c.expression(value, scope);
      (isLate ? afterCreation : before).push((row, run) => {
        if (evaluate(row, run) !== null) return;
        const message = `Cannot merge because the property ${key} is null: null equals nothing${hint}`;
        throw runtimeError("SemanticError", "MergeReadOwnWrites", message, value.at);
      });
    }
    created.add(variable);
  }
  return { before, afterCreation };
}

export function compileForeach(
  c: Compiler,
  clause: ClauseOf<"foreach">,
  scope: Scope,
  compileBody: (clauses: ClauseOf<"foreach">["body"], scope: Scope) => readonly Operator[],
): Operator {
  const list = c.expression(clause.list, scope);
  expectKinds(list, ["list"], clause.list.at);
  const inner = scope.inner();
  const { slot } = inner.declare(clause.variable, list.type.item ?? ANY);
  const body = compileBody(clause.body, inner);
  const execute = (row: Row, items: readonly Value[], run: Running): Rows => {
    let rows = eachItem(row, items, slot);
    for (const one of body) rows = one.execute(rows, run);
    return rows;
  };
  const children = (run: Running | undefined) => body.flatMap((one) => one.describe(run));
  const details = `${clause.variable} IN ${describeExpression(clause.list)}`;
  const run = function* (input: Rows, running: Running): Rows {
    const rows: Row[] = [];
    for (const row of input) {
      if (row === null) yield null;
      else rows.push(row);
    }
    for (const row of rows) {
      const items = list.evaluate(row, running);
      if (items === null) continue;
      if (!isList(items)) throw wrongType("List", items, clause.list.at);
      for (const one of execute(row, items, running)) if (one === null) yield null;
    }
    yield* rows;
  };
  return operator("Foreach", details, run, children);
}

function* eachItem(row: Row, items: readonly Value[], slot: number): Rows {
  for (const item of items) {
    const next = row.slice();
    next[slot] = item;
    yield next;
  }
}

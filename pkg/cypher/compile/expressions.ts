import { EdgeValue, isList, NodeValue, type PathValue, type Value } from "../../values/index.js";
import { CypherError, syntaxError } from "../errors.js";
import type { Expression } from "../parser/ast.js";
import type { Row, Running } from "../run/running.js";
import { livingNode } from "../run/things.js";
import { elementOf, propertyOf, sliceOf } from "./access.js";
import { compileCall } from "./calls.js";
import type { Compiled, Compiler, Evaluate, Nested } from "./compiler.js";
import { expectAccess, expectKinds, truth, typeMismatch, wrongType } from "./failures.js";
import { labelTest } from "./labels.js";
import { compileBinary, compileChain, compileNot, compileSign } from "./operators.js";
import type { Scope } from "./scope.js";
import { isOfType } from "./type-test.js";
import {
  ANY,
  BOOLEAN,
  canBe,
  common,
  INTEGER,
  LIST,
  listOf,
  MAP,
  NULL,
  PATH,
  type StaticType,
  typeOfValue,
} from "./types.js";

type ExpressionOf<K extends Expression["kind"]> = Extract<Expression, { kind: K }>;

export function compileExpression(c: Compiler, expression: Expression, scope: Scope): Compiled {
  switch (expression.kind) {
    case "literal":
      return constant(expression.value);
    case "parameter":
      return parameter(expression.name, expression.at);
    case "variable": {
      const { slot, type } = scope.use(expression.name, expression.at);
      return { type, evaluate: (row) => row[slot] as Value };
    }
    case "property":
      return compileProperty(c, expression, scope);
    case "index":
      return compileIndex(c, expression, scope);
    case "slice":
      return compileSlice(c, expression, scope);
    case "list":
      return compileList(c, expression, scope);
    case "map":
      return compileMap(c, expression, scope);
    case "map-projection":
      return compileProjection(c, expression, scope);
    case "unary":
      return expression.operator === "NOT"
        ? compileNot(c.predicate(expression.operand, scope), expression.at)
        : compileSign(c.expression(expression.operand, scope), expression.operator, expression.at);
    case "binary":
      return compileBinary(c, expression, scope);
    case "comparison":
      return compileChain(c, expression, scope);
    case "is-null": {
      const { evaluate } = c.expression(expression.operand, scope);
      const { negated } = expression;
      return { type: BOOLEAN, evaluate: (row, run) => (evaluate(row, run) === null) !== negated };
    }
    case "is-typed": {
      const { evaluate } = c.expression(expression.operand, scope);
      const { negated, type } = expression;
      return {
        type: BOOLEAN,
        evaluate: (row, run) => isOfType(evaluate(row, run), type) !== negated,
      };
    }
    case "is-normalized":
      return compileIsNormalized(c, expression, scope);
    case "has-labels":
      return compileLabelTest(c, expression, scope);
    case "call":
      return compileCall(c, expression, scope);
    case "case":
      return compileCase(c, expression, scope);
    case "case-subject":
      return compileExpression(c, { kind: "variable", name: SUBJECT, at: expression.at }, scope);
    default:
      return compileScoped(c, expression, scope);
  }
}

/** Null for a value that is not a string. */
function compileIsNormalized(
  c: Compiler,
  { operand, form, negated }: ExpressionOf<"is-normalized">,
  scope: Scope,
): Compiled {
  const { evaluate } = c.expression(operand, scope);
  return {
    type: BOOLEAN,
    evaluate: (row, run) => {
      const value = evaluate(row, run);
      return typeof value === "string" ? (value.normalize(form) === value) !== negated : null;
    },
  };
}

type Scoped = ExpressionOf<
  "list-comprehension" | "quantifier" | "reduce" | "pattern-comprehension" | "pattern" | "subquery"
>;

/** Expressions with variables of their own. */
function compileScoped(c: Compiler, expression: Scoped, scope: Scope): Compiled {
  switch (expression.kind) {
    case "list-comprehension":
      return compileComprehension(c, expression, scope);
    case "quantifier":
      return compileQuantifier(c, expression, scope);
    case "reduce":
      return compileReduce(c, expression, scope);
    case "pattern-comprehension":
      return compilePatternComprehension(c, expression, scope);
    case "pattern":
      return compilePatternValue(c, expression, scope);
    case "subquery":
      return compileSubquery(c, expression, scope);
  }
}

/** Where a truth value is asked for; there alone a pattern may stand by itself. */
export function compilePredicate(c: Compiler, expression: Expression, scope: Scope): Compiled {
  const isPattern = expression.kind === "pattern" && expression.pattern.shortest === undefined;
  if (isPattern) return compileExists(c, expression, scope);
  const compiled = c.expression(expression, scope);
  expectKinds(compiled, ["boolean"], expression.at);
  return compiled;
}

export function constant(value: Value): Compiled {
  return { type: typeOfValue(value), constant: value, evaluate: () => value };
}

function parameter(name: string, at: number): Compiled {
  return {
    type: ANY,
    evaluate: (_row, run) => {
      const value = run.context.parameters.get(name);
      if (value !== undefined) return value;
      const message = `Expected parameter(s): ${name}`;
      throw new CypherError("ParameterMissing", "MissingParameter", message, { at });
    },
  };
}

const KEYED: readonly StaticType["kind"][] = [
  "map",
  "node",
  "edge",
  "date",
  "time",
  "localtime",
  "datetime",
  "localdatetime",
  "duration",
  "point",
];

function compileProperty(
  c: Compiler,
  expression: ExpressionOf<"property">,
  scope: Scope,
): Compiled {
  const target = c.expression(expression.target, scope);
  const { key, at } = expression;
  if (target.type.kind === "path") throw typeMismatch("Map, Node or Relationship", target.type, at);
  if (!canBe(target.type, KEYED)) {
    const { message } = typeMismatch("Map, Node or Relationship", target.type, at);
    throw new CypherError("TypeError", "InvalidArgumentType", message, { at });
  }
  const { evaluate } = target;
  return {
    type: ANY,
    evaluate: (row, run) => {
      const value = evaluate(row, run);
      if (value instanceof NodeValue) return livingNode(value, run).properties.get(key) ?? null;
      return propertyOf(value, key, run);
    },
  };
}

function compileIndex(c: Compiler, expression: ExpressionOf<"index">, scope: Scope): Compiled {
  const target = c.expression(expression.target, scope);
  const index = c.expression(expression.index, scope);
  expectAccess(target, ["list", "map", "node", "edge"], expression.at);
  if (target.type.kind === "list") expectAccess(index, ["integer"], expression.index.at);
  else if (target.type.kind !== "any" && target.type.kind !== "null")
    expectKinds(index, ["string"], expression.index.at);
  return {
    type: target.type.item ?? ANY,
    evaluate: (row, run) => elementOf(target.evaluate(row, run), index.evaluate(row, run), run),
  };
}

function compileSlice(c: Compiler, expression: ExpressionOf<"slice">, scope: Scope): Compiled {
  const target = c.expression(expression.target, scope);
  expectKinds(target, ["list"], expression.at);
  const bound = (part: Expression | undefined): Evaluate | undefined => {
    if (part === undefined) return undefined;
    const compiled = c.expression(part, scope);
    expectKinds(compiled, ["integer"], part.at);
    return compiled.evaluate;
  };
  const from = bound(expression.from);
  const to = bound(expression.to);
  return {
    type: target.type.kind === "list" ? target.type : LIST,
    evaluate: (row, run) => sliceOf(target.evaluate(row, run), from?.(row, run), to?.(row, run)),
  };
}

function compileList(c: Compiler, expression: ExpressionOf<"list">, scope: Scope): Compiled {
  const items = expression.items.map((item) => c.expression(item, scope));
  const type = listOf(items.map((item) => item.type).reduce(common, NULL));
  if (items.every((item) => item.constant !== undefined)) {
    return { ...constant(items.map((item) => item.constant as Value)), type };
  }
  return { type, evaluate: (row, run) => items.map((item) => item.evaluate(row, run)) };
}

function compileMap(c: Compiler, expression: ExpressionOf<"map">, scope: Scope): Compiled {
  const entries = expression.entries.map(({ key, value }) => ({
    key,
    ...c.expression(value, scope),
  }));
  return {
    type: MAP,
    evaluate: (row, run) => {
      const map = new Map<string, Value>();
      for (const { key, evaluate } of entries) map.set(key, evaluate(row, run));
      return map;
    },
  };
}

function compileProjection(
  c: Compiler,
  expression: ExpressionOf<"map-projection">,
  scope: Scope,
): Compiled {
  const target = c.expression(expression.target, scope);
  expectKinds(target, ["map", "node", "edge"], expression.at);
  type Fill = (map: Map<string, Value>, source: Value, row: Row, run: Running) => void;
  const fills = expression.items.map((item): Fill => {
    if (item.kind === "all") return (map, source, _row, run) => fillAll(map, source, run);
    if (item.kind === "own-property") {
      return (map, source, _row, run) => map.set(item.key, propertyOf(source, item.key, run));
    }
    const [key, value] =
      item.kind === "own-variable"
        ? [item.own, c.expression({ kind: "variable", name: item.own, at: item.at }, scope)]
        : [item.key, c.expression(item.value, scope)];
    return (map, _source, row, run) => map.set(key, value.evaluate(row, run));
  });
  return {
    type: MAP,
    evaluate: (row, run) => {
      const source = target.evaluate(row, run);
      if (source === null) return null;
      const map = new Map<string, Value>();
      for (const fill of fills) fill(map, source, row, run);
      return map;
    },
  };
}

function fillAll(map: Map<string, Value>, source: Value, run: Running): void {
  const entries = source instanceof Map ? source : propertiesOf(source, run);
  for (const [key, value] of entries) map.set(key, value);
}

function propertiesOf(value: Value, run: Running): ReadonlyMap<string, Value> {
  if (value instanceof NodeValue) return livingNode(value, run).properties;
  if (value instanceof EdgeValue) return run.writeSet.currentEdge(value)?.properties ?? new Map();
  throw wrongType("Map, Node or Relationship", value);
}

function compileLabelTest(
  c: Compiler,
  expression: ExpressionOf<"has-labels">,
  scope: Scope,
): Compiled {
  const target = c.expression(expression.target, scope);
  expectKinds(target, ["node", "edge"], expression.at);
  const test = labelTest(c, expression.labels, scope);
  return {
    type: BOOLEAN,
    evaluate: (row, run) => {
      const value = target.evaluate(row, run);
      if (value === null) return null;
      if (value instanceof NodeValue) return test(livingNode(value, run).labels, row, run);
      if (value instanceof EdgeValue) return test([value.type], row, run);
      throw wrongType("Node or Relationship", value, expression.at);
    },
  };
}

/** The hidden variable that holds the subject of a simple CASE, which is evaluated once. */
const SUBJECT = " subject";

function compileCase(c: Compiler, expression: ExpressionOf<"case">, scope: Scope): Compiled {
  const subject = expression.subject && c.expression(expression.subject, scope);
  const tests = scope.inner();
  const slot = subject === undefined ? -1 : tests.declare(SUBJECT, subject.type).slot;
  const branches = expression.branches.map(({ when, result }) => ({
    when: c.predicate(when, tests),
    result: c.expression(result, scope),
  }));
  const otherwise = expression.otherwise && c.expression(expression.otherwise, scope);
  const types = branches.map(({ result }) => result.type);
  return {
    type: [...types, otherwise?.type ?? NULL].reduce(common, NULL),
    evaluate: (row, run) => {
      if (subject !== undefined) row[slot] = subject.evaluate(row, run);
      for (const { when, result } of branches) {
        if (when.evaluate(row, run) === true) return result.evaluate(row, run);
      }
      return otherwise === undefined ? null : otherwise.evaluate(row, run);
    },
  };
}

/** The items of a list; undefined for null. */
function itemsOf(value: Value, at: number): readonly Value[] | undefined {
  if (value === null) return undefined;
  if (isList(value)) return value;
  throw wrongType("List", value, at);
}

function compileComprehension(
  c: Compiler,
  expression: ExpressionOf<"list-comprehension">,
  scope: Scope,
): Compiled {
  const list = c.expression(expression.list, scope);
  expectKinds(list, ["list"], expression.list.at);
  const inner = scope.inner();
  const { slot, type } = inner.declare(expression.variable, list.type.item ?? ANY);
  const where = expression.where && c.predicate(expression.where, inner);
  const map = expression.map && c.expression(expression.map, inner);
  return {
    type: listOf(map?.type ?? type),
    evaluate: (row, run) => {
      const items = itemsOf(list.evaluate(row, run), expression.at);
      if (items === undefined) return null;
      const result: Value[] = [];
      for (const item of items) {
        run.step();
        row[slot] = item;
        if (where !== undefined && where.evaluate(row, run) !== true) continue;
        result.push(map === undefined ? item : map.evaluate(row, run));
      }
      return result;
    },
  };
}

function compileQuantifier(
  c: Compiler,
  expression: ExpressionOf<"quantifier">,
  scope: Scope,
): Compiled {
  const list = c.expression(expression.list, scope);
  expectKinds(list, ["list"], expression.list.at);
  const inner = scope.inner();
  const { slot } = inner.declare(expression.variable, list.type.item ?? ANY);
  const where = c.predicate(expression.where, inner);
  const decide = QUANTIFIERS[expression.quantifier];
  return {
    type: BOOLEAN,
    evaluate: (row, run) => {
      const items = itemsOf(list.evaluate(row, run), expression.at);
      if (items === undefined) return null;
      let yes = 0;
      let unknown = 0;
      for (const item of items) {
        run.step();
        row[slot] = item;
        const answer = truth(where.evaluate(row, run), expression.where.at);
        if (answer === true) yes += 1;
        else if (answer === null) unknown += 1;
      }
      return decide(yes, unknown, items.length);
    },
  };
}

type Decide = (yes: number, unknown: number, all: number) => boolean | null;

const QUANTIFIERS: Readonly<Record<"all" | "any" | "none" | "single", Decide>> = {
  all: (yes, unknown, all) => (yes + unknown < all ? false : unknown > 0 ? null : true),
  any: (yes, unknown) => (yes > 0 ? true : unknown > 0 ? null : false),
  none: (yes, unknown) => (yes > 0 ? false : unknown > 0 ? null : true),
  single: (yes, unknown) => (yes > 1 ? false : unknown > 0 ? null : yes === 1),
};

function compileReduce(c: Compiler, expression: ExpressionOf<"reduce">, scope: Scope): Compiled {
  const initial = c.expression(expression.initial, scope);
  const list = c.expression(expression.list, scope);
  expectKinds(list, ["list"], expression.list.at);
  const inner = scope.inner();
  const accumulator = inner.declare(expression.accumulator, ANY).slot;
  const variable = inner.declare(expression.variable, list.type.item ?? ANY).slot;
  const body = c.expression(expression.body, inner);
  return {
    type: common(initial.type, body.type),
    evaluate: (row, run) => {
      const start = initial.evaluate(row, run);
      const items = itemsOf(list.evaluate(row, run), expression.at);
      if (items === undefined) return null;
      let result = start;
      for (const item of items) {
        run.step();
        row[accumulator] = result;
        row[variable] = item;
        result = body.evaluate(row, run);
      }
      return result;
    },
  };
}

function compilePatternComprehension(
  c: Compiler,
  expression: ExpressionOf<"pattern-comprehension">,
  scope: Scope,
): Compiled {
  const inner = scope.inner();
  const nested = c.pattern(expression.pattern, expression.where, inner);
  const map = c.expression(expression.map, inner);
  return {
    type: listOf(map.type),
    evaluate: (row, run) => {
      const result: Value[] = [];
      for (const found of run.uninterrupted(nested.execute(row, run))) {
        result.push(map.evaluate(found, run));
      }
      return result;
    },
  };
}

function hasRow(nested: Nested, row: Row, run: Running): boolean {
  for (const _ of run.uninterrupted(nested.execute(row, run))) return true;
  return false;
}

/** All variables of a pattern that is used as a predicate are known already. */
function compileExists(c: Compiler, expression: ExpressionOf<"pattern">, scope: Scope): Compiled {
  const { nodes, edges, variable } = expression.pattern;
  for (const element of [...nodes, ...edges, { variable, at: expression.at }]) {
    const name = "variable" in element ? element.variable : undefined;
    if (name !== undefined) scope.use(name, element.at);
  }
  const nested = c.pattern(expression.pattern, undefined, scope.inner());
  return { type: BOOLEAN, evaluate: (row, run) => hasRow(nested, row, run) };
}

function compilePatternValue(
  c: Compiler,
  expression: ExpressionOf<"pattern">,
  scope: Scope,
): Compiled {
  const { pattern, at } = expression;
  if (expression.exists) return compileExists(c, expression, scope);
  if (pattern.shortest === undefined) {
    const message =
      "A pattern is a condition, not a value: use EXISTS { … }, COUNT { … } or [pattern | value]";
    throw syntaxError("UnexpectedSyntax", message, at);
  }
  const inner = scope.inner();
  const nested = c.pattern({ ...pattern, variable: PATH_VALUE }, undefined, inner);
  const { slot } = inner.use(PATH_VALUE, at);
  const isOne = pattern.shortest === "one";
  return {
    type: isOne ? PATH : listOf(PATH),
    evaluate: (row, run) => {
      const paths: Value[] = [];
      for (const found of run.uninterrupted(nested.execute(row, run))) {
        if (isOne) return found[slot] as PathValue;
        paths.push(found[slot] as Value);
      }
      return isOne ? null : paths;
    },
  };
}

/** No name that a query can write without backticks and a space. */
const PATH_VALUE = " path";

function compileSubquery(
  c: Compiler,
  expression: ExpressionOf<"subquery">,
  scope: Scope,
): Compiled {
  const nested = c.subquery(expression.query, scope);
  if (expression.form === "exists") {
    return { type: BOOLEAN, evaluate: (row, run) => hasRow(nested, row, run) };
  }
  if (expression.form === "count") {
    return {
      type: INTEGER,
      evaluate: (row, run) => {
        let count = 0;
        for (const _ of run.uninterrupted(nested.execute(row, run))) count += 1;
        return count;
      },
    };
  }
  const [column, more] = nested.columns;
  if (column === undefined || more !== undefined) {
    const message = "COLLECT { … } ends with a RETURN of one column";
    throw syntaxError("InvalidClauseComposition", message, expression.at);
  }
  return {
    type: listOf(column.type),
    evaluate: (row, run) => {
      const values: Value[] = [];
      for (const found of run.uninterrupted(nested.execute(row, run))) {
        values.push(found[column.slot] as Value);
      }
      return values;
    },
  };
}

import { CypherError, syntaxError } from "../errors.js";
import type { Order } from "../match/spec.js";
import type { Expression, Projection, ProjectionItem } from "../parser/ast.js";
import { limitRows, sortRows } from "../run/row-operators.js";
import type { Running } from "../run/running.js";
import { ambiguous, hasAggregate, isSimple } from "./aggregation.js";
import type { Compiled, Compiler, Operator } from "./compiler.js";
import { requireConstant } from "./constants.js";
import { describeExpression } from "./describe.js";
import { typeMismatch } from "./failures.js";
import { fingerprint, namesIn, rewrite } from "./names.js";
import { Scope } from "./scope.js";
import { isVolatile } from "./volatility.js";

/** What a projection knows about the operators that produce its rows. */
export interface InputTraits {
  /** Whether the rows arrive ordered by the first sort key. */
  readonly isInOrder?: ((run: Running) => boolean) | undefined;
  /** Producing rows commits batches, so a limit must not stop it. */
  readonly commitsBatches?: boolean;
}

/** `ORDER BY`, `SKIP` and `LIMIT`. */
export function compileOrdering(
  c: Compiler,
  projection: Projection,
  items: readonly ProjectionItem[],
  visible: Scope,
  before: Scope,
  { isInOrder, commitsBatches = false }: InputTraits,
): readonly Operator[] {
  const operators: Operator[] = [];
  const skip = compileCount(c, projection.skip, "SKIP", before);
  const limit = compileCount(c, projection.limit, "LIMIT", before);
  if (projection.orderBy.length > 0) {
    const keys = projection.orderBy.map(({ expression, descending }) => ({
      compiled: compileSortKey(c, expression, items, visible, before),
      descending,
    }));
    const details = projection.orderBy
      .map((key) => describeExpression(key.expression) + (key.descending ? " DESC" : ""))
      .join(", ");
    operators.push(sortRows(keys, skip, limit, details, isInOrder));
  }
  if (skip !== undefined || limit !== undefined)
    operators.push(limitRows(skip, limit, commitsBatches));
  return operators;
}

/** The property that decides which rows a limit lets through, if it is one of a variable from before. */
export function firstOrder(c: Compiler, projection: Projection, scope: Scope): Order | undefined {
  const { items, orderBy, limit, distinct } = projection;
  const [first] = orderBy;
  const isGrouped = distinct || items.some(({ expression }) => hasAggregate(c, expression));
  if (first === undefined || limit === undefined || isGrouped) return undefined;
  const named = (name: string) => items.find((item) => item.name === name)?.expression;
  const { expression: written, descending } = first;
  const expression = written.kind === "variable" ? named(written.name) : written;
  if (expression?.kind !== "property" || expression.target.kind !== "variable") return undefined;
  const { name } = expression.target;
  const renamed = written === expression ? named(name) : undefined;
  if (renamed !== undefined && (renamed.kind !== "variable" || renamed.name !== name)) {
    return undefined;
  }
  const thing = scope.peek(name)?.slot;
  return thing === undefined ? undefined : { thing, key: expression.key, isDescending: descending };
}

function compileSortKey(
  c: Compiler,
  expression: Expression,
  items: readonly ProjectionItem[],
  visible: Scope,
  before: Scope,
): Compiled {
  const isAggregating = hasAggregate(c, expression);
  const named = new Map(items.map((item) => [fingerprint(item.expression), item]));
  const replaced = rewrite(expression, (part) => {
    const item = named.get(fingerprint(part));
    if (item === undefined || part.kind === "literal") return undefined;
    const isKey = !isAggregating || isSimple(part) || hasAggregate(c, part);
    return isKey ? { kind: "variable", name: item.name, at: part.at } : undefined;
  });
  if (hasAggregate(c, replaced)) throw newAggregate(c, replaced, items, visible);
  try {
    return c.expression(replaced, visible);
  } catch (error) {
    if (!(error instanceof CypherError) || error.detail !== "UndefinedVariable") throw error;
    const name = /`(.*?)`/.exec(error.reason)?.[1] ?? "";
    const keys = items.filter((item) => !hasAggregate(c, item.expression));
    const isInKey = keys.some((item) => namesIn(item.expression).has(name));
    if (isAggregating && isInKey && before.has(name)) throw ambiguous(name, error.at);
    throw error;
  }
}

/** ORDER BY can only repeat what WITH or RETURN has aggregated. */
function newAggregate(
  c: Compiler,
  expression: Expression,
  items: readonly ProjectionItem[],
  visible: Scope,
): Error {
  if (items.some((item) => hasAggregate(c, item.expression))) {
    for (const name of namesIn(expression)) visible.use(name, expression.at);
  }
  const message = "ORDER BY can aggregate only what WITH or RETURN aggregates too: add it there";
  return syntaxError("InvalidAggregation", message, expression.at);
}

function compileCount(
  c: Compiler,
  expression: Expression | undefined,
  what: string,
  scope: Scope,
): Compiled | undefined {
  if (expression === undefined) return undefined;
  requireConstant(expression, what);
  const compiled = c.expression(expression, new Scope(scope.frame));
  const { constant, type } = compiled;
  if (type.kind !== "any" && type.kind !== "integer" && type.kind !== "number") {
    throw typeMismatch("Integer", type, expression.at);
  }
  if (typeof constant === "number" && constant < 0) {
    const message = `${what} takes a number that is not negative, not ${constant}`;
    throw syntaxError("NegativeIntegerArgument", message, expression.at);
  }
  const evaluate = checkedCount(compiled, what, expression.at);
  return { ...compiled, evaluate: isVolatile(c, expression) ? once(evaluate) : evaluate };
}

/** The sort and the limit after it must agree on a count such as `toInteger(rand() * 10)`. */
function once(evaluate: Compiled["evaluate"]): Compiled["evaluate"] {
  return (row, run) => {
    const count = run.constants.get(evaluate) ?? evaluate(row, run);
    run.constants.set(evaluate, count);
    return count;
  };
}

function checkedCount({ evaluate }: Compiled, what: string, at: number): Compiled["evaluate"] {
  return (row, run) => {
    const given = evaluate(row, run);
    // No result has more rows than the largest safe integer.
    const count =
      typeof given === "bigint" ? Math.sign(Number(given)) * Number.MAX_SAFE_INTEGER : given;
    const isWhole = typeof count === "number" && Number.isSafeInteger(count);
    if (isWhole && count >= 0) return count;
    const detail = isWhole ? "NegativeIntegerArgument" : "InvalidArgumentType";
    const message = `${what} takes an integer that is not negative`;
    throw new CypherError("SyntaxError", detail, message, { phase: "runtime", at });
  };
}

import type { Expr, Pipeline, Variable } from "./plan.ts";

type Node = { readonly kind?: unknown };

/** Constants may hold any value, so nothing looks inside them. */
function isBranch(part: unknown): part is Node {
  return typeof part === "object" && part !== null && (part as Node).kind !== "literal";
}

/** Whether `test` holds for any part of a plan or expression, at any depth. */
export function contains(
  tree: unknown,
  test: (part: Readonly<Record<string, unknown>>) => boolean,
): boolean {
  if (!isBranch(tree)) return false;
  if (test(tree)) return true;
  if (tree.kind === "variable") return false;
  for (const key in tree)
    if (key !== "type" && contains(tree[key as keyof Node], test)) return true;
  return false;
}

const variablesByTree = new WeakMap<object, ReadonlyMap<number, Variable>>();

/** Every variable that a plan or expression reads or writes, by slot. */
export function variablesIn(tree: object): ReadonlyMap<number, Variable> {
  const known = variablesByTree.get(tree);
  if (known !== undefined) return known;
  const found = new Map<number, Variable>();
  const visit = (part: unknown): void => {
    if (!isBranch(part)) return;
    if (part.kind === "variable") found.set((part as Variable).slot, part as Variable);
    else for (const key in part) visit(part[key as keyof Node]);
  };
  visit(tree);
  variablesByTree.set(tree, found);
  return found;
}

export const slotsIn = (tree: object): number[] => [...variablesIn(tree).keys()];

/** Such an expression must be evaluated exactly as often as the query says. */
export const isVolatile = (tree: object): boolean =>
  contains(tree, (part) => part.isVolatile === true);

const WRITING: ReadonlySet<unknown> = new Set([
  "create",
  "merge",
  "update",
  "delete",
  "foreach",
  "transactions",
]);

/** Whether a plan can change the graph or move to another snapshot. */
export const hasEffects = (tree: object): boolean =>
  contains(tree, ({ op, writes }) => WRITING.has(op) || writes === true);

/**
 * Copies a tree with some parts replaced. Parts that contain no replacement are shared.
 * @param replace - returns undefined to look inside the part
 */
export function transform<T>(tree: T, replace: (part: Expr | Pipeline) => object | undefined): T {
  if (!isBranch(tree)) return tree;
  const other = tree.kind === undefined ? undefined : replace(tree as unknown as Expr);
  if (other !== undefined) return other as T;
  if (tree.kind === "variable") return tree;
  let copy: object | undefined;
  for (const [key, part] of Object.entries(tree)) {
    const inner: unknown = transform(part, replace);
    if (Object.is(inner, part)) continue;
    copy ??= Array.isArray(tree) ? tree.slice() : { ...tree };
    Reflect.set(copy, key, inner);
  }
  return (copy ?? tree) as T;
}

/** The parts of `a AND b AND c`, which can be tested one by one. */
export function conjuncts(predicate: Expr): readonly Expr[] {
  if (predicate.kind !== "binary" || predicate.operator !== "AND") return [predicate];
  return [...conjuncts(predicate.left), ...conjuncts(predicate.right)];
}

/** The parts of `a OR b OR c`. */
export function disjuncts(predicate: Expr): readonly Expr[] {
  if (predicate.kind !== "binary" || predicate.operator !== "OR") return [predicate];
  return [...disjuncts(predicate.left), ...disjuncts(predicate.right)];
}

/**
 * Visits the steps from last to first.
 * @param visit - gets the slots that later steps or the pipeline's consumer use
 */
export function forEachBackwards(
  { steps, outputs }: Pipeline,
  visit: (at: number, usedLater: ReadonlySet<number>) => void,
): void {
  const used = new Set(outputs.map(({ slot }) => slot));
  for (let at = steps.length - 1; at >= 0; at -= 1) {
    visit(at, used);
    for (const slot of variablesIn(steps[at] as object).keys()) used.add(slot);
  }
}

/** For each slot, the position of the last step that has it. The outputs follow the last step. */
export function lastUses({ steps, outputs }: Pipeline): ReadonlyMap<number, number> {
  const uses = new Map<number, number>();
  for (const [at, part] of [...steps, outputs].entries())
    for (const slot of variablesIn(part).keys()) uses.set(slot, at);
  return uses;
}

import type { RegexNode } from "./syntax.ts";

function childrenOf(node: RegexNode): readonly RegexNode[] {
  if ("items" in node) return node.items;
  return "body" in node ? [node.body] : [];
}

export function contains(node: RegexNode, predicate: (node: RegexNode) => boolean): boolean {
  return predicate(node) || childrenOf(node).some((child) => contains(child, predicate));
}

/** Whether the node can match the empty string. */
export function isNullable(node: RegexNode): boolean {
  switch (node.kind) {
    case "set":
    case "linebreak":
      return false;
    case "alternation":
      return node.items.some(isNullable);
    case "repeat":
      return node.min === 0 || isNullable(node.body);
    case "lookaround":
      return true;
    default:
      return childrenOf(node).every(isNullable);
  }
}

/**
 * Whether the node has neither alternatives nor a variable repetition. Java does not backtrack into
 * the iterations of such a node.
 */
export function isDeterministic(node: RegexNode): boolean {
  if (node.kind === "lookaround") return true;
  if (node.kind === "alternation" || (node.kind === "repeat" && node.min !== node.max))
    return false;
  return childrenOf(node).every(isDeterministic);
}

/**
 * An upper bound on backtracking: a match takes about `length ** degree` steps at most. The degree
 * is infinite if the pattern repeats something that can itself match in several ways.
 */
export function backtrackingDegree(node: RegexNode): number {
  const degrees = childrenOf(node).map(backtrackingDegree);
  const sum = degrees.reduce((total, degree) => total + degree, 0);
  switch (node.kind) {
    case "linebreak":
      return 1;
    case "alternation":
      return degrees.reduce((most, degree) => Math.max(most, degree)) + 1;
    case "repeat":
      if (node.max <= 1) return sum + 1;
      if (sum > 0) return Number.POSITIVE_INFINITY;
      return node.min === node.max ? 0 : 1;
    default:
      return sum;
  }
}

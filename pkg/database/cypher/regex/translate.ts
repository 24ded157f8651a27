import { contains, isNullable } from "./analysis.ts";
import type { RegexNode } from "./syntax.ts";

const LINEBREAK = String.raw`(?:\r\n|[\n-\r\x85\u2028\u2029])`;

/**
 * Returns a RegExp that matches the same whole strings as the tree, or undefined if JavaScript's
 * semantics differ from Java's for it.
 */
export function translate(root: RegexNode): RegExp | undefined {
  if (contains(root, differsInJavaScript)) return undefined;
  return new RegExp(`^${print(root, { atomicGroups: 0 })}$`, "v");
}

/** Like `translate`, but the RegExp finds the positions at which a match starts. */
export function translateSearch(root: RegexNode): RegExp | undefined {
  if (contains(root, differsInJavaScript)) return undefined;
  return new RegExp(print(root, { atomicGroups: 0 }), "gv");
}

function differsInJavaScript(node: RegexNode): boolean {
  switch (node.kind) {
    // In JavaScript, a reference to an unset group matches, and each iteration unsets its groups.
    case "backreference":
      return true;
    // An empty iteration ends the loop in Java, even below the minimum. JavaScript continues below
    // the minimum and backtracks above it, which changes the first match that an atomic group keeps.
    case "repeat":
      return node.min > 1 && isNullable(node.body);
    case "atomic":
      return contains(node.body, (inner) => inner.kind === "repeat" && isNullable(inner.body));
    // JavaScript matches a lookbehind from right to left.
    case "lookaround":
      return node.isBehind && contains(node.body, ({ kind }) => kind === "atomic");
    default:
      return false;
  }
}

function print(node: RegexNode, counter: { atomicGroups: number }): string {
  switch (node.kind) {
    case "set":
    case "assertion":
      return node.source;
    case "linebreak":
      return LINEBREAK;
    case "sequence":
      return node.items.map((item) => print(item, counter)).join("");
    case "alternation":
      return `(?:${node.items.map((item) => print(item, counter)).join("|")})`;
    case "group":
      return print(node.body, counter);
    case "atomic": {
      // A lookahead is never backtracked into, and the reference consumes what it captured.
      counter.atomicGroups += 1;
      const name = `a${counter.atomicGroups}`;
      return `(?=(?<${name}>${print(node.body, counter)}))\\k<${name}>`;
    }
    case "lookaround":
      return `(?${node.isBehind ? "<" : ""}${node.isNegated ? "!" : "="}${print(node.body, counter)})`;
    case "repeat": {
      const max = Number.isFinite(node.max) ? node.max : "";
      return `(?:${print(node.body, counter)}){${node.min},${max}}${node.isLazy ? "?" : ""}`;
    }
    case "backreference":
      throw new Error("a back reference cannot be translated");
  }
}

import { isDeterministic } from "./analysis.ts";
import { fold } from "./case-folding.ts";
import type { Folding, Lookaround, RegexNode, Repeat } from "./syntax.ts";

/** Matches the rest of the pattern from an offset in UTF-16 code units. */
type Continuation = (at: number) => boolean;

const NO_MATCH = -1;
const leaves = new WeakMap<RegexNode, RegExp>();

/**
 * Matches a whole string by backtracking in Java's order. It is slower than a RegExp, and runs only
 * the trees that `translate` declines.
 */
export function interpret(root: RegexNode, text: string): boolean {
  return new Interpreter(text).match(root, 0, (at) => at === text.length);
}

/** The first match that starts at an offset: its text, and then its groups by number. */
export function interpretAt(
  root: RegexNode,
  text: string,
  start: number,
): readonly (string | undefined)[] | undefined {
  const interpreter = new Interpreter(text);
  const whole: RegexNode = { kind: "group", body: root, capture: 0 };
  return interpreter.match(whole, start, () => true) ? interpreter.captures : undefined;
}

class Interpreter {
  readonly #text: string;
  readonly #captures: (string | undefined)[] = [];

  constructor(text: string) {
    this.#text = text;
  }

  get captures(): readonly (string | undefined)[] {
    return this.#captures;
  }

  match(node: RegexNode, at: number, next: Continuation): boolean {
    switch (node.kind) {
      case "sequence":
        return this.#sequence(node.items, 0, at, next);
      case "alternation":
        return node.items.some((item) => this.match(item, at, next));
      case "group":
        return this.#group(node.body, node.capture, at, next);
      case "repeat":
        return isDeterministic(node.body) || node.body.kind === "atomic"
          ? this.#iterate(node, at, next)
          : this.#loop(node, 0, at, next);
      case "lookaround":
        return this.#isFound(node, at) !== node.isNegated && next(at);
      case "linebreak":
        if (this.#text.startsWith("\r\n", at) && next(at + 2)) return true;
        return /[\n-\r\x85\u2028\u2029]/.test(this.#text.charAt(at)) && next(at + 1);
      default: {
        const end = this.#firstEnd(node, at);
        return end !== NO_MATCH && next(end);
      }
    }
  }

  /** Returns the end of the node's first match. */
  #firstEnd(node: RegexNode, at: number): number {
    if (node.kind === "backreference") return this.#reference(node.capture, node.folding, at);
    if (node.kind === "set" || node.kind === "assertion") {
      const leaf = leaves.get(node) ?? new RegExp(node.source, "vy");
      leaves.set(node, leaf);
      leaf.lastIndex = at;
      return leaf.test(this.#text) ? leaf.lastIndex : NO_MATCH;
    }
    let end = NO_MATCH;
    this.match(node.kind === "atomic" ? node.body : node, at, (reached) => {
      end = reached;
      return true;
    });
    return end;
  }

  #sequence(items: readonly RegexNode[], index: number, at: number, next: Continuation): boolean {
    const item = items[index];
    if (item === undefined) return next(at);
    return this.match(item, at, (end) => this.#sequence(items, index + 1, end, next));
  }

  #group(body: RegexNode, capture: number | undefined, at: number, next: Continuation): boolean {
    if (capture === undefined) return this.match(body, at, next);
    return this.match(body, at, (end) => {
      const previous = this.#captures[capture];
      this.#captures[capture] = this.#text.slice(at, end);
      if (next(end)) return true;
      this.#captures[capture] = previous;
      return false;
    });
  }

  #reference(capture: number, folding: Folding, at: number): number {
    const captured = this.#captures[capture];
    if (captured === undefined) return NO_MATCH;
    let end = at;
    for (const character of captured) {
      const found = this.#text.codePointAt(end);
      const wanted = character.codePointAt(0) as number;
      if (found === undefined || fold(found, folding) !== fold(wanted, folding)) return NO_MATCH;
      end += found > 0xffff ? 2 : 1;
    }
    return end;
  }

  #isFound({ body, isBehind }: Lookaround, at: number): boolean {
    if (!isBehind) return this.match(body, at, () => true);
    for (let from = at; from >= 0; from -= 1) {
      const splitsPair = (this.#text.codePointAt(from - 1) ?? 0) > 0xffff;
      if (!splitsPair && this.match(body, from, (end) => end === at)) return true;
    }
    return false;
  }

  /** Repeats a body that can match in several ways. An empty iteration ends the loop. */
  #loop(node: Repeat, count: number, at: number, next: Continuation): boolean {
    const again = (): boolean =>
      count < node.max &&
      this.match(node.body, at, (end) =>
        end === at ? next(end) : this.#loop(node, count + 1, end, next),
      );
    if (count < node.min) return again();
    return node.isLazy ? next(at) || again() : again() || next(at);
  }

  /** Repeats a body that matches in one way. It does not recurse, so long strings fit the stack. */
  #iterate({ body, min, max, isLazy }: Repeat, start: number, next: Continuation): boolean {
    const capture = body.kind === "group" ? body.capture : undefined;
    const initial = capture === undefined ? undefined : this.#captures[capture];
    const ends = [start];
    const restore = (count: number): void => {
      if (capture === undefined) return;
      this.#captures[capture] =
        count === 0 ? initial : this.#text.slice(ends[count - 1], ends[count]);
    };
    const continueAfter = (count: number): boolean => {
      restore(count);
      return next(ends[count] as number);
    };
    for (let count = 0; ; count += 1) {
      if (isLazy && count >= min && continueAfter(count)) return true;
      const end = count < max ? this.#firstEnd(body, ends[count] as number) : NO_MATCH;
      const isOptional = min === 0 && max === 1;
      if (end === NO_MATCH || (end === ends[count] && count >= min && !isOptional)) break;
      ends.push(end);
    }
    for (let count = ends.length - 1; !isLazy && count >= min; count -= 1)
      if (continueAfter(count)) return true;
    restore(0);
    return false;
  }
}

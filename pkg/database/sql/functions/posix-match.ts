/**
 * PostgreSQL's choice among the matches that start at one position. A backtracking engine takes the
 * first match that it finds: `a|ab` matches `a` in `ab`. PostgreSQL takes the longest, or the
 * shortest if the expression prefers that, and then divides it among the subexpressions from left to
 * right by the same rule. This simulates the expression on sets of positions.
 */
import type { ParsedRegex, Preference, RegexNode } from "./regex-syntax.ts";

export interface Match {
  readonly start: number;
  readonly end: number;
  /** The whole match, then each capture group; null for a group that did not participate. */
  readonly groups: readonly (string | null)[];
}

type Repeat = Extract<RegexNode, { readonly kind: "repeat" }>;
type Positions = ReadonlySet<number>;

const STEPS_PER_WATCH = 4_096;

const childrenOf = (node: RegexNode): readonly RegexNode[] =>
  "items" in node ? node.items : "of" in node ? [node.of] : [];

export const regexNodes = (node: RegexNode): readonly RegexNode[] => [
  node,
  ...childrenOf(node).flatMap(regexNodes),
];

/** With only repetitions of single characters, all of one preference, both rules agree. */
export function isUnambiguous(root: RegexNode): boolean {
  const nodes = regexNodes(root);
  const repeats = nodes.filter((node) => node.kind === "repeat");
  const preferences = new Set(repeats.flatMap(({ preference }) => preference ?? []));
  return (
    preferences.size <= 1 &&
    repeats.every(({ of }) => "source" in of) &&
    nodes.every(({ kind }) => kind !== "alternation")
  );
}

function preferenceOf(node: RegexNode): Preference | undefined {
  if (node.kind === "alternation") return "longest";
  if (node.kind === "repeat" && node.max === 0) return undefined;
  if (node.kind === "repeat" && node.preference !== undefined) return node.preference;
  return childrenOf(node).reduce<Preference | undefined>(
    (found, child) => found ?? preferenceOf(child),
    undefined,
  );
}

const hasGroup = (node: RegexNode): boolean =>
  node.kind === "group" || childrenOf(node).some(hasGroup);

export class PosixMatcher {
  readonly #regex: ParsedRegex;
  readonly #text: string;
  readonly #watch: () => void;
  readonly #atoms = new Map<string, RegExp>();
  #groups: (string | null)[] = [];
  #steps = 0;

  /** @param regex - without back references */
  constructor(regex: ParsedRegex, text: string, watch: () => void) {
    this.#regex = regex;
    this.#text = text;
    this.#watch = watch;
  }

  /** @param start - a position at which the expression matches */
  matchAt(start: number): Match {
    const { root, groups } = this.#regex;
    const end = this.#ends(root, start)[0] as number;
    this.#groups = [this.#text.slice(start, end), ...Array<null>(groups).fill(null)];
    this.#dissect(root, start, end);
    return { start, end, groups: this.#groups };
  }

  /** The positions at which a match of the node can end, the preferred one first. */
  #ends(node: RegexNode, start: number): readonly number[] {
    const sign = preferenceOf(node) === "shortest" ? 1 : -1;
    return [...this.#advance(node, new Set([start]))].sort((a, b) => sign * (a - b));
  }

  #spans(node: RegexNode, start: number, end: number): boolean {
    return this.#advance(node, new Set([start])).has(end);
  }

  #advance(node: RegexNode, starts: Positions): Positions {
    if (starts.size === 0) return starts;
    switch (node.kind) {
      case "sequence":
        return node.items.reduce((reached, item) => this.#advance(item, reached), starts);
      case "alternation":
        return new Set(node.items.flatMap((item) => [...this.#advance(item, starts)]));
      case "group":
        return this.#advance(node.of, starts);
      case "repeat":
        return this.#repeat(node, starts);
      default:
        return this.#step(node.source, starts);
    }
  }

  #step(source: string, starts: Positions): Positions {
    const atom =
      this.#atoms.get(source) ?? new RegExp(source, this.#regex.ignoresCase ? "isuy" : "suy");
    this.#atoms.set(source, atom);
    const ends = new Set<number>();
    for (const start of starts) {
      if (++this.#steps % STEPS_PER_WATCH === 0) this.#watch();
      atom.lastIndex = start;
      if (atom.test(this.#text)) ends.add(atom.lastIndex);
    }
    return ends;
  }

  #repeat({ of, min, max }: Repeat, starts: Positions): Positions {
    let frontier = starts;
    for (let count = 0; count < min; count += 1) frontier = this.#advance(of, frontier);
    const reached = new Set(frontier);
    for (let count = min; count < max && frontier.size > 0; count += 1) {
      frontier = new Set([...this.#advance(of, frontier)].filter((end) => !reached.has(end)));
      for (const end of frontier) reached.add(end);
    }
    return reached;
  }

  /** Sets the groups inside a node that is known to match from `start` to `end`. */
  #dissect(node: RegexNode, start: number, end: number): void {
    if (!hasGroup(node)) return;
    if (node.kind === "group") {
      this.#groups[node.index] = this.#text.slice(start, end);
      this.#dissect(node.of, start, end);
    } else if (node.kind === "alternation")
      this.#dissect(
        node.items.find((item) => this.#spans(item, start, end)) as RegexNode,
        start,
        end,
      );
    else if (node.kind === "repeat") this.#dissectRepeat(node, start, end);
    else if (node.kind === "sequence") {
      let from = start;
      for (const [at, item] of node.items.entries()) {
        const to = this.#split(item, { ...node, items: node.items.slice(at + 1) }, from, end);
        this.#dissect(item, from, to);
        from = to;
      }
    }
  }

  #split(head: RegexNode, tail: RegexNode, start: number, end: number, least = start): number {
    const fits = (middle: number) =>
      middle >= least && middle <= end && this.#spans(tail, middle, end);
    return this.#ends(head, start).find(fits) as number;
  }

  /** A repeated group reports its last iteration. */
  #dissectRepeat(node: Repeat, start: number, end: number): void {
    const { of, min, max } = node;
    if (max === 0) return;
    let last = start;
    if (min > 0) last = this.#split({ ...node, min: min - 1, max: max - 1 }, of, start, end);
    else if (start === end && (preferenceOf(of) === "shortest" || !this.#spans(of, end, end)))
      return;
    else
      for (let [from, count] = [start, 1]; from < end; count += 1) {
        last = from;
        from = this.#split(of, { ...node, max: max - count }, from, end, from + 1);
      }
    this.#dissect(of, last, end);
  }
}

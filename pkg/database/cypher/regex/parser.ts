import { contains, isDeterministic } from "./analysis.ts";
import { dotSet, lastLineEnd, lineEnd, lineStart, wordBoundary } from "./anchors.ts";
import { literalSet } from "./case-folding.ts";
import { readClass } from "./character-class.ts";
import { readEscape } from "./escapes.ts";
import { Scanner } from "./scanner.ts";
import { invalid, type ParsedPattern, type RegexNode, type Repeat, unsupported } from "./syntax.ts";

type Bounds = Pick<Repeat, "min" | "max">;

const UNBOUNDED = Number.POSITIVE_INFINITY;
const COUNT_MAX = 2 ** 31 - 1;
const QUANTIFIERS: ReadonlyMap<string, Bounds> = new Map([
  ["?", { min: 0, max: 1 }],
  ["*", { min: 0, max: UNBOUNDED }],
  ["+", { min: 1, max: UNBOUNDED }],
]);
const EMPTY: RegexNode = { kind: "sequence", items: [] };

const assertion = (source: string): RegexNode => ({ kind: "assertion", source });
const atomic = (body: RegexNode): RegexNode => ({ kind: "atomic", body });

/** @throws PatternError */
export function parsePattern(pattern: string): RegexNode {
  return new Parser(pattern).parse();
}

/** @throws PatternError */
export function parseWithGroups(pattern: string): ParsedPattern {
  return new Parser(pattern).parseWithGroups();
}

class Parser {
  readonly #scanner: Scanner;
  readonly #names = new Map<string, number>();
  /** Maps each literal to its form next to another literal. */
  readonly #inRun = new Map<RegexNode | undefined, RegexNode>();
  #captures = 0;
  #continuesMatch = false;

  constructor(pattern: string) {
    this.#scanner = new Scanner(pattern);
  }

  parse(): RegexNode {
    const root = this.#alternation();
    if (this.#scanner.peek() !== "") throw invalid("a ) has no opening (");
    return root;
  }

  parseWithGroups(): ParsedPattern {
    const root = this.parse();
    if (this.#continuesMatch) throw unsupported("\\G in a search", "use ^ or a lookbehind");
    return { root, groupCount: this.#captures, names: this.#names };
  }

  #alternation(): RegexNode {
    const items = [this.#sequence()];
    while (this.#scanner.accept("|")) items.push(this.#sequence());
    return items.length === 1 ? (items[0] as RegexNode) : { kind: "alternation", items };
  }

  #sequence(): RegexNode {
    const items: RegexNode[] = [];
    while (!["", "|", ")"].includes(this.#scanner.peek())) {
      const atom = this.#atom();
      if (atom !== undefined) items.push(this.#quantified(atom));
    }
    const resolved = items.map((item, at) => {
      const isInRun = this.#inRun.has(items[at - 1]) || this.#inRun.has(items[at + 1]);
      return (isInRun ? this.#inRun.get(item) : undefined) ?? item;
    });
    return { kind: "sequence", items: resolved };
  }

  /** @returns undefined for a group that only sets flags */
  #atom(): RegexNode | undefined {
    const scanner = this.#scanner;
    // Java applies a count without an operand to the empty string, so `a{2}{3}` equals `a{2}`.
    if (scanner.peek() === "{") return EMPTY;
    const character = scanner.next();
    if (QUANTIFIERS.has(character)) throw invalid(`${character} has nothing to repeat`);
    switch (character) {
      case "(":
        return this.#group();
      case "[":
        return { kind: "set", source: readClass(scanner) };
      case ".":
        return { kind: "set", source: dotSet(scanner.flags) };
      case "^":
        return assertion(lineStart(scanner.flags));
      case "$":
        return assertion(lineEnd(scanner.flags));
      case "\\":
        return this.#escape();
      default:
        return this.#literal(character.codePointAt(0) as number);
    }
  }

  #literal(codePoint: number): RegexNode {
    const { folding } = this.#scanner;
    const literal: RegexNode = { kind: "set", source: literalSet(codePoint, folding) };
    this.#inRun.set(literal, { kind: "set", source: literalSet(codePoint, folding, true) });
    return literal;
  }

  #escape(): RegexNode {
    const scanner = this.#scanner;
    if (!/[1-9ABGRXZbkz]/.test(scanner.peekRaw())) {
      const escaped = readEscape(scanner);
      return typeof escaped === "number"
        ? this.#literal(escaped)
        : { kind: "set", source: escaped };
    }
    const letter = scanner.nextRaw();
    switch (letter) {
      case "A":
      case "G":
        this.#continuesMatch ||= letter === "G";
        return assertion("^");
      case "z":
        return assertion("$");
      case "Z":
        return assertion(lastLineEnd(scanner.flags));
      case "b":
      case "B":
        if (scanner.peek() === "{" && scanner.peekRaw(1) === "g") throw graphemes("\\b{g}");
        return assertion(wordBoundary(scanner.flags, letter === "B"));
      case "R":
        return { kind: "linebreak" };
      case "X":
        throw graphemes("\\X");
      default: {
        const capture = letter === "k" ? this.#namedReference() : this.#numberedReference(letter);
        return { kind: "backreference", capture, folding: scanner.folding };
      }
    }
  }

  /** Further digits belong to the number only while a group of that number has been opened. */
  #numberedReference(first: string): number {
    const scanner = this.#scanner;
    let digits = first;
    while (/\d/.test(scanner.peek()) && Number(digits + scanner.peek()) <= this.#captures)
      digits += scanner.next();
    return Number(digits);
  }

  #namedReference(): number {
    if (!this.#scanner.accept("<")) throw invalid(String.raw`\k requires a group name in < and >`);
    const name = this.#groupName();
    const capture = this.#names.get(name);
    if (capture === undefined) throw invalid(`no group named ${name} precedes \\k<${name}>`);
    return capture;
  }

  #groupName(): string {
    const name = this.#scanner.takeWhile(/[0-9A-Za-z]/);
    if (/^[A-Za-z]/.test(name) && this.#scanner.accept(">")) return name;
    throw invalid("a group name has only ASCII letters and digits, and starts with a letter");
  }

  #group(): RegexNode | undefined {
    const scanner = this.#scanner;
    if (!scanner.accept("?")) return this.#capturingGroup(undefined);
    if (scanner.accept(">")) return atomic(this.#groupBody());
    const isBehind = scanner.accept("<");
    const isNegated = scanner.accept("!");
    if (isNegated || scanner.accept("=")) {
      const body = this.#groupBody();
      if (isBehind && contains(body, ({ kind }) => kind === "backreference"))
        throw invalid("a lookbehind cannot contain a back reference");
      return { kind: "lookaround", body, isBehind, isNegated };
    }
    if (isBehind) return this.#capturingGroup(this.#groupName());
    const outerFlags = scanner.flags;
    this.#inlineFlags();
    if (scanner.accept(")")) return undefined;
    if (!scanner.accept(":"))
      throw invalid(`unknown inline flag or group type (?${scanner.peek()}`);
    return { kind: "group", body: this.#groupBody(outerFlags), capture: undefined };
  }

  #capturingGroup(name: string | undefined): RegexNode {
    this.#captures += 1;
    const capture = this.#captures;
    if (name !== undefined) {
      if (this.#names.has(name)) throw invalid(`two groups are named ${name}`);
      this.#names.set(name, capture);
    }
    return { kind: "group", body: this.#groupBody(), capture };
  }

  /** Flags that are set inside a group end with it. */
  #groupBody(outerFlags = this.#scanner.flags): RegexNode {
    const body = this.#alternation();
    this.#scanner.expect(")", "a group");
    this.#scanner.flags = outerFlags;
    return body;
  }

  #inlineFlags(): void {
    const scanner = this.#scanner;
    const flags = new Set(scanner.flags);
    scanner.flags = flags;
    const letters = (): string => scanner.takeWhile(/[cdimsuxU]/).replaceAll("U", "Uu");
    for (const letter of letters()) flags.add(letter);
    if (scanner.accept("-")) for (const letter of letters()) flags.delete(letter);
    if (flags.has("c"))
      throw unsupported("canonical equivalence (?c)", "apply normalize() to the string");
  }

  #quantified(atom: RegexNode): RegexNode {
    const bounds = this.#bounds();
    if (bounds === undefined) return atom;
    if (this.#scanner.accept("+")) {
      const body = atom.kind === "set" ? atom : atomic(atom);
      return atomic({ kind: "repeat", body, ...bounds, isLazy: false });
    }
    const isLazy = this.#scanner.accept("?");
    // `\R` is the only deterministic node that can match in two ways: a repeated one keeps CR LF whole.
    const isOptionalGroup = atom.kind === "group" && bounds.min === 0 && bounds.max === 1;
    const keepsCrLf =
      !isOptionalGroup &&
      isDeterministic(atom) &&
      contains(atom, ({ kind }) => kind === "linebreak");
    return { kind: "repeat", body: keepsCrLf ? atomic(atom) : atom, ...bounds, isLazy };
  }

  #bounds(): Bounds | undefined {
    const scanner = this.#scanner;
    if (QUANTIFIERS.has(scanner.peek())) return QUANTIFIERS.get(scanner.next());
    if (!scanner.accept("{")) return undefined;
    if (!/\d/.test(scanner.peekRaw()))
      throw invalid(String.raw`{ must start a count such as {2,5}; write \{ for a literal brace`);
    const min = Number(scanner.takeWhile(/\d/));
    const upper = scanner.accept(",") ? scanner.takeWhile(/\d/) : String(min);
    scanner.expect("}", "a count");
    if (Math.max(min, Number(upper)) > COUNT_MAX) throw invalid(`a count exceeds ${COUNT_MAX}`);
    const max = upper === "" ? UNBOUNDED : Number(upper);
    if (max < min) throw invalid(`the count {${min},${max}} has its maximum below its minimum`);
    return { min, max };
  }
}

function graphemes(construct: string): Error {
  const remedy = String.raw`\P{M}\p{M}* matches a character with its combining marks`;
  return unsupported(`grapheme clusters (${construct})`, remedy);
}

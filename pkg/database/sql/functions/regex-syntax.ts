/** Parses PostgreSQL's advanced regular expressions, and prints them in JavaScript's syntax. */
import { SqlError, unsupported } from "../errors.ts";

export type Preference = "longest" | "shortest";

export type RegexNode =
  /** One character or a zero-width constraint, in JavaScript's syntax. */
  | { readonly kind: "atom" | "constraint" | "back-reference"; readonly source: string }
  | { readonly kind: "sequence" | "alternation"; readonly items: readonly RegexNode[] }
  | { readonly kind: "group"; readonly index: number; readonly of: RegexNode }
  | {
      readonly kind: "repeat";
      readonly of: RegexNode;
      readonly min: number;
      readonly max: number;
      /** Undefined for `{m}`, which has the preference of its operand. */
      readonly preference: Preference | undefined;
    };

export interface ParsedRegex {
  readonly root: RegexNode;
  readonly groups: number;
  readonly ignoresCase: boolean;
}

/** @param flags - the option letters of the `regexp_` functions, without `g` */
export const parseRegex = (pattern: string, flags: string): ParsedRegex =>
  new RegexParser(pattern).parse(flags);

export function regexSource(node: RegexNode): string {
  switch (node.kind) {
    case "sequence":
      return node.items.map(regexSource).join("");
    case "alternation":
      return `(?:${node.items.map(regexSource).join("|")})`;
    case "group":
      return `(${regexSource(node.of)})`;
    case "repeat": {
      const { of, min, max, preference } = node;
      const operand = of.kind === "atom" ? of.source : `(?:${regexSource(of)})`;
      const bounds = min === 0 && max === 1 ? "?" : `{${min},${Number.isFinite(max) ? max : ""}}`;
      return operand + bounds + (preference === "shortest" ? "?" : "");
    }
    default:
      return node.source;
  }
}

const WORD = "\\p{L}\\p{Nd}_";
const SPACE = "\\t-\\r \u1680\u2000-\u2006\u2008-\u200a\u2028\u2029\u205f\u3000";
const CLASSES: Readonly<Record<string, string>> = {
  alnum: "\\p{L}\\p{Nd}",
  alpha: "\\p{L}",
  ascii: "\\x00-\\x7f",
  blank: " \\t",
  cntrl: "\\p{Cc}",
  digit: "0-9",
  graph: "\\p{L}\\p{M}\\p{N}\\p{P}\\p{S}",
  lower: "\\p{Ll}",
  print: "\\p{L}\\p{M}\\p{N}\\p{P}\\p{S}\\p{Zs}",
  punct: "\\p{P}\\p{S}",
  space: SPACE,
  upper: "\\p{Lu}",
  word: WORD,
  xdigit: "0-9a-fA-F",
};
const CLASS_ESCAPES: Readonly<Record<string, string>> = { d: "0-9", s: SPACE, w: WORD };
const CHARACTER_ESCAPES = { a: 7, b: 8, B: 92, e: 27, f: 12, n: 10, r: 13, t: 9, v: 11 };
const [WORD_START, WORD_END] = [`(?<![${WORD}])(?=[${WORD}])`, `(?<=[${WORD}])(?![${WORD}])`];
const CONSTRAINT_ESCAPES: Readonly<Record<string, string>> = {
  A: "^",
  Z: "$",
  m: WORD_START,
  M: WORD_END,
  y: `(?:${WORD_START}|${WORD_END})`,
  Y: `(?!${WORD_START}|${WORD_END})`,
};
const REPETITIONS_MAX = 255;
const DEPTH_MAX = 200;

const invalid = (reason: string) => new SqlError("2201B", `invalid regular expression: ${reason}`);

function characterSource(code: number): string {
  if (code > 0x10ffff) throw invalid("invalid escape \\ sequence");
  const character = String.fromCodePoint(code);
  const isPlain = code > 127 || /\w/.test(character);
  return isPlain ? character : `\\x${code.toString(16).padStart(2, "0")}`;
}

const atom = (source: string): RegexNode => ({ kind: "atom", source });
const constraint = (source: string): RegexNode => ({ kind: "constraint", source });

class RegexParser {
  readonly #text: string;
  #at = 0;
  #depth = 0;
  #groups = 0;
  #lookarounds = 0;
  readonly #closed = new Set<number>();
  /** The groups that take part in every match that gets this far. */
  #certain: readonly number[] = [];
  readonly #options = {
    fold: false,
    dotStops: false,
    lines: false,
    expanded: false,
    quoted: false,
  };

  constructor(text: string) {
    this.#text = text;
  }

  parse(flags: string): ParsedRegex {
    for (const flag of flags)
      if (!this.#option(flag))
        throw new SqlError("22023", `invalid regular expression option: "${flag}"`);
    if (!this.#options.quoted && this.#take(/\*\*\*=/y)) this.#options.quoted = true;
    if (!this.#options.quoted)
      for (const flag of this.#take(/(?:\*\*\*:)?(?:\(\?([a-z]+)\))?/y)?.[1] ?? "")
        if (!this.#option(flag)) throw invalid("invalid embedded option");
    const root = this.#options.quoted ? this.#rest() : this.#alternation();
    if (this.#at < this.#text.length) throw invalid("parentheses () not balanced");
    return { root, groups: this.#groups, ignoresCase: this.#options.fold };
  }

  #option(flag: string): boolean {
    const options = this.#options;
    if (flag === "b" || flag === "e") throw unsupported("Basic and extended regular expressions");
    if (flag === "i" || flag === "c") options.fold = flag === "i";
    else if (flag === "x" || flag === "t") options.expanded = flag === "x";
    else if (flag === "q") options.quoted = true;
    else if ("mnpsw".includes(flag)) {
      options.dotStops = "mnp".includes(flag);
      options.lines = "mnw".includes(flag);
    } else return false;
    return true;
  }

  #take(pattern: RegExp): RegExpExecArray | null {
    pattern.lastIndex = this.#at;
    const found = pattern.exec(this.#text);
    this.#at += found?.[0].length ?? 0;
    return found;
  }

  #character(): number | undefined {
    return this.#take(/./suy)?.[0].codePointAt(0);
  }

  #skipComments(): void {
    this.#take(this.#options.expanded ? /(?:\s|#.*|\(\?#[^)]*\))*/y : /(?:\(\?#[^)]*\))*/y);
  }

  #rest(): RegexNode {
    const items: RegexNode[] = [];
    for (let code = this.#character(); code !== undefined; code = this.#character())
      items.push(atom(characterSource(code)));
    return { kind: "sequence", items };
  }

  #alternation(): RegexNode {
    const certain = this.#certain;
    const items = [this.#sequence()];
    while (this.#take(/\|/y)) {
      this.#certain = certain;
      items.push(this.#sequence());
      this.#certain = certain;
    }
    return items.length === 1 ? (items[0] as RegexNode) : { kind: "alternation", items };
  }

  #sequence(): RegexNode {
    const items: RegexNode[] = [];
    for (this.#skipComments(); !this.#take(/(?=[|)]|$)/y); this.#skipComments()) {
      const certain = this.#certain;
      const operand = this.#atom();
      const item = operand.kind === "constraint" ? operand : this.#quantified(operand);
      if (item.kind === "repeat" && item.min === 0) this.#certain = certain;
      items.push(item);
    }
    return { kind: "sequence", items };
  }

  #quantified(of: RegexNode): RegexNode {
    this.#skipComments();
    const found = this.#take(/(?:([*+?])|\{(\d+)(,(\d*))?\})(\??)/y);
    if (found === null) return of;
    const [, sign, low, comma, high, lazy] = found;
    const min = sign === undefined ? Number(low) : Number(sign === "+");
    const isExact = sign === undefined && comma === undefined;
    const max = isExact ? min : sign === "?" ? 1 : high ? Number(high) : Number.POSITIVE_INFINITY;
    if (min > max || min > REPETITIONS_MAX || (Number.isFinite(max) && max > REPETITIONS_MAX))
      throw invalid("invalid repetition count(s)");
    const preference = isExact ? undefined : lazy ? "shortest" : "longest";
    return { kind: "repeat", of, min, max, preference };
  }

  #atom(): RegexNode {
    const { dotStops, lines } = this.#options;
    if (this.#take(/[*+?]|\{\d/y)) throw invalid("quantifier operand invalid");
    const edge = this.#take(/\[\[:([<>]):\]\]/y)?.[1];
    if (edge !== undefined) return constraint(edge === "<" ? WORD_START : WORD_END);
    const code = this.#character() as number;
    switch (String.fromCodePoint(code)) {
      case "(":
        return this.#parenthesized();
      case "[":
        return this.#bracket();
      case ".":
        return atom(dotStops ? "[^\\n]" : ".");
      case "^":
        return constraint(lines ? "(?<![^\\n])" : "^");
      case "$":
        return constraint(lines ? "(?![^\\n])" : "$");
      case "\\":
        return this.#escape();
      default:
        return atom(characterSource(code));
    }
  }

  #parenthesized(): RegexNode {
    if (++this.#depth > DEPTH_MAX) throw invalid("regular expression is too complex");
    const prefix = this.#take(/\?(?::|<?[=!])/y)?.[0];
    const isLookaround = prefix !== undefined && prefix !== "?:";
    const index = prefix === undefined && this.#lookarounds === 0 ? ++this.#groups : 0;
    this.#lookarounds += Number(isLookaround);
    const of = this.#alternation();
    this.#lookarounds -= Number(isLookaround);
    this.#depth -= 1;
    if (!this.#take(/\)/y)) throw invalid("parentheses () not balanced");
    if (isLookaround) return constraint(`(${prefix}${regexSource(of)})`);
    if (index === 0) return of;
    this.#closed.add(index);
    this.#certain = [...this.#certain, index];
    return { kind: "group", index, of };
  }

  #escape(): RegexNode {
    const letter = this.#take(/[AZmMyYdswDSW]/y)?.[0];
    if (letter !== undefined) {
      const members = CLASS_ESCAPES[letter.toLowerCase()];
      if (members === undefined) return constraint(CONSTRAINT_ESCAPES[letter] as string);
      return atom(letter === letter.toLowerCase() ? `[${members}]` : `[^${members}]`);
    }
    const start = this.#at;
    const index = Number(this.#take(/[1-9]\d*/y)?.[0] ?? 0);
    if (index === 0 || (index > 9 && index > this.#groups)) {
      this.#at = start;
      return atom(characterSource(this.#characterEscape()));
    }
    if (!this.#closed.has(index) || this.#lookarounds > 0)
      throw invalid("invalid backreference number");
    // JavaScript would match the empty string for a group that is not set.
    if (!this.#certain.includes(index)) throw unsupported("A back reference to an optional group");
    return { kind: "back-reference", source: `(?:\\${index})` };
  }

  #characterEscape(): number {
    const found = this.#take(
      /([abBefnrtv])|c(.)|(u[\da-fA-F]{4}|U[\da-fA-F]{8}|x[\da-fA-F]+)|([0-3][0-7]{0,2}|[4-7][0-7])|([^a-zA-Z\d])/suy,
    );
    if (found === null) throw invalid("invalid escape \\ sequence");
    const [, named, control, hex, octal, other] = found;
    if (named !== undefined) return CHARACTER_ESCAPES[named as "a"];
    if (control !== undefined) return control.charCodeAt(0) & 31;
    if (hex !== undefined) return Number.parseInt(hex.slice(1), 16);
    return octal === undefined ? (other?.codePointAt(0) as number) : Number.parseInt(octal, 8);
  }

  #bracket(): RegexNode {
    const isNegated = this.#take(/\^/y) !== null;
    let members = isNegated && this.#options.dotStops ? "\\n" : "";
    const complements: string[] = [];
    do {
      const [, name, letter] = this.#take(/\[:(\w*):\]|\\([dswDSW])/y) ?? [];
      if (name !== undefined && !Object.hasOwn(CLASSES, name))
        throw invalid("invalid character class");
      if (name !== undefined) members += CLASSES[name];
      else if (letter === undefined) members += this.#range();
      else if (letter === letter.toLowerCase()) members += CLASS_ESCAPES[letter];
      else complements.push(`[^${CLASS_ESCAPES[letter.toLowerCase()]}]`);
      if (this.#take(/-(?!\])/y)) throw invalid("invalid character range");
    } while (!this.#take(/\]/y));
    if (complements.length === 0) return atom(isNegated ? `[^${members}]` : `[${members}]`);
    const union = [...complements, ...(members === "" ? [] : [`[${members}]`])].join("|");
    return atom(isNegated ? `(?:(?!${union}).)` : `(?:${union})`);
  }

  #range(): string {
    const low = this.#member();
    if (!this.#take(/-(?!\])/y)) return characterSource(low);
    const high = this.#take(/\[:|\\[dswDSW]/y) ? -1 : this.#member();
    if (high < low) throw invalid("invalid character range");
    return `${characterSource(low)}-${characterSource(high)}`;
  }

  #member(): number {
    if (this.#take(/\[[.=]/y))
      throw unsupported("Collating elements and equivalence classes in a regular expression");
    const code = this.#take(/\\/y) ? this.#characterEscape() : this.#character();
    if (code === undefined) throw invalid("brackets [] not balanced");
    return code;
  }
}

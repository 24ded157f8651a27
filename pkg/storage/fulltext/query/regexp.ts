/** The regular expressions of Lucene, which always match a whole term. */

import { FULLTEXT_LIMITS } from "../limits.ts";
import { SearchSyntaxError } from "./query.ts";
import type { Automata, Language } from "./regexp-automata.ts";

/** Pairs of a first and a last character. */
const CLASSES: Readonly<Record<string, string>> = { d: "09", s: "\t\n\r\r  ", w: "09AZ__az" };
const REPEATS: Readonly<Record<string, readonly [number, number]>> = {
  "?": [0, 1],
  "*": [0, Infinity],
  "+": [1, Infinity],
};

const code = (character: string): number => character.codePointAt(0) as number;

/** @throws SearchSyntaxError */
export function compileRegexp(source: string, automata: Automata): (term: string) => boolean {
  const { regexpCharsMax } = FULLTEXT_LIMITS;
  if (source.length > regexpCharsMax)
    throw new SearchSyntaxError(`a regular expression is longer than ${regexpCharsMax} characters`);
  const language = source === "" ? automata.empty : new RegexpParser(source, automata).parse();
  return (term) => automata.accepts(language, term);
}

class RegexpParser {
  readonly #characters: readonly string[];
  readonly #automata: Automata;
  readonly #anyCharacter: Language;
  #at = 0;
  #depth = 0;

  constructor(source: string, automata: Automata) {
    this.#characters = [...source];
    this.#automata = automata;
    this.#anyCharacter = automata.range(0, 0x10ffff);
  }

  parse(): Language {
    const language = this.#union();
    if (this.#at < this.#characters.length) throw this.#error("has an unmatched )");
    return language;
  }

  #union(): Language {
    return this.#list("|", () => this.#list("&", () => this.#sequence()));
  }

  #list(operator: "|" | "&", item: () => Language): Language {
    const items = [item()];
    while (this.#take(operator)) items.push(item());
    return this.#automata.combine(operator, items);
  }

  #sequence(): Language {
    const items = [this.#repetition()];
    while (!")|&".includes(this.#characters[this.#at] ?? ")")) items.push(this.#repetition());
    return this.#concat(items);
  }

  #concat(items: readonly Language[]): Language {
    const automata = this.#automata;
    return items.reduceRight((rest, item) => automata.concat(item, rest), automata.empty);
  }

  #repetition(): Language {
    let language = this.#atom();
    for (;;) {
      const bounds = REPEATS[this.#characters[this.#at] ?? ""];
      if (bounds !== undefined) this.#at += 1;
      else if (!this.#take("{")) return language;
      const [min, max] = bounds ?? this.#counts();
      language = this.#automata.repeat(language, min, max);
    }
  }

  #counts(): readonly [number, number] {
    const [, min, comma, max] = /^(\d{1,9})(,?)(\d{0,9})$/.exec(this.#until("}")) ?? [];
    if (min === undefined) throw this.#error("needs a count between { and }");
    return [Number(min), comma === "" ? Number(min) : Number(max || Infinity)];
  }

  #atom(): Language {
    const automata = this.#automata;
    if (this.#take("~")) return automata.complement(this.#atom());
    if (this.#take("[")) return this.#characterClass();
    if (this.#take(".")) return this.#anyCharacter;
    if (this.#take("#")) return automata.nothing;
    if (this.#take("@")) return automata.complement(automata.nothing);
    if (this.#take("<")) throw this.#error("has a numeric interval, which is not supported");
    if (this.#take('"'))
      return this.#concat([...this.#until('"')].map((one) => automata.range(code(one), code(one))));
    if (!this.#take("(")) return this.#namedClass() ?? this.#range(false);
    if (this.#take(")")) return automata.empty;
    if (++this.#depth > FULLTEXT_LIMITS.queryDepthMax) throw this.#error("is nested too deeply");
    const language = this.#union();
    this.#depth -= 1;
    if (!this.#take(")")) throw this.#error("has no closing )");
    return language;
  }

  #characterClass(): Language {
    const automata = this.#automata;
    const isNegated = this.#take("^");
    const items: Language[] = [];
    do items.push(this.#namedClass() ?? this.#range(true));
    while (!this.#take("]"));
    const listed = automata.combine("|", items);
    if (!isNegated) return listed;
    return automata.combine("&", [this.#anyCharacter, automata.complement(listed)]);
  }

  #namedClass(): Language | undefined {
    const isEscape = this.#characters[this.#at] === "\\";
    const pairs = isEscape ? CLASSES[this.#characters[this.#at + 1] ?? ""] : undefined;
    if (pairs === undefined) return undefined;
    this.#at += 2;
    const ranges = (pairs.match(/../gs) ?? []).map((pair) =>
      this.#automata.range(pair.charCodeAt(0), pair.charCodeAt(1)),
    );
    return this.#automata.combine("|", ranges);
  }

  #range(isInClass: boolean): Language {
    const from = this.#character();
    const to = isInClass && this.#take("-") ? this.#character() : from;
    if (to < from) throw this.#error("has a descending range");
    return this.#automata.range(from, to);
  }

  #character(): number {
    this.#take("\\");
    const character = this.#characters[this.#at++];
    if (character === undefined) throw this.#error("is incomplete");
    return code(character);
  }

  #until(closing: string): string {
    const end = this.#characters.indexOf(closing, this.#at);
    if (end < 0) throw this.#error(`has no closing ${closing}`);
    const text = this.#characters.slice(this.#at, end).join("");
    this.#at = end + 1;
    return text;
  }

  #take(character: string): boolean {
    const isNext = this.#characters[this.#at] === character;
    if (isNext) this.#at += 1;
    return isNext;
  }

  #error(problem: string): SearchSyntaxError {
    const source = this.#characters.slice(0, 60).join("");
    return new SearchSyntaxError(`the regular expression /${source}/ ${problem}`);
  }
}

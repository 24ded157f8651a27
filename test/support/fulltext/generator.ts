/** Seeded documents and search strings over one small vocabulary, so that searches have hits. */

import { seededRandom } from "../index.ts";
import type { LuceneDocument } from "./lucene.ts";

export const FIELDS = ["title", "body", "tag"] as const;

const WORDS = [
  ..."the apple a red pie of pear and apples green is running runs ripe to plum bake baked".split(
    " ",
  ),
  ..."Apple ample maple apply aple pale peal reap ride rode generalization general an it".split(
    " ",
  ),
  ..."Ann's e-mail user_7 3.14 1,000 Café cafe İzmir ΟΔΟΣ www.example.org x ab ba abc t".split(" "),
  ...'北京大学 北京 大学生 東京タワー ひらがな 한국어 ｶﾞｲﾄﾞ ＡＢＣ ภาษาไทย 😀 צה"ל straße 𝒜𝒷'.split(
    " ",
  ),
];
const SEPARATORS = [" ", " ", " ", " ", " ", ", ", ". ", "-", "\n", "/"];
const REGEXPS = [
  ..."ap+le.? [a-p]+ .*e (red|ripe|ro.e) a.{1,3} [^a-r].* [0-9].* ~(.*a.*) .*p.*&.*l.* @ #".split(
    " ",
  ),
  ...'"ab"c? (ab|ba)* 北. [a-z]{2} r[ei]{1,}.. () A.*'.split(" "),
];
const NOISE = [...'()"^~:[]{}/\\+-!*?', " AND ", " OR ", " NOT ", " TO ", "&&", "||", " "];

const escaped = (text: string): string => text.replace(/[-+!(){}[\]^"~*?:\\/]/g, "\\$&");

export class TextGenerator {
  readonly below: (bound: number) => number;

  constructor(seed: number) {
    const random = seededRandom(Number(process.env.SIM_SEED ?? 0) * 1_000 + seed);
    this.below = (bound) => random.below(bound);
  }

  pick<T>(items: readonly T[]): T {
    return items[this.below(items.length)] as T;
  }

  /** Early words are frequent. Suffixes give fuzzy terms more candidates than they may use. */
  word(): string {
    const word = WORDS[this.below(1 + this.below(WORDS.length))] as string;
    return this.below(12) === 0 ? word + this.below(40).toString(36) : word;
  }

  text(wordsMax: number): string {
    return this.#times(this.below(wordsMax + 1), () => this.word() + this.pick(SEPARATORS)).join(
      "",
    );
  }

  /** Some bodies are long enough for their length to be rounded. */
  document(): LuceneDocument {
    const body = (): string => this.text(this.pick([5, 20, 60, 400]));
    return {
      title: this.text(5),
      ...(this.below(5) > 0 && { body: this.below(4) === 0 ? [body(), body()] : body() }),
      ...(this.below(2) > 0 && { tag: this.word() }),
    };
  }

  validQuery(): string {
    return this.#group(0);
  }

  /** One in ten has a stray operator, which often makes it malformed. */
  query(): string {
    const characters = [...this.validQuery()];
    if (this.below(10) === 0) characters.splice(this.below(characters.length), 0, this.pick(NOISE));
    return characters.join("");
  }

  #group(depth: number): string {
    const conjunction = (): string => this.pick([" ", " ", " ", " OR ", " AND ", " && ", " || "]);
    return this.#times(1 + this.below(4), () => this.#clause(depth)).reduce(
      (text, clause) => text + conjunction() + clause,
    );
  }

  #clause(depth: number): string {
    if (this.below(3) === 0) return escaped(this.word());
    const modifier = this.below(4) === 0 ? this.pick(["+", "-", "NOT ", "!"]) : "";
    const field = this.below(4) === 0 ? `${this.pick([...FIELDS, ...FIELDS, "other"])}:` : "";
    const boost = this.below(6) === 0 ? this.pick(["^2", "^0.5", "^3.25", "^0"]) : "";
    const isGroup = depth < 2 && this.below(6) === 0;
    return modifier + field + (isGroup ? `(${this.#group(depth + 1)})` : this.#leaf()) + boost;
  }

  #leaf(): string {
    const word = (): string => escaped(this.word());
    const phrase = (): string => `"${this.#times(1 + this.below(4), word).join(" ")}"`;
    const wildcard = (character: string): string =>
      this.below(3) === 0 ? this.pick(["?", "*", ""]) : escaped(character);
    const bound = (): string => (this.below(6) === 0 ? "*" : word());
    return this.pick([
      word,
      word,
      phrase,
      () => `${phrase()}~${this.pick([1, 2, 3, 8, 50])}`,
      () => `${escaped([...this.word()].slice(0, this.below(4)).join(""))}*`,
      () => [...this.word()].map(wildcard).join("") || "*:*",
      () => `${word()}~${this.pick(["", "", "1", "2", "0", "0.7", "5"])}`,
      () => `${this.pick([..."[{"])}${bound()} TO ${bound()}${this.pick([..."]}"])}`,
      () => `/${this.pick(REGEXPS)}/`,
    ])();
  }

  #times(count: number, make: () => string): string[] {
    return Array.from({ length: count }, make);
  }
}

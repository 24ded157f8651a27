import { stemmer } from "stemmer";
import { tokenize } from "./tokenizer.ts";

/** Called for each position of a text. A stop word leaves the empty string. */
type OnTerm = (term: string) => void;

/** Turns text into terms, as the Lucene analyzer does that Neo4j offers under the same name. */
export interface Analyzer {
  readonly name: string;
  readonly description: string;
  readonly stopWords: ReadonlySet<string>;
  analyze(text: string, onTerm: OnTerm): void;
  /** Prepares a prefix, pattern or range bound, which is neither split nor stemmed. */
  normalize(text: string): string;
}

const COMMON_STOP_WORDS =
  "a and are as at be but by for if in into is it no not of on or such that the their then there these they this to was will with";

const stopWords = (more: string): ReadonlySet<string> =>
  new Set(`${COMMON_STOP_WORDS} ${more}`.split(" ").sort());

/** Maps each character by itself, unlike `toLowerCase`, which treats İ and a final Σ specially. */
function lowerCase(text: string): string {
  const hasSpecial = text.includes("İ") || text.includes("Σ");
  return (hasSpecial ? text.replaceAll("İ", "i").replaceAll("Σ", "σ") : text).toLowerCase();
}

const standard: Analyzer = {
  name: "standard-no-stop-words",
  description:
    "The default. Splits text by Unicode's word boundaries and converts it to lower case.",
  stopWords: new Set(),
  analyze: (text, onTerm) =>
    tokenize(text, (start, end) => onTerm(lowerCase(text.slice(start, end)))),
  normalize: lowerCase,
};

const POSSESSIVE = /['\u2019\uff07]s$/;
const STEMS_CACHED_MAX = 20_000;
const stems = new Map<string, string>();

/** Words that are only a suffix, which the library does not treat as Porter's algorithm does. */
const BARE_SUFFIXES = new Map(Object.entries({ ies: "i", sses: "ss", eed: "eed", eeds: "eed" }));

function stem(word: string): string {
  let found = stems.get(word) ?? BARE_SUFFIXES.get(word);
  if (found === undefined) {
    if (stems.size >= STEMS_CACHED_MAX) stems.clear();
    // A slice would keep its whole text in memory.
    const copy = [...word].join("");
    found = stemmer(copy);
    stems.set(copy, found);
  }
  return found;
}

const english: Analyzer = {
  name: "english",
  description: "Removes English stop words and possessives, and applies the Porter stemmer.",
  stopWords: stopWords("an"),
  analyze: (text, onTerm) =>
    tokenize(text, (start, end) => {
      const word = lowerCase(text.slice(start, end)).replace(POSSESSIVE, "");
      onTerm(english.stopWords.has(word) ? "" : stem(word));
    }),
  normalize: lowerCase,
};

/** Fullwidth ASCII, and halfwidth Katakana with the letter that a voicing mark may combine with. */
const WIDTH_VARIANTS = /[\uff01-\uff5e]+|[\u30a6-\u30fd]?[\uff65-\uff9f]+/g;

const foldWidth = (text: string): string =>
  lowerCase(text.replace(WIDTH_VARIANTS, (variant) => variant.normalize("NFKC")));

/** Adjacent CJK characters give overlapping pairs, and a single one is a term by itself. */
function analyzeCjk(text: string, onTerm: OnTerm): void {
  let previous = "";
  let isSingle = false;
  let runEnd = 0;
  const endRun = (): void => {
    if (isSingle) onTerm(previous);
    previous = "";
    isSingle = false;
  };
  tokenize(text, (start, end, isCjk) => {
    if (!isCjk || start !== runEnd) endRun();
    runEnd = end;
    const word = foldWidth(text.slice(start, end));
    if (!isCjk) onTerm(cjk.stopWords.has(word) ? "" : word);
    for (const character of isCjk ? word : "") {
      isSingle = previous === "";
      if (!isSingle) onTerm(previous + character);
      previous = character;
    }
  });
  endRun();
}

const cjk: Analyzer = {
  name: "cjk",
  description:
    "Indexes Chinese, Japanese and Korean text as overlapping pairs of characters, normalizes character widths and removes English stop words.",
  stopWords: stopWords("s t www"),
  analyze: analyzeCjk,
  normalize: foldWidth,
};

export const ANALYZERS: ReadonlyMap<string, Analyzer> = new Map(
  [cjk, english, standard].map((analyzer) => [analyzer.name, analyzer]),
);

/** The term at each position; the empty string for a stop word. */
export function termsOf(analyzer: Analyzer, text: string): readonly string[] {
  const terms: string[] = [];
  analyzer.analyze(text, (term) => terms.push(term));
  return terms;
}

/** The indexed strings of a property value: the value itself, or the strings in a list. */
export function textsOf(value: unknown): readonly string[] {
  if (typeof value === "string") return [value];
  return Array.isArray(value) ? value.filter((item) => typeof item === "string") : [];
}

import { readdirSync, readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { requires } from "../../../../test/harness/prerequisites.ts";
import { TextGenerator } from "../../../../test/support/fulltext/generator.ts";
import { luceneTerms } from "../../../../test/support/fulltext/lucene.ts";
import { scaled } from "../../../../test/support/lane-sampling.ts";
import { ANALYZER_NAMES } from "../../index/index-config.ts";
import { ANALYZERS, type Analyzer, termsOf } from "./analyzers.ts";

const analyze = (name: string, text: string) => termsOf(ANALYZERS.get(name) as Analyzer, text);

it("implements every analyzer that an index definition may name", () => {
  expect([...ANALYZERS.keys()]).toEqual([...ANALYZER_NAMES].sort());
});

it.each([
  [
    "standard-no-stop-words",
    "Ann's e-mail user_7 3.14 Café 北京大学",
    "ann's|e|mail|user_7|3.14|café|北|京|大|学",
  ],
  ["english", "Ann's running to the generalizations", "ann|run|||gener"],
  ["cjk", "the 北京大学 ＡＢＣ 京", "|北京|京大|大学|abc|京"],
])("%s analyzes %s", (name, text, terms) => {
  expect(analyze(name, text).join("|")).toBe(terms);
});

/** Characters of every word break class, from Unicode versions that Lucene 8 knows. */
const CHARACTERS = [
  ..."aZéßİΣσяبאצ한글カタｶｷﾞﾟーひ北京𠀀々ภาิ่ລ09٣_‿'\"’.:·,;-#* \n\t\u0000\u0301\u00ad\u200b\u200dＡ＇ⓐ𝒜$½",
];
const EMOJI = "😀 ❤️ 👍🏽 👩‍👩‍👧 🇩🇪🇫🇷 🇩 #️⃣ 1️⃣ © ™ ☺︎ a😀b 😀😀".split(" ");
const STEMS = [
  "",
  "a",
  "y",
  "by",
  "tr",
  "hop",
  "say",
  "fil",
  "agr",
  "contr",
  "relat",
  "syzyg",
  "é",
];
const SUFFIXES = (
  "s sses ies ss eed ed ing y yy e ll at bl iz ational tional enci anci izer bli alli entli eli " +
  "ousli ization ation ator alism iveness fulness ousness aliti iviti biliti logi icate ative " +
  "alize iciti ical ful ness al ance ence er ic able ible ant ement ment ent sion tion ou ism " +
  "ate iti ous ive ize 's"
).split(" ");

/** The stemmer library keeps both letters here. No English word has this form. */
const DOUBLE_Y = /yy(?:ed|ing)/;

function sampleTexts(): readonly string[] {
  const generator = new TextGenerator(1);
  const join = (length: number, items: readonly string[]): string =>
    Array.from({ length }, () => generator.pick(items)).join("");
  const words = Array.from(
    { length: scaled(2_500, 10_000) },
    () => join(1, STEMS) + join(generator.below(3), SUFFIXES),
  );
  const pages = new URL("../../../../docs/architecture/", import.meta.url);
  return [
    ...Array.from({ length: scaled(2_500, 10_000) }, () =>
      join(1 + generator.below(10), CHARACTERS),
    ),
    ...words.filter((word) => !DOUBLE_Y.test(word)),
    ...["a", "1", "_", "カ", "ภ", "a.", "𝒜"].map((part) => `${part.repeat(600)}b`),
    ...EMOJI,
    ...readdirSync(pages).flatMap((page) => readFileSync(new URL(page, pages), "utf8").split("\n")),
  ];
}

describe("compared with Lucene", requires("lucene"), () => {
  it.each(ANALYZER_NAMES)("%s gives the same terms at the same positions", (name) => {
    const texts = sampleTexts();
    const expected = luceneTerms(name, texts);
    const differences = texts
      .map((text, at) => [text, analyze(name, text).join("|"), expected[at]?.join("|")])
      .filter(([, actual, wanted]) => actual !== wanted)
      .map((difference) => JSON.stringify(difference));
    expect(differences).toEqual([]);
  });
});

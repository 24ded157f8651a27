import { type CharacterSet, codePointSet, type Folding } from "./syntax.ts";

/** No later plane has letters with case. */
const CASED_END = 0x20000;
const SHARP_S = 0xdf;
const CAPITAL_I_WITH_DOT = 0x130;
const ASCII_LETTERS = [..."ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"].map((letter) =>
  letter.charCodeAt(0),
);

interface CasedCharacter {
  readonly codePoint: number;
  readonly upper: number;
  readonly folded: number;
}

const tables = new Map<Folding, readonly CasedCharacter[]>();

/** Java uses the simple case mappings, which never change the number of characters. */
function simpleMapping(codePoint: number, method: "toUpperCase" | "toLowerCase"): number {
  if (codePoint === CAPITAL_I_WITH_DOT && method === "toLowerCase") return "i".charCodeAt(0);
  const [first = "", second] = String.fromCodePoint(codePoint)[method]();
  return second === undefined ? (first.codePointAt(0) as number) : codePoint;
}

/** Two characters match each other if they fold to the same code point. */
export function fold(codePoint: number, folding: Folding): number {
  if (folding === "none" || (folding === "ascii" && codePoint > 0x7f)) return codePoint;
  return simpleMapping(simpleMapping(codePoint, "toUpperCase"), "toLowerCase");
}

function unicodeCased(): number[] {
  const isCased = /\p{Changes_When_Casemapped}/u;
  const codePoints: number[] = [];
  for (let codePoint = 0; codePoint < CASED_END; codePoint += 1)
    if (isCased.test(String.fromCodePoint(codePoint))) codePoints.push(codePoint);
  return codePoints;
}

function casedCharacters(folding: Folding): readonly CasedCharacter[] {
  if (folding === "none") return [];
  const table =
    tables.get(folding) ??
    (folding === "ascii" ? ASCII_LETTERS : unicodeCased()).map((codePoint) => ({
      codePoint,
      upper: simpleMapping(codePoint, "toUpperCase"),
      folded: fold(codePoint, folding),
    }));
  tables.set(folding, table);
  return table;
}

const listed = (characters: readonly CasedCharacter[]): string =>
  characters.map(({ codePoint }) => codePointSet(codePoint)).join("");

/**
 * The characters that a literal matches.
 * @param isInRun - it is adjacent to another literal. Only there does Java match `ß` with `ẞ`.
 */
export function literalSet(codePoint: number, folding: Folding, isInRun = false): CharacterSet {
  if (codePoint === SHARP_S && !isInRun) return codePointSet(codePoint);
  const wanted = fold(codePoint, folding);
  const variants = casedCharacters(folding).filter(({ folded }) => folded === wanted);
  return variants.length === 0 ? codePointSet(codePoint) : `[${listed(variants)}]`;
}

/** The characters that a range in a character class matches. */
export function rangeSet(from: number, to: number, folding: Folding): CharacterSet {
  const isInside = (codePoint: number): boolean => codePoint >= from && codePoint <= to;
  const variants = casedCharacters(folding).filter(
    ({ codePoint, upper, folded }) => !isInside(codePoint) && (isInside(upper) || isInside(folded)),
  );
  return `[${codePointSet(from)}-${codePointSet(to)}${listed(variants)}]`;
}

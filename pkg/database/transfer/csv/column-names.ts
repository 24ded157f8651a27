/** What the name of a column suggests about values such as 3.10. */

const ABBREVIATION = /(^|[\s_-])(id|ver|rev|code)$/i;
const NUMBERING =
  /^(?!(con|in|di|re|a)version|intersection).*(version|release|revision|section|chapter)s?$/;
const FILLER = /^(no|nr|num|number|name|string|tag)?$/;

/**
 * In a `numbering`, 3.10 follows 3.9 and differs from 3.1. The last word decides. A name with a
 * numbering before another word, such as `release_rate`, is `ambiguous`.
 */
export function meaningOf(name: string): "numbering" | "ambiguous" | undefined {
  const words = name
    .replace(/([a-z])([A-Z])/g, "$1 $2")
    .toLowerCase()
    .split(/[^a-z]+/)
    .filter((word) => !FILLER.test(word));
  if (ABBREVIATION.test(name) || NUMBERING.test(words.at(-1) ?? "")) return "numbering";
  const isNumbering = (word: string) =>
    NUMBERING.test(word.replace(/(no|nr|num|number|name)$/, ""));
  return words.some(isNumbering) ? "ambiguous" : undefined;
}

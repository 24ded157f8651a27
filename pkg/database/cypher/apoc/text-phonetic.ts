/** The phonetic codes of `apoc.text`. */

import type { FunctionDefinition } from "../functions/definition.ts";
import type { Procedure } from "../procedure.ts";
import { STRING } from "../types.ts";
import { apocFunction, apocProcedure } from "./define.ts";
import { doubleMetaphone } from "./double-metaphone.ts";

/** The digit of each letter from A to Z. Vowels have 0. */
const DIGITS = "01230120022455012623010202";

/** American Soundex. H and W do not separate two letters with the same digit. */
function soundex(text: string): string {
  const letters = text
    .normalize("NFD")
    .toUpperCase()
    .replace(/[^A-Z]/g, "");
  if (letters === "") return "";
  const digits = letters
    .replace(/(?<!^)[HW]/g, "")
    .replace(/./g, (letter) => DIGITS.charAt(letter.charCodeAt(0) - 65));
  return `${letters[0]}${digits
    .replace(/(.)\1+/g, "$1")
    .slice(1)
    .replaceAll("0", "")}000`.slice(0, 4);
}

const eachWord = (
  name: string,
  code: string,
  encode: (word: string) => string,
): FunctionDefinition =>
  apocFunction(
    `text.${name}`,
    `The ${code} codes of the words.`,
    { text: "STRING" },
    STRING,
    ({ text }) => text.split(/\W+/).map(encode).join(""),
  );

export const PHONETIC_FUNCTIONS: readonly FunctionDefinition[] = [
  eachWord("phonetic", "Soundex", soundex),
  eachWord("doubleMetaphone", "primary Double Metaphone", doubleMetaphone),
];

export const PHONETIC_DELTA: Procedure = apocProcedure(
  "text.phoneticDelta",
  "The Soundex codes of two strings, and the number of positions at which they agree.",
  { text1: "STRING?", text2: "STRING?" },
  { phonetic1: "STRING", phonetic2: "STRING", delta: "INTEGER" },
  ({ text1, text2 }) => {
    const left = text1 && soundex(text1);
    const right = text2 && soundex(text2);
    return [[left, right, [...(left ?? "")].filter((one, at) => one === right?.[at]).length]];
  },
);

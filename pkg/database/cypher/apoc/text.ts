/** The basic functions of `apoc.text`. Positions and lengths count UTF-16 code units, as in APOC. */

import { ListBuilder } from "../executor/memory.ts";
import type { ExecutionState } from "../executor/state.ts";
import type { FunctionDefinition } from "../functions/definition.ts";
import { BOOLEAN, INTEGER, LIST, STRING } from "../types.ts";
import { randomItems } from "./coll-lists.ts";
import { badArgument } from "./config.ts";
import { apocFunction, type List, NO_ENTRIES, volatile } from "./define.ts";
import { format } from "./text-format.ts";
import { toCypher } from "./value-text.ts";

const capitalize = (text: string): string => text.replace(/^./u, (first) => first.toUpperCase());
const decapitalize = (text: string): string => text.replace(/^./u, (first) => first.toLowerCase());

const eachWord =
  (change: (word: string) => string) =>
  (text: string): string =>
    text.split(" ").map(change).join(" ").trim();

const upperCamelCase = (text: string): string =>
  text
    .split(/[^\p{L}0-9]+/u)
    .map((word) => capitalize(word.toLowerCase()))
    .join("");

/** Despite its name, APOC's snake case separates words with hyphens. */
function snakeCase(text: string): string {
  const spaced = /^[\p{Lu}0-9_]+$/u.test(text) ? text.toLowerCase().replaceAll("_", " ") : text;
  const words = spaced.split(/(?=[^\p{Ll}0-9])/u).map((word) => word.trim());
  return words.filter(Boolean).join("-").toLowerCase().replaceAll("--", "-");
}

function upperSnakeCase(text: string): string {
  const words = text
    .split(/(?=[^a-z0-9])/u)
    .map((word) => word.toUpperCase().replace(/[^A-Z0-9]/g, ""));
  return words.filter(Boolean).join("_");
}

const UMLAUTS: Readonly<Record<string, string>> = { ä: "ae", ö: "oe", ü: "ue", ß: "ss" };

const clean = (text: string): string =>
  text
    .replace(/[ÄÖÜäöüß]/g, (letter) => UMLAUTS[letter.toLowerCase()] as string)
    .normalize("NFD")
    .replace(/[^\p{L}\p{N}]/gu, "")
    .toLowerCase();

const swapCase = (text: string): string =>
  text.replace(/\p{Cased}/gu, (one) =>
    one === one.toLowerCase() ? one.toUpperCase() : one.toLowerCase(),
  );

const CONVERSIONS: readonly (readonly [string, string, (text: string) => string])[] = [
  ["capitalize", "with the first letter in upper case", capitalize],
  ["capitalizeAll", "with the first letter of each word in upper case", eachWord(capitalize)],
  ["decapitalize", "with the first letter in lower case", decapitalize],
  ["decapitalizeAll", "with the first letter of each word in lower case", eachWord(decapitalize)],
  ["swapCase", "with upper and lower case exchanged", swapCase],
  ["camelCase", "in camelCase", (text) => decapitalize(upperCamelCase(text))],
  ["upperCamelCase", "in UpperCamelCase", upperCamelCase],
  ["snakeCase", "in lower-case-with-hyphens", snakeCase],
  ["toUpperCase", "in UPPER_CASE_WITH_UNDERSCORES", upperSnakeCase],
  ["clean", "reduced to lower-case letters and digits", clean],
];

function repeat(text: string, count: number, run: ExecutionState): string {
  run.memory.check(2 * text.length * Math.max(0, count));
  return text.repeat(Math.max(0, count));
}

function padding(text: string, count: number, [character]: string, run: ExecutionState): string {
  if (character === undefined) throw badArgument("delimiter must not be empty");
  return repeat(character, count - text.length, run);
}

function indexesOf(
  text: string,
  lookup: string,
  from: number,
  end: number,
  run: ExecutionState,
): List {
  const found = new ListBuilder(run.memory);
  for (let at = text.indexOf(lookup, from); at >= 0 && at < end; at = text.indexOf(lookup, at + 1))
    found.add(at);
  return found.finish();
}

const RANGES: Readonly<Record<string, string>> = {
  "A-Z": "ABCDEFGHIJKLMNOPQRSTUVWXYZ",
  "a-z": "abcdefghijklmnopqrstuvwxyz",
  "0-9": "0123456789",
};

const SEARCH = {
  text: "STRING",
  lookup: "STRING?",
  from: ["INTEGER", 0],
  to: ["INTEGER", -1],
} as const;
const PADDING = { text: "STRING", count: "INTEGER", delimiter: ["STRING", " "] } as const;

export const TEXT_FUNCTIONS: readonly FunctionDefinition[] = [
  ...CONVERSIONS.map(([name, result, convert]) =>
    apocFunction(`text.${name}`, `A string ${result}.`, { text: "STRING" }, STRING, ({ text }) =>
      convert(text),
    ),
  ),
  apocFunction(
    "text.compareCleaned",
    "Whether two strings are equal after clean.",
    { text1: "STRING?", text2: "STRING?" },
    BOOLEAN,
    ({ text1, text2 }) => text1 !== null && text2 !== null && clean(text1) === clean(text2),
  ),
  apocFunction(
    "text.indexOf",
    "The first position of a substring, or -1.",
    SEARCH,
    INTEGER,
    ({ text, lookup, from, to }) =>
      lookup === null || (to !== -1 && to <= from)
        ? -1
        : (to === -1 ? text : text.substring(0, to)).indexOf(lookup, from),
  ),
  apocFunction(
    "text.indexesOf",
    "The positions of a substring.",
    SEARCH,
    LIST,
    ({ text, lookup, from, to }, run) =>
      lookup === null
        ? []
        : indexesOf(text, lookup, from, to === -1 ? text.length : Math.min(to, text.length), run),
  ),
  apocFunction(
    "text.join",
    "Joins strings with a delimiter.",
    { texts: "LIST<STRING?>", delimiter: "STRING" },
    STRING,
    ({ texts, delimiter }, run) => {
      run.memory.check(
        texts.reduce((bytes, text) => bytes + 2 * (String(text).length + delimiter.length), 0),
      );
      return texts.map(String).join(delimiter);
    },
  ),
  apocFunction(
    "text.lpad",
    "Pads a string on the left.",
    PADDING,
    STRING,
    ({ text, count, delimiter }, run) => padding(text, count, delimiter, run) + text,
  ),
  apocFunction(
    "text.rpad",
    "Pads a string on the right.",
    PADDING,
    STRING,
    ({ text, count, delimiter }, run) => text + padding(text, count, delimiter, run),
  ),
  apocFunction(
    "text.repeat",
    "Repeats a string.",
    { item: "STRING", count: "INTEGER" },
    STRING,
    ({ item, count }, run) => repeat(item, count, run),
  ),
  apocFunction(
    "text.slug",
    "Replaces whatever separates words.",
    { text: "STRING", delimiter: ["STRING", "-"] },
    STRING,
    ({ text, delimiter }, run) => {
      const words = text.trim().split(/[^\p{L}0-9_]+/u);
      run.memory.check(2 * words.length * delimiter.length);
      return words.join(delimiter);
    },
  ),
  volatile(
    apocFunction(
      "text.random",
      "A random string.",
      { length: "INTEGER", valid: ["STRING", "A-Za-z0-9"] },
      STRING,
      ({ length, valid }, run) => {
        if (valid === "") throw badArgument("valid must not be empty");
        return randomItems(
          [...valid.replace(/A-Z|a-z|0-9/g, (range) => RANGES[range] as string)],
          length,
          true,
          run,
        ).join("");
      },
    ),
  ),
  apocFunction(
    "text.format",
    "Formats values as Java's String.format does.",
    { text: "STRING", params: "LIST?", language: ["STRING", "en"] },
    STRING,
    ({ text, params, language }, run) =>
      params === null ? text : format(text, params, language, run),
  ),
  apocFunction(
    "text.toCypher",
    "A value as a Cypher literal or pattern.",
    { value: "ANY?", config: ["MAP?", NO_ENTRIES] },
    STRING,
    ({ value, config }, run) => {
      run.memory.checkValue(value);
      return toCypher(value, config, run);
    },
  ),
];

/** The string metrics of `apoc.text`. */

import { float } from "../../../storage/values/index.ts";
import type { ExecutionState } from "../executor/state.ts";
import type { FunctionDefinition } from "../functions/definition.ts";
import { BOOLEAN, FLOAT, INTEGER } from "../types.ts";
import { badArgument } from "./config.ts";
import { apocFunction, withAlias } from "./define.ts";
import { localeOf } from "./value-text.ts";

/** Counts one row of a quadratic comparison, at which the statement can be canceled. */
function countRow(row: string, run: ExecutionState): void {
  run.countWork(row);
  run.step();
}

function levenshtein(left: string, right: string, run: ExecutionState): number {
  const costs = Uint32Array.from({ length: right.length + 1 }, (_, at) => at);
  for (let i = 0; i < left.length; i += 1) {
    countRow(right, run);
    let diagonal = i;
    costs[0] = i + 1;
    for (let j = 0; j < right.length; j += 1) {
      const substituted = diagonal + Number(left[i] !== right[j]);
      diagonal = costs[j + 1] as number;
      costs[j + 1] = Math.min(substituted, diagonal + 1, (costs[j] as number) + 1);
    }
  }
  return costs[right.length] as number;
}

const WINKLER = { threshold: 0.7, scale: 0.1, prefixMax: 4 } as const;

function jaroWinkler(left: string, right: string, run: ExecutionState): number {
  if (left === right) return 1;
  const [short, long] = left.length > right.length ? [right, left] : [left, right];
  const reach = Math.max(0, Math.floor(long.length / 2) - 1);
  const isMatched = new Uint8Array(long.length);
  const matches = short.split("").filter((unit, i) => {
    countRow(long, run);
    for (let j = Math.max(0, i - reach); j <= i + reach && j < long.length; j += 1) {
      if (isMatched[j] || long[j] !== unit) continue;
      isMatched[j] = 1;
      return true;
    }
    return false;
  });
  const count = matches.length;
  if (count === 0) return 0;
  const misplaced = long
    .split("")
    .filter((_, j) => isMatched[j])
    .filter((unit, at) => unit !== matches[at]).length;
  const jaro = (count / left.length + count / right.length + (count - misplaced / 2) / count) / 3;
  let prefix = 0;
  while (prefix < WINKLER.prefixMax && left[prefix] === right[prefix]) prefix += 1;
  return jaro < WINKLER.threshold ? jaro : jaro + WINKLER.scale * prefix * (1 - jaro);
}

function sorensenDice(texts: readonly string[], locale: string): number {
  const [left = [], right = []] = texts.map((text) =>
    text.trim().toLocaleUpperCase(locale).split(/\s+/),
  );
  if (left.join(" ") === right.join(" ")) return 1;
  const surplus = new Map<string, number>();
  let total = 0;
  const count = (words: readonly string[], sign: number): void => {
    for (const word of words) {
      for (let at = 1; at < word.length; at += 1, total += 1) {
        const bigram = word.slice(at - 1, at + 1);
        surplus.set(bigram, (surplus.get(bigram) ?? 0) + sign);
      }
    }
  };
  count(left, 1);
  count(right, -1);
  const unmatched = [...surplus.values()].reduce((sum, one) => sum + Math.abs(one), 0);
  return total === 0 ? 0 : (total - unmatched) / total;
}

const TEXTS = { text1: "STRING", text2: "STRING" } as const;

export const SIMILARITY_FUNCTIONS: readonly FunctionDefinition[] = [
  ...withAlias(
    apocFunction(
      "text.distance",
      "The Levenshtein distance.",
      TEXTS,
      INTEGER,
      ({ text1, text2 }, run) => levenshtein(text1, text2, run),
    ),
    "text.levenshteinDistance",
  ),
  apocFunction(
    "text.levenshteinSimilarity",
    "The Levenshtein similarity, from 0 to 1.",
    TEXTS,
    FLOAT,
    ({ text1, text2 }, run) => {
      const length = Math.max(1, text1.length, text2.length);
      return float((length - levenshtein(text1, text2, run)) / length);
    },
  ),
  apocFunction(
    "text.fuzzyMatch",
    "Whether two strings differ by at most two edits; fewer if short.",
    TEXTS,
    BOOLEAN,
    ({ text1, text2 }, run) =>
      levenshtein(text1, text2, run) <= Number(text1.length >= 3) + Number(text1.length >= 5),
  ),
  apocFunction(
    "text.hammingDistance",
    "The number of positions that differ.",
    TEXTS,
    INTEGER,
    ({ text1, text2 }) => {
      if (text1.length !== text2.length) throw badArgument("The strings must have the same length");
      return text1.split("").filter((unit, at) => unit !== text2[at]).length;
    },
  ),
  apocFunction(
    "text.jaroWinklerDistance",
    "The Jaro-Winkler distance, 0 for equal strings.",
    TEXTS,
    FLOAT,
    ({ text1, text2 }, run) => float(1 - jaroWinkler(text1, text2, run)),
  ),
  apocFunction(
    "text.sorensenDiceSimilarity",
    "The share of common bigrams.",
    { ...TEXTS, languageTag: ["STRING", "en"] },
    FLOAT,
    ({ text1, text2, languageTag }) => float(sorensenDice([text1, text2], localeOf(languageTag))),
  ),
];

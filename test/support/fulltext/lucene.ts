/** Debian's Lucene as the oracle for full-text search. */

import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { fileURLToPath } from "node:url";
import { LUCENE_JARS } from "../../harness/prerequisites.ts";

export type LuceneDocument = Readonly<Record<string, string | readonly string[]>>;
/** The position of each matching document, with its score. */
export type Hits = readonly (readonly [document: number, score: number])[];

const PROGRAM = fileURLToPath(new URL("./LuceneOracle.java", import.meta.url));
const JVM_FLAGS = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"];

let classes: string | undefined;

/** Compiling the program takes longer than running it, so each process does it once. */
function classPath(): string {
  if (classes === undefined) {
    const folder = mkdtempSync(join(tmpdir(), "lucene-"));
    process.once("exit", () => rmSync(folder, { recursive: true, force: true }));
    const flags = JVM_FLAGS.map((flag) => `-J${flag}`);
    execFileSync("javac", [...flags, "-cp", LUCENE_JARS.join(delimiter), "-d", folder, PROGRAM]);
    classes = folder;
  }
  return [classes, ...LUCENE_JARS].join(delimiter);
}

function run(commands: readonly (readonly string[])[], hashSeed = 0): readonly unknown[] {
  const input = commands.map((words) => `${words.map(encodeURIComponent).join(" ")}\n`).join("");
  const flags = [...JVM_FLAGS, "-cp", classPath()];
  const seed = `-Dtests.seed=${hashSeed}`;
  const output = execFileSync("java", [...flags, seed, "LuceneOracle"], {
    input,
    maxBuffer: 2 ** 28,
  });
  const lines = output.toString().trimEnd().split("\n");
  return lines.map((line) => JSON.parse(line));
}

/** @returns the terms of each text, with the empty string for a stop word */
export function luceneTerms(analyzer: string, texts: readonly string[]): readonly string[][] {
  const results = run([["index", analyzer], ...texts.map((text) => ["analyze", text])]);
  return (results as string[][]).map((terms) => terms.map(decodeURIComponent));
}

/**
 * @param hashSeed - of Lucene's hash tables, which is otherwise random
 * @returns the hits of each query; null if Lucene rejects it
 */
export function luceneHits(
  index: { readonly analyzer: string; readonly fields: readonly string[] },
  documents: readonly LuceneDocument[],
  queries: readonly string[],
  hashSeed = 0,
): readonly (Hits | null)[] {
  const wordsOf = (document: LuceneDocument): readonly string[] =>
    Object.entries(document).flatMap(([field, texts]) =>
      [texts].flat().flatMap((text) => [field, text]),
    );
  return run(
    [
      ["index", index.analyzer, ...index.fields],
      ...documents.map((document) => ["document", ...wordsOf(document)]),
      ...queries.map((query) => ["search", query]),
    ],
    hashSeed,
  ) as (Hits | null)[];
}

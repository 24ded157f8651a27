/** Wrappers that make a correct subject faulty, whatever its engine. */

import { printProperties } from "./print.ts";
import type { Result, Run, Subject } from "./subject.ts";

type Bug = (subject: Subject) => Subject;

const wrapRuns = (subject: Subject, wrap: (run: Run) => Run): Subject => ({
  ...subject,
  run: wrap(subject.run),
  async begin() {
    const transaction = await subject.begin();
    return { ...transaction, run: wrap(transaction.run) };
  },
});

/** An engine that treats one construct as another. */
const misreads =
  (construct: RegExp, replacement: string): Bug =>
  (subject) =>
    wrapRuns(
      subject,
      (run) => (text, parameters) => run(text.replace(construct, replacement), parameters),
    );

/** A result cache that no write invalidates. It spares the audit, which would expose it at once. */
const staleCache: Bug = (subject) => {
  const results = new Map<string, Result>();
  return wrapRuns(subject, (run) => async (text, parameters) => {
    if (/CREATE|SET|REMOVE|DELETE|RETURN p$/.test(text)) return run(text, parameters);
    const key = text + printProperties(parameters);
    if (!results.has(key)) results.set(key, await run(text, parameters));
    return results.get(key)!;
  });
};

const rollbackCommits: Bug = (subject) => ({
  ...subject,
  async begin() {
    const transaction = await subject.begin();
    return { ...transaction, rollback: transaction.commit };
  },
});

export const PLANTED_BUGS: Readonly<Record<string, Bug>> = {
  "OPTIONAL MATCH drops rows without a match": misreads(/OPTIONAL MATCH/g, "MATCH"),
  "relationships repeat across the patterns of a MATCH": misreads(
    /^(MATCH [^{\n]*?\)), (\(n\d+)/gm,
    "$1 MATCH $2",
  ),
  "a range excludes its upper bound": misreads(/ <= /g, " < "),
  "a missing property differs from every value": misreads(
    /(\w+\.\w+) <> /g,
    "coalesce($1, 'missing') <> ",
  ),
  "a quantifier omits zero iterations": misreads(/\{0,/g, "{1,"),
  "allShortestPaths returns one path": misreads(/allShortestPaths/g, "shortestPath"),
  "an aggregate ignores DISTINCT": misreads(/\(DISTINCT /g, "("),
  "top-k sorts in the wrong direction": misreads(/ DESC LIMIT/g, " LIMIT"),
  "a cached result survives a write": staleCache,
  "a rollback keeps its writes": rollbackCommits,
};

/**
 * Releases up to 0.5.0 report their problems only as sentences. This module recovers the typed
 * problems from them, and is the only one that may read the text of a health report.
 */

import { conflictProblem } from "../history/health.js";
import type { Health } from "../replicator.js";
import { inOrder, problem } from "./catalogue.js";
import type { HealthProblem, ProblemCode, RemedyCommand } from "./problem.js";
import { regionProblems } from "./region-problems.js";
import { reportProblems } from "./report-problems.js";

const NAME = String.raw`\w(?:[\w.-]*\w)?`;

/** The recovery commands, with the pattern of their operands. */
const OPERANDS = {
  "backup replace": String.raw` --from \S+ --with ${NAME}`,
  "member add": String.raw` ${NAME} \S+:\d+`,
  promote: "",
  recover: "",
  "region readmit": ` ${NAME}`,
  "region rejoin": `(?: --from ${NAME})?`,
  "region repair": "",
  rejoin: "",
  verify: " --keep ID",
} as const;

/** The problems in a health report of any release. */
export function problemsOf(report: Partial<Health>): readonly HealthProblem[] {
  if (report.problems !== undefined) return report.problems;
  const { regions = [], history, healthy } = report;
  const conflicts = history?.conflicts ?? [];
  const found = [
    ...reportProblems(report),
    ...(conflicts.length > 0 ? [conflictProblem(conflicts, report.leaderId === null)] : []),
    ...regions.flatMap((one) => regionProblems(one, { cause: one.reason ?? one.state })),
  ];
  const isImpaired = healthy === false || report.state === "read_only";
  const isUnexplained = isImpaired && found.every((one) => one.severity !== "critical");
  const reason = report.reason ?? (isUnexplained ? "the node is not healthy" : undefined);
  const severity = isImpaired ? "critical" : "warning";
  if (reason !== undefined && found.every(({ message }) => message !== reason))
    found.push(problem(codeOf(report), reason, { severity }));
  const places = regions.map(({ region }) => region);
  return inOrder(found).map((one) => {
    const [command] = one.remedy.command ? [] : readCommands(one.message, places);
    return command === undefined ? one : { ...one, remedy: { ...one.remedy, command } };
  });
}

function codeOf({ state, reason }: Partial<Health>): ProblemCode {
  if (state === "failed") return "node_failed";
  if (reason === "no standby is in sync") return "no_standby";
  if (reason?.startsWith("the disk is ")) return "disk_low";
  if (reason?.startsWith("removed")) return "removed";
  return state === "read_only" ? "writes_paused" : "unclassified";
}

/**
 * Reads the commands out of a message. Its clauses are separated by semicolons. Before its command,
 * a clause may name a place (`on n2`, `stop n2`, `in "eu"`) and a condition (`if …`).
 * @param places - the names of the known nodes and regions
 */
export function readCommands(message: string, places: readonly string[]): RemedyCommand[] {
  return message.split("; ").flatMap((clause) =>
    Object.entries(OPERANDS).flatMap(([name, operands]) => {
      const match = new RegExp(`nornicctl ${name}(${operands}(?: --[a-z-]+)*)`).exec(clause);
      if (match === null) return [];
      const before = clause.slice(0, match.index);
      const named = before.matchAll(new RegExp(`\\b(?:on|stop|in(?: region)?) "?(${NAME})`, "g"));
      return {
        name,
        args: match[1]?.match(/\S+/g) ?? [],
        place: [...named].map(([, one = ""]) => one).findLast((one) => places.includes(one)),
        isConditional: /\bif |accept the loss/.test(before),
      };
    }),
  );
}

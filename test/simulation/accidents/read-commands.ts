import type { RemedyCommand } from "../../../pkg/replication/problem.ts";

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

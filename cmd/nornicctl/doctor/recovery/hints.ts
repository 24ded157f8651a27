/**
 * Reads the recovery commands out of the messages that a node prints. `doctor` and the simulated
 * operator both use this reader, so they act on exactly what a person would read.
 *
 * A message consists of clauses, separated by semicolons. A clause names a complete command. Before
 * the command it may name a place (`on n2`, `stop n2`, `in "eu"`) and a condition (`if …`).
 */

import type { Json } from "../../client.js";
import { list, object } from "../../response-fields.js";

const NAME = String.raw`(\w(?:[\w.-]*\w)?)`;

/** The recovery commands, with the pattern of their operands. */
const OPERANDS = {
  "backup replace": String.raw` --from (\S+) --with ${NAME}`,
  "member add": String.raw` ${NAME} (\S+:\d+)`,
  promote: "",
  recover: "",
  "region readmit": ` ${NAME}`,
  "region rejoin": `(?: --from ${NAME})?`,
  "region repair": "",
  rejoin: "",
  "verify --keep": "",
} as const;

export type HintedCommand = keyof typeof OPERANDS;

export interface Hint {
  readonly command: HintedCommand;
  readonly operands: readonly string[];
  readonly flags: readonly string[];
  /** The node or region that must run the command; undefined for the one that printed it. */
  readonly place: string | undefined;
  /** The command rests on something that only the operator knows, such as the loss of a disk. */
  readonly isConditional: boolean;
}

/** The messages in the `replication` object of `/health`, most important first. */
export function statusMessages(health: Json): readonly string[] {
  return [
    health.reason,
    ...list(health.regions).map(({ reason }) => reason),
    object(health.backup).error,
    object(health.fault_tolerance).remedy,
  ].filter((message) => typeof message === "string");
}

/** @param places - the names of the known nodes and regions */
export function readHints(message: string, places: readonly string[]): readonly Hint[] {
  return message.split("; ").flatMap((clause) =>
    Object.entries(OPERANDS).flatMap(([command, pattern]): Hint[] => {
      const match = new RegExp(`nornicctl ${command}${pattern}((?: --[a-z-]+)*)`).exec(clause);
      if (match === null) return [];
      const before = clause.slice(0, match.index);
      const named = before.matchAll(new RegExp(`\\b(?:on|stop|in(?: region)?) "?${NAME}`, "g"));
      return [
        {
          command: command as HintedCommand,
          operands: match.slice(1, -1).filter((operand) => operand !== undefined),
          flags: match.at(-1)?.match(/\S+/g) ?? [],
          place: [...named].map(([, name = ""]) => name).findLast((name) => places.includes(name)),
          isConditional: /\bif |accept the loss/.test(before),
        },
      ];
    }),
  );
}

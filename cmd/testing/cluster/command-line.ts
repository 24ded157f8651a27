import { statSync } from "node:fs";
import { parseArgs } from "node:util";
import { messageOf } from "../../../pkg/base/message-of.ts";

export class UsageError extends Error {}

const STRING = { type: "string" } as const;
const OPTIONS = {
  mode: STRING,
  nodes: STRING,
  join: STRING,
  "primary-region": STRING,
  "data-dir": STRING,
  port: STRING,
  "http-port": STRING,
  "bolt-port": STRING,
  "sql-port": STRING,
  "cluster-port": STRING,
  run: { type: "boolean" },
  instances: STRING,
  help: { type: "boolean", short: "h" },
} as const;

const SUBCOMMANDS = {
  status: { min: 0, max: 0, usage: "status" },
  kill: { min: 1, max: Infinity, usage: "kill NODE…" },
  restart: { min: 0, max: Infinity, usage: "restart [NODE…]" },
  cut: { min: 1, max: 2, usage: "cut NODE [NODE] [-- COMMAND…]" },
  heal: { min: 0, max: 2, usage: "heal [NODE [NODE]]" },
};

export type Subcommand = keyof typeof SUBCOMMANDS;
export type Flags = ReturnType<typeof parseArgs<{ options: typeof OPTIONS }>>["values"];

export interface CommandLine {
  readonly flags: Flags;
  readonly subcommand?: Subcommand;
  /** The nodes or regions that the subcommand acts on. */
  readonly names: readonly string[];
  /** A program with its arguments; empty if none is given. */
  readonly command: readonly string[];
}

/** @throws UsageError */
export function parseCommandLine(args: readonly string[]): CommandLine {
  const end = args.includes("--") ? args.indexOf("--") : args.length;
  const command = args.slice(end + 1);
  const { values: flags, positionals } = parseFlags(args.slice(0, end));
  const [first, ...names] = positionals;
  if (first === undefined || flags.help) return { flags, names, command };
  if (!Object.hasOwn(SUBCOMMANDS, first)) {
    if (statSync(first, { throwIfNoEntry: false }))
      return { flags, names: [], command: [process.execPath, ...positionals, ...command] };
    const known = Object.keys(SUBCOMMANDS).join(", ");
    throw new UsageError(`${first} is neither a file nor one of ${known}; put -- before a command`);
  }
  const subcommand = first as Subcommand;
  const { min, max, usage } = SUBCOMMANDS[subcommand];
  if (names.length < min || names.length > max || (command.length > 0 && subcommand !== "cut"))
    throw new UsageError(`usage: nornic-replication cluster ${usage}`);
  const unused = Object.keys(flags).find((name) => name !== "data-dir");
  if (unused) throw new UsageError(`--${unused}: ${subcommand} takes only --data-dir`);
  return { flags, subcommand, names, command };
}

function parseFlags(args: string[]): { values: Flags; positionals: string[] } {
  try {
    return parseArgs({ args, options: OPTIONS, allowPositionals: true });
  } catch (error) {
    throw new UsageError(`${messageOf(error).split(". ")[0]}; see cluster --help`);
  }
}

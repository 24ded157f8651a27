import {
  PARAMETER_ASSIGNMENT,
  parameterArgument,
  parameterMap,
  SCHEMA_STATEMENTS,
  splitCommand,
  usedDatabase,
} from "../../pkg/database/transfer/script/shell-commands.ts";
import { rejection } from "../api/client.ts";
import type { QueryResult } from "../api/result-reader.ts";
import type { Json, JsonMap } from "../api/types.ts";
import { entitiesIn, escapedKey, isMap, plainKey } from "../values/entities.ts";
import { parseExactJson } from "../values/exact-json.ts";
import { literal, quoteName } from "../values/literal.ts";

export interface Listing {
  readonly title: string;
  readonly columns: readonly string[];
  readonly rows: readonly (readonly string[])[];
}

/** What a command shows: a message, or tables. */
export type Output = string | readonly Listing[];

/** The session in which a command runs. Its methods throw ApiError. */
export interface CommandTarget {
  readonly parameters: JsonMap;
  setParameters(parameters: JsonMap): void;
  read(statement: string): Promise<QueryResult>;
  begin(): Promise<void>;
  end(how: "commit" | "rollback"): Promise<void>;
  exit(): void;
}

interface Command {
  /** The syntax of the argument; absent if the command takes none. */
  readonly usage?: string;
  readonly help: string;
  run(target: CommandTarget, argument: string): Promise<Output> | Output;
}

const COMMANDS: Readonly<Record<string, Command>> = {
  ":param": {
    usage: "[name=value | name => expression | {map} | clear]",
    help: "Sets parameters, and lists them",
    run: async (target, argument) => {
      if (argument === "clear") target.setParameters({});
      else if (argument !== "")
        target.setParameters({ ...target.parameters, ...(await evaluate(target, argument)) });
      const rows = Object.entries(target.parameters).map(([key, value]) => [
        `$${quoteName(plainKey(key))}`,
        literal(value),
      ]);
      return [{ title: "Parameters", columns: ["name", "value"], rows }];
    },
  },
  ":use": {
    usage: "neo4j | system",
    help: "Is accepted for scripts; the statements of both databases run without it",
    run: (_, argument) => {
      const name = usedDatabase(argument);
      if (name === "neo4j" || name === "system")
        return "The statements of neo4j and system both run here.";
      throw commandError(`The database ${name} does not exist.`, "Write :use neo4j.");
    },
  },
  ":schema": {
    help: "Lists the labels, relationship types, indexes and constraints",
    run: async (target) => {
      const listings: Listing[] = [];
      for (const [title, statement] of Object.entries(SCHEMA_STATEMENTS)) {
        const { columns, rows } = await target.read(statement);
        listings.push({ title, columns, rows: rows.map((row) => row.map(bare)) });
      }
      return listings;
    },
  },
  ":begin": {
    help: "Begins a transaction; its writes take effect at :commit",
    run: (target) => target.begin().then(() => "Transaction begun"),
  },
  ":commit": {
    help: "Commits the open transaction",
    run: (target) => target.end("commit").then(() => "Transaction committed"),
  },
  ":rollback": {
    help: "Rolls back the open transaction",
    run: (target) => target.end("rollback").then(() => "Transaction rolled back"),
  },
  ":exit": {
    help: "Ends the script",
    run: (target) => {
      target.exit();
      return "End of the script";
    },
  },
  ":help": {
    help: "Lists the commands",
    run: () => {
      const rows = Object.entries(COMMANDS).map(([name, { usage = "", help }]) => [
        `${name} ${usage}`.trim(),
        help,
      ]);
      return [{ title: "Commands", columns: ["command", "effect"], rows }];
    },
  },
};

export const COMMAND_NAMES: readonly string[] = Object.keys(COMMANDS);

/** The commands of `nornicctl cypher` that need a file system or a terminal. */
const ALTERNATIVES: Readonly<Record<string, string>> = {
  ":source": "Drop the file on the editor, or run it with nornicctl cypher --file.",
  ":format": "Choose a tab above the result, or download it as CSV or JSON.",
};

/** @throws ApiError */
export async function runCommand(target: CommandTarget, text: string): Promise<Output> {
  const [given, argument] = splitCommand(text);
  const name = given === ":params" ? ":param" : given;
  const command = COMMANDS[name];
  if (name in ALTERNATIVES)
    throw commandError(`The console does not support ${name}.`, ALTERNATIVES[name]!);
  if (command === undefined)
    throw commandError(
      `Unknown command ${name.replace(/^:\\/, "\\")}`,
      ":help lists the commands.",
    );
  if (command.usage === undefined && argument !== "" && !argument.startsWith("//"))
    throw commandError(`${name} takes no argument.`, "Put each command on its own line.");
  return command.run(target, argument);
}

export const commandError = (detail: string, hint: string) =>
  rejection("The command failed", detail, hint);

const bare = (value: Json): string => (typeof value === "string" ? value : literal(value));

const PARAMETER_HINT = 'Write :param name=value, or :param since => date("2026-01-31").';

async function evaluate(target: CommandTarget, given: string): Promise<JsonMap> {
  const argument = parameterArgument(given);
  if (typeof argument !== "string") throw commandError(argument.reason, argument.hint);
  const [, name, sign, rest = ""] = PARAMETER_ASSIGNMENT.exec(argument) ?? [];
  if (name !== undefined && sign === "=")
    return { [escapedKey(name.replaceAll("`", ""))]: jsonOrString(rest.trim()) };
  const map = parameterMap(name === undefined ? argument : `${name} => ${rest}`.trim());
  if (map === undefined) throw commandError("The name or the value is missing.", PARAMETER_HINT);
  const value = (await target.read(`RETURN ${map}\nAS value`)).rows[0]?.[0];
  if (!isMap(value)) throw commandError("The argument is not a map.", PARAMETER_HINT);
  const { nodes, edges } = entitiesIn(value);
  if (nodes.length + edges.length > 0)
    throw commandError("A parameter cannot hold a node or relationship.", "Use its elementId().");
  return value;
}

function jsonOrString(text: string): Json {
  try {
    return parseExactJson(text);
  } catch (error) {
    if (error instanceof RangeError) throw commandError(error.message, "Quote it as a string.");
    return text;
  }
}

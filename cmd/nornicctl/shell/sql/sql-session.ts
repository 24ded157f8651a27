import { sqlString } from "../../../../pkg/database/transfer/quoting.js";
import {
  splitCommand,
  withAliases,
} from "../../../../pkg/database/transfer/script/shell-commands.js";
import {
  type SqlStatement,
  SqlStatementSplitter,
} from "../../../../pkg/database/transfer/script/sql-splitter.js";
import { Failure } from "../../failure.js";
import type { Io } from "../../io.js";
import { table } from "../../output.js";
import { ScriptFiles, unknownCommand } from "../commands.js";
import { scriptLines } from "../input-encoding.js";
import type { Format } from "../printers.js";
import { ResultPrinter } from "./result-printer.js";
import type { SqlConnection } from "./sql-connection.js";

const HELP = `A statement ends with ; and may span several lines. Ctrl-C cancels a query.\n${table([
  [":schema [NAME]", "lists the tables and views, or the columns of one; also \\d and \\dt"],
  [":source FILE", "runs a script; also \\i"],
  [":help", "prints this help"],
  [":exit", "exits the shell, like Ctrl-D"],
])}`;

const RELATIONS = `SELECT table_schema AS schema, table_name AS name, lower(table_type) AS type
  FROM information_schema.tables WHERE table_schema NOT IN ('pg_catalog', 'information_schema') ORDER BY 1, 2`;

const columnsOf = (name: string) =>
  `SELECT attname AS name, format_type(atttypid, atttypmod) AS type, NOT attnotnull AS nullable
   FROM pg_attribute WHERE attrelid = ${sqlString(name)}::regclass AND NOT attisdropped ORDER BY attnum`;

/** Executes statements and shell commands in order and prints their results. */
export class SqlSession {
  /** True after `:exit`. */
  hasExited = false;
  readonly #connection: SqlConnection;
  readonly #format: Format;
  readonly #io: Io;
  readonly #files = new ScriptFiles();

  constructor(connection: SqlConnection, format: Format, io: Io) {
    this.#connection = connection;
    this.#format = format;
    this.#io = io;
  }

  /** @returns the statements and the command that the line completes */
  split(splitter: SqlStatementSplitter, line: string): readonly SqlStatement[] {
    const command = splitter.isOpen ? "" : withAliases(line).trim();
    return command.startsWith(":")
      ? [{ text: command, line: splitter.skipLine() }]
      : splitter.push(line);
  }

  async run(text: string): Promise<void> {
    if (!text.startsWith(":")) return this.#query(text);
    const [name, argument] = splitCommand(text);
    if (name === ":exit") this.hasExited = true;
    else if (name === ":help") this.#io.out(HELP);
    else if (name === ":schema")
      await this.#query(argument === "" ? RELATIONS : columnsOf(argument));
    else if (name === ":source") await this.runFile(argument);
    else throw unknownCommand(name);
  }

  runFile(path: string): Promise<void> {
    return this.#files.run(path, (input) => this.runStream(input));
  }

  runStream(input: NodeJS.ReadableStream): Promise<void> {
    return this.runLines(scriptLines(input, { keepsCarriageReturns: true }));
  }

  async runLines(lines: Iterable<string> | AsyncIterable<string>): Promise<void> {
    const splitter = new SqlStatementSplitter();
    for await (const line of lines) {
      for (const statement of this.split(splitter, line)) await this.#runAt(statement);
      if (this.hasExited) return;
    }
    for (const statement of splitter.end()) await this.#runAt(statement);
  }

  async #runAt({ text, line }: SqlStatement): Promise<void> {
    try {
      await this.run(text);
    } catch (error) {
      if (!(error instanceof Failure) || line === 1) throw error;
      const message = `${error.message}\nin the statement that begins on line ${line}`;
      throw new Failure(error.exit, error.code, message, error.next, { cause: error });
    }
  }

  async #query(text: string): Promise<void> {
    const io = this.#io;
    const printer = new ResultPrinter({
      format: this.#format,
      out: (output) => io.out(output),
      width: io.columns?.(),
    });
    try {
      printer.end(await this.#connection.run(text, printer));
    } catch (error) {
      printer.flush();
      throw error;
    }
  }
}

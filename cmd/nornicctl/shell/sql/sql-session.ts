import { sqlString } from "../../../../pkg/database/transfer/quoting.js";
import {
  splitCommand,
  withAliases,
} from "../../../../pkg/database/transfer/script/shell-commands.js";
import {
  type SqlStatement,
  SqlStatementSplitter,
} from "../../../../pkg/database/transfer/script/sql-splitter.js";
import type { Io } from "../../io.js";
import { table } from "../../output.js";
import { ShellSession, unknownCommand } from "../commands.js";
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

export class SqlSession extends ShellSession<SqlStatement, SqlStatementSplitter> {
  readonly #connection: SqlConnection;
  readonly #format: Format;
  readonly #io: Io;

  constructor(connection: SqlConnection, format: Format, io: Io) {
    super();
    this.#connection = connection;
    this.#format = format;
    this.#io = io;
  }

  protected newSplitter(): SqlStatementSplitter {
    return new SqlStatementSplitter();
  }

  split(splitter: SqlStatementSplitter, line: string): readonly SqlStatement[] {
    const command = splitter.isOpen ? "" : withAliases(line).trim();
    return command.startsWith(":")
      ? [{ text: command, line: splitter.skipLine() }]
      : splitter.push(line);
  }

  async run({ text }: SqlStatement): Promise<void> {
    if (!text.startsWith(":")) return this.#query(text);
    const [name, argument] = splitCommand(text);
    if (name === ":exit") this.hasExited = true;
    else if (name === ":help") this.#io.out(HELP);
    else if (name === ":schema")
      await this.#query(argument === "" ? RELATIONS : columnsOf(argument));
    else if (name === ":source") await this.runFile(argument);
    else throw unknownCommand(name);
  }

  runStream(input: NodeJS.ReadableStream): Promise<void> {
    return this.runLines(scriptLines(input, { keepsCarriageReturns: true }));
  }

  async #query(text: string): Promise<void> {
    const printer = new ResultPrinter(this.#format, this.#io);
    try {
      printer.end(await this.#connection.run(text, printer));
    } catch (error) {
      printer.flush();
      throw error;
    }
  }
}

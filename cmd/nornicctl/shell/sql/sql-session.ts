import {
  splitCommand,
  withAliases,
} from "../../../../pkg/database/transfer/script/shell-commands.ts";
import type { SqlStatement } from "../../../../pkg/database/transfer/script/sql-splitter.ts";
import type { Io } from "../../io.ts";
import { table } from "../../output.ts";
import { ShellSession, unknownCommand } from "../commands.ts";
import { scriptLines } from "../input-encoding.ts";
import type { Format } from "../printers.ts";
import type { Dialect, ShellConnection, Splitter } from "./dialect.ts";
import { ResultPrinter } from "./result-printer.ts";

const HELP = `A statement ends with ; and may span several lines. Ctrl-C cancels a query.\n${table([
  [":schema [NAME]", "lists the tables and views, or the columns of one; also \\d and \\dt"],
  [":source FILE", "runs a script; also \\i"],
  [":help", "prints this help"],
  [":exit", "exits the shell, like Ctrl-D"],
])}`;

export class SqlSession extends ShellSession<SqlStatement, Splitter> {
  readonly #connection: ShellConnection;
  readonly #dialect: Dialect;
  readonly #format: Format;
  readonly #io: Io;

  constructor(connection: ShellConnection, dialect: Dialect, format: Format, io: Io) {
    super();
    this.#connection = connection;
    this.#dialect = dialect;
    this.#format = format;
    this.#io = io;
  }

  newSplitter(): Splitter {
    return this.#dialect.newSplitter();
  }

  split(splitter: Splitter, line: string): readonly SqlStatement[] {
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
      await this.#query(
        argument === "" ? this.#dialect.relations : this.#dialect.columnsOf(argument),
      );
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

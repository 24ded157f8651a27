import { homedir } from "node:os";
import path from "node:path";
import { createInterface } from "node:readline";
import {
  type SqlStatement,
  SqlStatementSplitter,
} from "../../../../pkg/transfer/script/sql-splitter.js";
import { EXIT } from "../../../exit-codes.js";
import type { ClientOptions } from "../../client.js";
import { Failure } from "../../failure.js";
import type { Io, Terminal } from "../../io.js";
import { History } from "../history.js";
import { checkArguments, scriptLines, watchEncoding } from "../input-encoding.js";
import type { Format } from "../printers.js";
import { discoverSql } from "./discovery.js";
import { ResultPrinter } from "./result-printer.js";
import { SqlConnection } from "./sql-connection.js";

export interface SqlOptions extends ClientOptions {
  readonly format: Format;
}

/**
 * Runs the given statements, or those on standard input, or an interactive shell on a terminal.
 * @param onError - reports an error after which the shell continues
 * @throws Failure of the first failing statement; later statements are not run
 */
export async function sql(
  text: string | undefined,
  options: SqlOptions,
  io: Io,
  onError: (failure: Failure) => void,
): Promise<void> {
  checkArguments([text]);
  const connection = await SqlConnection.open({
    ...(await discoverSql(options, io)),
    onNotice: (notice) => io.err(notice),
  });
  const run: Run = async (statement) => {
    const printer = new ResultPrinter({
      format: options.format,
      out: (output) => io.out(output),
      width: io.columns?.(),
    });
    try {
      printer.end(await connection.run(statement.text, printer));
    } catch (error) {
      printer.flush();
      throw error;
    }
  };
  try {
    if (text === undefined && io.terminal !== undefined) {
      const history = new History(path.join(io.env.HOME ?? homedir(), ".nornicctl_sql_history"));
      await runShell({ connection, run, history, onError, terminal: io.terminal });
    } else {
      await runAll(text === undefined ? inputLines(io) : text.split("\n"), run);
    }
    if (connection.isInTransaction) throw openTransactionError();
  } finally {
    await connection.close();
  }
}

type Run = (statement: SqlStatement) => Promise<void>;

function inputLines({ input }: Io): AsyncIterable<string> {
  if (input !== undefined) return scriptLines(input, { keepsCarriageReturns: true });
  throw new Failure(EXIT.usage, "USAGE", "no statement was given", `nornicctl sql "SELECT 1"`);
}

async function runAll(lines: Iterable<string> | AsyncIterable<string>, run: Run): Promise<void> {
  const splitter = new SqlStatementSplitter();
  for await (const line of lines)
    for (const statement of splitter.push(line)) await runOne(statement, run);
  for (const statement of splitter.end()) await runOne(statement, run);
}

async function runOne(statement: SqlStatement, run: Run): Promise<void> {
  try {
    await run(statement);
  } catch (error) {
    if (!(error instanceof Failure) || statement.line === 1) throw error;
    const message = `${error.message}\nin the statement that begins on line ${statement.line}`;
    throw new Failure(error.exit, error.code, message, error.next, { cause: error });
  }
}

interface ShellDeps {
  readonly connection: SqlConnection;
  readonly run: Run;
  readonly history: History;
  readonly onError: (failure: Failure) => void;
  readonly terminal: Terminal;
}

/** The read-eval-print loop. Errors are printed and do not end it. */
async function runShell({ connection, run, history, onError, terminal }: ShellDeps): Promise<void> {
  const splitter = new SqlStatementSplitter();
  const checkEncoding = watchEncoding(terminal.input);
  const lines = createInterface({ ...terminal, terminal: true, history: [...history.entries] });
  let isRunning = false;
  const prompt = () => {
    lines.setPrompt(splitter.isOpen ? "   -> " : connection.isInTransaction ? "sql*> " : "sql> ");
    lines.prompt();
  };
  lines.on("SIGINT", () => {
    if (isRunning) return connection.cancel();
    splitter.clear();
    lines.write(null, { ctrl: true, name: "e" });
    lines.write(null, { ctrl: true, name: "u" });
    prompt();
  });
  prompt();
  for await (const line of lines) {
    if (!splitter.isOpen && /^\s*(exit|quit|\\q)\s*;?\s*$/i.test(line)) break;
    for (const statement of splitter.push(line)) {
      history.add(`${statement.text.trim().replaceAll("\n", " ")};`);
      isRunning = true;
      try {
        checkEncoding(statement.text);
        await run(statement);
      } catch (error) {
        if (!(error instanceof Failure)) throw error;
        onError(error);
      }
      isRunning = false;
    }
    prompt();
  }
  lines.close();
  terminal.output.write("\n");
}

function openTransactionError(): Failure {
  const message = "the input ended in an open transaction: it is rolled back";
  return new Failure(EXIT.failed, "ROLLED_BACK", message, "end the input with COMMIT");
}

import { homedir } from "node:os";
import path from "node:path";
import { createInterface } from "node:readline";
import type { ClientOptions } from "../../client.ts";
import { Failure } from "../../failure.ts";
import type { Io, Terminal } from "../../io.ts";
import { checkOneSource, greeting, openTransactionError, standardInput } from "../commands.ts";
import { History } from "../history.ts";
import { checkEncoding } from "../input-encoding.ts";
import type { Format } from "../printers.ts";
import { POSTGRESQL, type ShellConnection, SQLITE } from "./dialect.ts";
import { discoverHrana, discoverSql } from "./discovery.ts";
import { HranaConnection } from "./hrana-connection.ts";
import { SqlConnection } from "./sql-connection.ts";
import { SqlSession } from "./sql-session.ts";

export interface SqlOptions extends ClientOptions {
  readonly format: Format;
  readonly file?: string | undefined;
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
  checkEncoding([text]);
  checkOneSource(text, options.file);
  const hrana = await discoverHrana(options, io);
  const connection = hrana
    ? new HranaConnection(hrana)
    : await SqlConnection.open({
        ...(await discoverSql(options, io)),
        onNotice: (notice) => io.err(notice),
      });
  const session = new SqlSession(connection, hrana ? SQLITE : POSTGRESQL, options.format, io);
  try {
    if (text !== undefined) await session.runLines(text.split("\n"));
    else if (options.file !== undefined) await session.runFile(options.file);
    else if (io.terminal === undefined)
      await session.runStream(standardInput(io, `nornicctl sql "SELECT 1"`));
    else {
      const history = new History(path.join(io.env.HOME ?? homedir(), ".nornicctl_sql_history"));
      await runShell({ connection, session, history, onError, terminal: io.terminal });
    }
    if (connection.isInTransaction) throw openTransactionError("COMMIT");
  } finally {
    await connection.close();
  }
}

interface ShellDeps {
  readonly connection: ShellConnection;
  readonly session: SqlSession;
  readonly history: History;
  readonly onError: (failure: Failure) => void;
  readonly terminal: Terminal;
}

/** The read-eval-print loop. Errors are printed and do not end it. */
async function runShell({
  connection,
  session,
  history,
  onError,
  terminal,
}: ShellDeps): Promise<void> {
  const splitter = session.newSplitter();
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
  terminal.output.write(greeting("SQL"));
  prompt();
  for await (const line of lines) {
    for (const statement of session.split(splitter, line)) {
      history.add(`${statement.text.trim().replaceAll("\n", " ")};`);
      isRunning = true;
      try {
        checkEncoding([statement.text]);
        await session.run(statement);
      } catch (error) {
        if (!(error instanceof Failure)) throw error;
        onError(error);
      }
      isRunning = false;
    }
    if (session.hasExited) break;
    prompt();
  }
  lines.close();
  terminal.output.write("\n");
}

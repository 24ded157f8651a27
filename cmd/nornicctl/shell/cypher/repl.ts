import { createInterface, type Interface } from "node:readline";
import {
  CypherStatementSplitter,
  type ShellInput,
} from "../../../../pkg/database/transfer/script/cypher-splitter.ts";
import type { Failure } from "../../failure.ts";
import type { Terminal } from "../../io.ts";
import { greeting } from "../commands.ts";
import { HISTORY_LINES_MAX, type History } from "../history.ts";
import { checkEncoding } from "../input-encoding.ts";
import type { BoltConnection } from "./bolt-connection.ts";
import { complete } from "./completion.ts";
import type { CypherSession } from "./cypher-session.ts";

export interface ShellDeps {
  readonly session: CypherSession;
  readonly connection: BoltConnection;
  readonly terminal: Terminal;
  readonly history: History;
  readonly onError: (failure: Failure) => void;
}

/** The read-eval-print loop. Errors are printed and do not end it. */
export async function runShell(deps: ShellDeps): Promise<void> {
  const { session, terminal, history } = deps;
  const splitter = new CypherStatementSplitter();
  const shell = new Shell(deps, splitter);
  const lines = createInterface({
    ...terminal,
    terminal: true,
    history: [...history.entries],
    historySize: HISTORY_LINES_MAX,
    completer: (line: string, done: Completed) =>
      void shell.complete(line).then((found) => done(null, found)),
  });
  shell.attach(lines);
  terminal.output.write(greeting("openCypher"));
  shell.prompt(lines);
  for await (const line of lines) {
    for (const statement of session.split(splitter, line)) await shell.run(statement);
    if (session.hasExited) break;
    shell.prompt(lines);
  }
  lines.close();
  terminal.output.write("\n");
}

type Completion = [string[], string];
type Completed = (error: null, found: Completion) => void;

class Shell {
  readonly #deps: ShellDeps;
  readonly #splitter: CypherStatementSplitter;
  #isRunning = false;
  /** Readline's history array, which the arrow keys navigate. */
  #readlineHistory: string[] = [];

  constructor(deps: ShellDeps, splitter: CypherStatementSplitter) {
    this.#deps = deps;
    this.#splitter = splitter;
  }

  prompt(lines: Interface): void {
    const { isInTransaction } = this.#deps.session;
    lines.setPrompt(
      this.#splitter.isOpen ? "      > " : isInTransaction ? "nornic*> " : "nornic> ",
    );
    lines.prompt();
  }

  /** Ctrl-C cancels the running query or clears the input. */
  attach(lines: Interface): void {
    const { connection } = this.#deps;
    lines.on("history", (entries) => {
      this.#readlineHistory = entries;
      this.#syncHistory();
    });
    lines.on("SIGINT", () => {
      if (this.#isRunning) {
        void connection.cancel();
        return;
      }
      this.#splitter.clear();
      lines.write(null, { ctrl: true, name: "e" });
      lines.write(null, { ctrl: true, name: "u" });
      this.prompt(lines);
    });
  }

  /** Replaces readline's per-line history with whole statements. */
  #syncHistory(): void {
    this.#readlineHistory.splice(0, this.#readlineHistory.length, ...this.#deps.history.entries);
  }

  async run(statement: ShellInput): Promise<void> {
    const { session, history, connection, onError } = this.#deps;
    history.add(statement.kind === "statement" ? `${statement.oneLine};` : statement.oneLine);
    this.#syncHistory();
    this.#isRunning = true;
    try {
      checkEncoding([statement.oneLine]);
      await session.run(statement);
    } catch (error) {
      onError(connection.toFailure(error));
    } finally {
      this.#isRunning = false;
    }
  }

  async complete(line: string): Promise<Completion> {
    const { session } = this.#deps;
    if (!this.#splitter.isOpen && line.startsWith(":") && !line.includes(" ")) {
      return [session.commands.filter((name) => name.startsWith(line)), line];
    }
    try {
      const [found, prefix] = complete(this.#splitter.open + line, await session.names());
      return [found, prefix];
    } catch {
      return [[], line]; // The next statement will report any connection error.
    }
  }
}

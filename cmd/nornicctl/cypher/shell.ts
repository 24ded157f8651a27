import { createInterface, type Interface } from "node:readline";
import type { Failure } from "../failure.js";
import { watchEncoding } from "../input-text.js";
import type { Terminal } from "../io.js";
import { complete } from "./completion.js";
import type { CypherSession } from "./cypher-session.js";
import { HISTORY_LINES_MAX, type History } from "./history.js";
import type { Link } from "./link.js";
import { type Piece, StatementReader } from "./statement-reader.js";

export interface ShellParts {
  readonly session: CypherSession;
  readonly link: Link;
  readonly terminal: Terminal;
  readonly history: History;
  readonly say: (failure: Failure) => void;
}

/** The read-eval-print loop. Errors are printed and do not end it. */
export async function runShell(parts: ShellParts): Promise<void> {
  const { session, terminal, history } = parts;
  const reader = new StatementReader();
  const shell = new Shell(parts, reader);
  const lines = createInterface({
    ...terminal,
    terminal: true,
    history: [...history.entries],
    historySize: HISTORY_LINES_MAX,
    completer: (line: string, done: Completed) =>
      void shell.complete(line).then((found) => done(null, found)),
  });
  shell.attend(lines);
  shell.prompt(lines);
  for await (const line of lines) {
    for (const piece of reader.push(line)) await shell.run(piece);
    if (session.isOver) break;
    shell.prompt(lines);
  }
  lines.close();
  terminal.output.write("\n");
}

type Completion = [string[], string];
type Completed = (error: null, found: Completion) => void;

class Shell {
  readonly #parts: ShellParts;
  readonly #reader: StatementReader;
  readonly #checkEncoding: (statement: string) => void;
  #isRunning = false;
  /** Readline's history array, which the arrow keys navigate. */
  #recalled: string[] = [];

  constructor(parts: ShellParts, reader: StatementReader) {
    this.#parts = parts;
    this.#reader = reader;
    this.#checkEncoding = watchEncoding(parts.terminal.input);
  }

  prompt(lines: Interface): void {
    const { isInTransaction } = this.#parts.session;
    lines.setPrompt(this.#reader.isOpen ? "      > " : isInTransaction ? "nornic*> " : "nornic> ");
    lines.prompt();
  }

  /**
   * Installs the history and Ctrl-C handlers. Ctrl-C cancels the running query or clears the input.
   */
  attend(lines: Interface): void {
    const { link } = this.#parts;
    lines.on("history", (recalled) => {
      this.#recalled = recalled;
      this.#recall();
    });
    lines.on("SIGINT", () => {
      if (this.#isRunning) {
        void link.cancel();
        return;
      }
      this.#reader.clear();
      lines.write(null, { ctrl: true, name: "e" });
      lines.write(null, { ctrl: true, name: "u" });
      this.prompt(lines);
    });
  }

  /** Replaces readline's per-line history with whole statements. */
  #recall(): void {
    this.#recalled.splice(0, this.#recalled.length, ...this.#parts.history.entries);
  }

  async run(piece: Piece): Promise<void> {
    const { session, history, link, say } = this.#parts;
    history.add(piece.kind === "statement" ? `${piece.short};` : piece.short);
    this.#recall();
    this.#isRunning = true;
    try {
      this.#checkEncoding(piece.short);
      await session.run(piece);
    } catch (error) {
      say(link.toFailure(error));
    } finally {
      this.#isRunning = false;
    }
  }

  async complete(line: string): Promise<Completion> {
    const { session } = this.#parts;
    if (!this.#reader.isOpen && line.startsWith(":") && !line.includes(" ")) {
      return [session.commands.filter((name) => name.startsWith(line)), line];
    }
    try {
      const [found, begun] = complete(this.#reader.open + line, await session.names());
      return [found, begun];
    } catch {
      return [[], line]; // The next statement reports the connection error.
    }
  }
}

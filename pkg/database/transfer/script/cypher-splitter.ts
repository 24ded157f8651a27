import { StringBuilder } from "../../../base/string-builder.ts";
import { type Ambiguity, commandOnLine } from "./shell-commands.ts";

/** One unit of input: a statement without its semicolon, or a command such as `:begin`. */
export interface ShellInput {
  readonly kind: "statement" | "command";
  readonly text: string;
  /** The statement on one line, without comments. */
  readonly oneLine: string;
  /** The 1-based input line on which `text` begins. */
  readonly line: number;
  /** Set if the input has two readings. It must not run. */
  readonly ambiguity?: Ambiguity;
}

type LexerState = "code" | "'" | '"' | "`" | "comment";

/** The tokens that can change each lexer state. A line comment is one token. */
const TOKENS: Readonly<Record<LexerState, RegExp>> = {
  code: /['"`;]|\/\*|\/\/.*/g,
  "'": /\\.|'/g,
  '"': /\\.|"/g,
  "`": /`/g,
  comment: /\*\//g,
};

class Lexer {
  state: LexerState = "code";

  /**
   * Divides a line at the tokens that change the state.
   * @returns each part without its comments, and the position of a semicolon that ends it
   */
  *parts(line: string): Generator<readonly [code: string, semicolonAt?: number]> {
    for (let at = 0; at < line.length;) {
      const before = this.state;
      const tokens = TOKENS[before];
      tokens.lastIndex = at;
      const found = tokens.exec(line);
      const [token, index] = [found?.[0] ?? "", found?.index ?? line.length];
      const start = at;
      at = index + token.length;
      if (before === "code") {
        if (token === "/*") this.state = "comment";
        else if (token === "'" || token === '"' || token === "`") this.state = token;
      } else if (token === before || token === "*/") this.state = "code";
      if (before === "comment") continue;
      const isDropped = before === "code" && /^[/;]/.test(token);
      const code = line.slice(start, isDropped ? index : at);
      yield token === ";" ? [code, index] : [code];
    }
  }
}

function oneLineOf(text: string): string {
  const lexer = new Lexer();
  const oneLine = new StringBuilder();
  for (const [at, line] of text.split("\n").entries()) {
    if (at > 0) oneLine.add(lexer.state === "code" || lexer.state === "comment" ? " " : "\\n");
    for (const [code] of lexer.parts(line)) oneLine.add(code);
  }
  return oneLine.build();
}

/** Splits lines into statements at semicolons outside strings, quoted identifiers and comments. */
export class CypherStatementSplitter {
  readonly #lexer = new Lexer();
  /** The only copy of the pending input, so that one which is too long fits in a small heap. */
  #text = new StringBuilder();
  /** Whether `#text` has more than blanks and comments. */
  #hasCode = false;
  /** Set in a command. That of `:param` continues while its brackets are open. */
  #command: { readonly hasBrackets: boolean; depth: number } | undefined;
  #begin = 1;
  #line = 0;

  /** True while a statement is incomplete. */
  get isOpen(): boolean {
    return this.#hasCode || this.#lexer.state !== "code" || this.#command !== undefined;
  }

  /** The incomplete statement, for tab completion. */
  get open(): string {
    return this.#command ? "" : oneLineOf(this.#text.build());
  }

  /** The first line and the size of the incomplete input. */
  get pending(): { readonly line: number; readonly chars: number } {
    return { line: this.#begin, chars: this.#text.length };
  }

  /** @returns the statements and commands that this line completes */
  push(line: string): readonly ShellInput[] {
    this.#line += 1;
    if (!this.isOpen) {
      this.clear();
      // `:auto` asks for an autocommit transaction, which a statement has anyway.
      line = line.replace(/^\s*:auto\s/, "");
      if (/^\s*:/.test(line))
        this.#command = { hasBrackets: /^\s*:params?\s+(\{|\S+\s*=>)/.test(line), depth: 0 };
    }
    if (this.#command !== undefined) {
      if (this.#command.hasBrackets) this.#command.depth += depthOf(line);
      this.#text.add(`${line}\n`);
      return this.#command.depth > 0 ? [] : this.end();
    }
    const command = this.#hasCode && this.#lexer.state === "code" && commandOnLine(line);
    // Inside brackets, it can only be a label, a type or the value of a map.
    if (command && depthOf(this.open) === 0) return this.#endAmbiguous(line, command);
    const inputs: ShellInput[] = [];
    let start = 0;
    for (const [code, semicolonAt] of this.#lexer.parts(line)) {
      this.#hasCode ||= /\S/.test(code);
      if (semicolonAt === undefined) continue;
      this.#text.add(line.slice(start, semicolonAt));
      start = semicolonAt + 1;
      inputs.push(...this.end());
    }
    this.#text.add(`${line.slice(start)}\n`);
    return inputs;
  }

  #endAmbiguous(line: string, command: string): readonly ShellInput[] {
    const name = command.slice(1);
    const ambiguity = {
      reason: `${command} on line ${this.#line} may be a command or a label, because the statement before it has no semicolon`,
      hint: `end that statement with a semicolon, or write the label as :\`${name}\``,
    };
    this.#text.add(line);
    return this.end().map((input) => ({ ...input, ambiguity }));
  }

  /** Flushes the pending statement, which needs no semicolon at the end of the input. */
  end(): readonly ShellInput[] {
    const [text, line, isCommand] = [this.#text.build(), this.#begin, this.#command !== undefined];
    this.clear();
    const oneLine = (isCommand ? text.replaceAll("\n", " ") : oneLineOf(text)).trim();
    if (oneLine === "") return [];
    if (isCommand) return [{ kind: "command", text: text.trim(), oneLine, line }];
    return [{ kind: "statement", text: text.trimEnd(), oneLine, line }];
  }

  /** Discards the incomplete statement. */
  clear(): void {
    this.#lexer.state = "code";
    this.#text = new StringBuilder();
    this.#hasCode = false;
    this.#command = undefined;
    this.#begin = Math.max(1, this.#line);
  }
}

/** The brackets that a line opens, less those that it closes. */
function depthOf(line: string): number {
  const code = line.replace(/'(?:\\.|[^'\\])*'|"(?:\\.|[^"\\])*"|`[^`]*`|\/\/.*/g, "");
  return code.replace(/[^{[(]/g, "").length - code.replace(/[^}\])]/g, "").length;
}

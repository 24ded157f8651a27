/** One unit of input: a statement without its semicolon, or a command such as `:begin`. */
export interface ShellInput {
  readonly kind: "statement" | "command";
  readonly text: string;
  /** The statement on one line, without comments. */
  readonly oneLine: string;
  /** The 1-based input line on which `text` begins. */
  readonly line: number;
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

/** Splits lines into statements at semicolons outside strings, quoted identifiers and comments. */
export class CypherStatementSplitter {
  #state: LexerState = "code";
  #text = "";
  #oneLine = "";
  /** Whether `#oneLine` has more than blanks. Testing it at each line would be quadratic. */
  #hasCode = false;
  /** The lines of a `:param` command whose brackets are still open. */
  #command: { readonly lines: string[]; depth: number } | undefined;
  #begin = 1;
  #line = 0;

  /** True while a statement is incomplete. */
  get isOpen(): boolean {
    return this.#hasCode || this.#state !== "code" || this.#command !== undefined;
  }

  /** The incomplete statement, for tab completion. */
  get open(): string {
    return this.#oneLine;
  }

  /** @returns the statements and commands that this line completes */
  push(line: string): readonly ShellInput[] {
    this.#line += 1;
    if (!this.isOpen) {
      this.#restart();
      // `:auto` asks for an autocommit transaction, which a statement has anyway.
      line = line.replace(/^\s*:auto\s/, "");
      if (/^\s*:/.test(line)) this.#command = { lines: [], depth: 0 };
    }
    if (this.#command !== undefined) {
      const { lines } = this.#command;
      if (/^\s*:params?\s+(\{|\S+\s*=>)/.test(lines[0] ?? line))
        this.#command.depth += depthOf(line);
      lines.push(line);
      return this.#command.depth > 0 ? [] : this.end();
    }
    const inputs: ShellInput[] = [];
    let at = 0;
    while (at < line.length) {
      const token = this.#nextToken(line, at);
      const end = token === undefined ? line.length : token.end;
      this.#take(line.slice(at, end), token?.text ?? "");
      at = end;
      if (token?.text === ";" && this.#state === "code") inputs.push(...this.end());
    }
    this.#text += "\n";
    this.#oneLine += this.#state === "code" || this.#state === "comment" ? " " : "\\n";
    return inputs;
  }

  /** Flushes the pending statement, which needs no semicolon at the end of the input. */
  end(): readonly ShellInput[] {
    const lines = this.#command?.lines;
    const oneLine = (lines?.join(" ") ?? this.#oneLine).trim();
    const input = {
      kind: lines === undefined ? "statement" : "command",
      text: lines?.join("\n").trim() ?? this.#text.trimEnd(),
      oneLine,
      line: this.#begin,
    } as const;
    this.#restart();
    return oneLine === "" ? [] : [input];
  }

  /** Discards the incomplete statement. */
  clear(): void {
    this.#restart();
  }

  #restart(): void {
    this.#state = "code";
    this.#text = "";
    this.#oneLine = "";
    this.#hasCode = false;
    this.#command = undefined;
    this.#begin = Math.max(1, this.#line);
  }

  #nextToken(line: string, at: number) {
    const tokens = TOKENS[this.#state];
    tokens.lastIndex = at;
    const found = tokens.exec(line);
    return found === null ? undefined : { text: found[0], end: tokens.lastIndex };
  }

  /**
   * Appends `part` to the pending statement and updates the lexer state.
   * @param token - the token that ends `part`
   */
  #take(part: string, token: string): void {
    const before = this.#state;
    const isComment = token.startsWith("/*") || token.startsWith("//");
    const isEnd = token === ";" && before === "code";
    this.#text += isEnd ? part.slice(0, -1) : part;
    if (before === "code") {
      const isDropped = isComment || isEnd;
      const code = isDropped ? part.slice(0, part.length - token.length) : part;
      this.#oneLine += code;
      this.#hasCode ||= /\S/.test(code);
      if (token === "/*") this.#state = "comment";
      else if (token === "'" || token === '"' || token === "`") this.#state = token;
    } else if (before === "comment") {
      if (token === "*/") this.#state = "code";
    } else {
      this.#oneLine += part;
      if (token === before) this.#state = "code";
    }
  }
}

/** The brackets that a line opens, less those that it closes. */
function depthOf(line: string): number {
  const code = line.replace(/'(?:\\.|[^'\\])*'|"(?:\\.|[^"\\])*"|`[^`]*`|\/\/.*/g, "");
  return code.replace(/[^{[]/g, "").length - code.replace(/[^}\]]/g, "").length;
}

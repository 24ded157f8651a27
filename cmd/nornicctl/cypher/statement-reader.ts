/** One unit of input: a statement without its semicolon, or a command such as `:begin`. */
export interface Piece {
  readonly kind: "statement" | "command";
  readonly text: string;
  /** The statement on one line, without comments. */
  readonly short: string;
  /** The 1-based input line on which `text` begins. */
  readonly line: number;
}

type Inside = "code" | "'" | '"' | "`" | "comment";

/** The tokens that can change each lexer state. A line comment is one token. */
const TOKENS: Readonly<Record<Inside, RegExp>> = {
  code: /['"`;]|\/\*|\/\/.*/g,
  "'": /\\.|'/g,
  '"': /\\.|"/g,
  "`": /`/g,
  comment: /\*\//g,
};

/** Splits lines into statements at semicolons outside strings, quoted identifiers and comments. */
export class StatementReader {
  #inside: Inside = "code";
  #text = "";
  #short = "";
  #begin = 1;
  #line = 0;

  /** True while a statement is incomplete. */
  get isOpen(): boolean {
    return this.#short.trim() !== "" || this.#inside !== "code";
  }

  /** The incomplete statement, for tab completion. */
  get open(): string {
    return this.#short;
  }

  /** @returns the statements and commands that this line completes */
  push(line: string): readonly Piece[] {
    this.#line += 1;
    if (!this.isOpen) {
      this.#restart();
      const text = line.trim();
      if (text.startsWith(":")) return [{ kind: "command", text, short: text, line: this.#line }];
    }
    const pieces: Piece[] = [];
    let at = 0;
    while (at < line.length) {
      const token = this.#nextToken(line, at);
      const end = token === undefined ? line.length : token.end;
      this.#take(line.slice(at, end), token?.text ?? "");
      at = end;
      if (token?.text === ";" && this.#inside === "code") pieces.push(...this.end());
    }
    this.#text += "\n";
    this.#short += this.#inside === "code" || this.#inside === "comment" ? " " : "\\n";
    return pieces;
  }

  /** Flushes the pending statement, which needs no semicolon at the end of the input. */
  end(): readonly Piece[] {
    const short = this.#short.trim();
    const piece = {
      kind: "statement",
      text: this.#text.trimEnd(),
      short,
      line: this.#begin,
    } as const;
    this.#restart();
    return short === "" ? [] : [piece];
  }

  /** Discards the incomplete statement. */
  clear(): void {
    this.#restart();
  }

  #restart(): void {
    this.#inside = "code";
    this.#text = "";
    this.#short = "";
    this.#begin = Math.max(1, this.#line);
  }

  #nextToken(line: string, at: number) {
    const tokens = TOKENS[this.#inside];
    tokens.lastIndex = at;
    const found = tokens.exec(line);
    return found === null ? undefined : { text: found[0], end: tokens.lastIndex };
  }

  /** @param token - the token that ends `part` */
  #take(part: string, token: string): void {
    const before = this.#inside;
    const isComment = token.startsWith("/*") || token.startsWith("//");
    const isEnd = token === ";" && before === "code";
    this.#text += isEnd ? part.slice(0, -1) : part;
    if (before === "code") {
      const isDropped = isComment || isEnd;
      this.#short += isDropped ? part.slice(0, part.length - token.length) : part;
      if (token === "/*") this.#inside = "comment";
      else if (token === "'" || token === '"' || token === "`") this.#inside = token;
    } else if (before === "comment") {
      if (token === "*/") this.#inside = "code";
    } else {
      this.#short += part;
      if (token === before) this.#inside = "code";
    }
  }
}

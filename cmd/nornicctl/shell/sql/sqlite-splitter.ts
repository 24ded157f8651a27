import type { SqlStatement } from "../../../../pkg/database/transfer/script/sql-splitter.ts";
import {
  splitStatements,
  type Token,
  textOf,
  tokenize,
} from "../../../../pkg/sqlite/sql/tokens.ts";

/** Splits lines into statements by SQLite's rules, under which a trigger contains semicolons. */
export class SqliteSplitter {
  #text = "";
  #line = 0;

  get isOpen(): boolean {
    return this.#text !== "";
  }

  push(line: string): readonly SqlStatement[] {
    const mayComplete = !this.isOpen || /;|\*\//.test(line);
    this.#line += 1;
    this.#text += `${line}\n`;
    if (!mayComplete) return [];
    // A further word is a statement of its own only if nothing before it is unfinished.
    const statements = splitStatements(tokenize(`${this.#text}x`));
    const last = statements.pop();
    if (last?.at(-1)?.end !== this.#text.length + 1) return [];
    return this.#take(statements, last[0]?.start);
  }

  skipLine(): number {
    this.#line += 1;
    return this.#line;
  }

  end(): readonly SqlStatement[] {
    return this.#take(splitStatements(tokenize(this.#text)));
  }

  clear(): void {
    this.#text = "";
  }

  #take(statements: readonly Token[][], end = Infinity): SqlStatement[] {
    const text = this.#text;
    this.#text = text.slice(end);
    return statements.map((tokens) => ({
      text: textOf(text, tokens),
      line: this.#line + 2 - text.slice(tokens[0]?.start).split("\n").length,
    }));
  }
}

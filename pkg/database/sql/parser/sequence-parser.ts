import { SqlError, syntaxError } from "../errors.ts";
import type { SequenceSpec } from "./ast.ts";
import { DmlParser } from "./dml-parser.ts";

/** Parses the options of sequences and identity columns. */
export class SequenceParser extends DmlParser {
  protected sequenceOptions(): SequenceSpec {
    let options: SequenceSpec = {};
    for (;;) {
      const { position } = this.token;
      const option = this.sequenceOption();
      if (option === undefined) return options;
      if (Object.keys(option).some((name) => name in options))
        throw syntaxError("conflicting or redundant options", position);
      options = { ...options, ...option };
    }
  }

  /** @returns undefined if no option follows */
  protected sequenceOption(): SequenceSpec | undefined {
    if (this.takeWord("as")) return { type: this.typeRef() };
    if (this.takeWord("increment")) return { increment: this.#integer("by") };
    if (this.takeWord("start")) return { start: this.#integer("with") };
    if (this.takeWord("restart")) {
      const hasValue = this.isWord("with") || this.isSymbol("-") || this.token.kind === "number";
      return { restart: hasValue ? this.#integer("with") : null };
    }
    if (this.takeWord("minvalue")) return { min: this.#integer() };
    if (this.takeWord("maxvalue")) return { max: this.#integer() };
    if (this.takeWord("no", "minvalue")) return { min: null };
    if (this.takeWord("no", "maxvalue")) return { max: null };
    if (this.takeWord("cache")) return { cache: this.#integer() };
    if (this.takeWord("cycle")) return { isCyclic: true };
    if (this.takeWord("no", "cycle")) return { isCyclic: false };
    if (this.takeWord("owned", "by")) return { owner: this.takeWord("none") ? null : this.path() };
    if (this.takeWord("sequence", "name")) return { name: this.path().at(-1)?.text as string };
    return undefined;
  }

  /** @param keyword - an optional keyword before the value */
  #integer(keyword?: string): bigint {
    if (keyword !== undefined) this.takeWord(keyword);
    const sign = this.takeSymbol("-") ? "-" : "";
    if (sign === "") this.takeSymbol("+");
    if (this.token.kind !== "number") throw this.unexpected();
    const text = sign + this.next().text;
    if (!/^-?\d+$/.test(text))
      throw new SqlError("22P02", `invalid input syntax for type bigint: "${text}"`);
    const value = BigInt(text);
    if (BigInt.asIntN(64, value) === value) return value;
    throw new SqlError("22003", `value "${text}" is out of range for type bigint`);
  }
}

import { syntaxError, unsupported } from "../errors.ts";
import type {
  Assignment,
  Expression,
  Name,
  OnConflict,
  Select,
  Target,
  TargetTable,
  WriteCommand,
} from "./ast.ts";
import { SelectParser, type With } from "./select-parser.ts";

const WRITES = ["insert", "update", "delete"];

/** Parses INSERT, UPDATE and DELETE. */
export class DmlParser extends SelectParser {
  isWrite(): boolean {
    return this.token.kind === "word" && WRITES.includes(this.token.text);
  }

  write(named: With): WriteCommand {
    if (this.takeWord("insert")) return this.#insert(named);
    if (this.takeWord("update")) return this.#update(named);
    this.expectWord("delete");
    return this.#delete(named);
  }

  #targetTable(named: With): TargetTable {
    const { position } = this.token;
    this.takeWord("only");
    const path = this.path();
    this.takeSymbol("*");
    const isNamed = this.takeWord("as");
    const isAlias = isNamed || (this.isName() && !NO_ALIAS.has(this.token.text));
    return { path, alias: isAlias ? this.name().text : null, ...named, position };
  }

  #insert(named: With): WriteCommand {
    this.expectWord("into");
    const into = this.#targetTable(named);
    const hasColumns = this.isSymbol("(") && !this.isSelect();
    const columns = hasColumns ? this.inParentheses(() => this.list(() => this.#column())) : null;
    const isOverriding = this.takeWord("overriding", "system", "value");
    if (this.isWord("overriding")) throw unsupported("OVERRIDING USER VALUE", this.token.position);
    const rows = this.takeWord("default", "values") ? null : this.#rows();
    const conflict = this.takeWord("on", "conflict") ? this.#conflict() : null;
    const returning = this.#returning();
    return { kind: "insert", into, columns, isOverriding, rows, conflict, returning };
  }

  #rows(): Select {
    if (!this.isSelect()) throw this.unexpected();
    return this.select();
  }

  #conflict(): OnConflict {
    const { position } = this.token;
    let on: OnConflict["on"] = null;
    if (this.takeWord("on", "constraint")) on = { constraint: this.name() };
    else if (this.isSymbol("(")) {
      const keys = this.inParentheses(() => this.list(() => this.expression()));
      on = { keys, where: this.#where() };
    }
    this.expectWord("do");
    if (this.takeWord("nothing")) return { on, set: null, where: null, position };
    this.expectWord("update");
    return { on, set: this.#assignments(), where: this.#where(), position };
  }

  #update(named: With): WriteCommand {
    const into = this.#targetTable(named);
    const set = this.#assignments();
    const from = this.takeWord("from") ? this.list(() => this.source()) : [];
    const where = this.#where();
    return { kind: "update", into, set, from, where, returning: this.#returning() };
  }

  #delete(named: With): WriteCommand {
    this.expectWord("from");
    const into = this.#targetTable(named);
    const from = this.takeWord("using") ? this.list(() => this.source()) : [];
    const where = this.#where();
    return { kind: "delete", into, from, where, returning: this.#returning() };
  }

  #where(): Expression | null {
    if (!this.takeWord("where")) return null;
    if (this.isWord("current", "of")) throw unsupported("WHERE CURRENT OF", this.token.position);
    return this.expression();
  }

  #returning(): readonly Target[] | null {
    return this.takeWord("returning") ? this.list(() => this.target()) : null;
  }

  #column(): Name {
    const { position } = this.token;
    const column = this.name();
    if (this.isSymbol(".") || this.isSymbol("["))
      throw unsupported("Assignment to a field or element of a column", position);
    return column;
  }

  #assignments(): readonly Assignment[] {
    this.expectWord("set");
    return this.list(() => this.#assignment()).flat();
  }

  #assignment(): readonly Assignment[] {
    const { position } = this.token;
    if (!this.isSymbol("(")) {
      const column = this.#column();
      this.expectSymbol("=");
      return [{ column, value: this.expression(), position }];
    }
    const columns = this.inParentheses(() => this.list(() => this.#column()));
    this.expectSymbol("=");
    const isRow = this.takeWord("row");
    if (!isRow && this.isSubquery()) throw unsupported("SET (…) = (SELECT …)", position);
    const values = this.inParentheses(() => this.list(() => this.expression()));
    if (values.some(({ kind }) => kind === "all")) throw unsupported("SET (…) = (t.*)", position);
    if (values.length !== columns.length)
      throw syntaxError("number of columns does not match number of values", position);
    return columns.map((column, at) => ({ column, value: values[at] as Expression, position }));
  }
}

/** Keywords that can follow the target table and must not be taken for its alias. */
const NO_ALIAS = new Set(["set", "values", "default", "overriding", "using", "where", "returning"]);

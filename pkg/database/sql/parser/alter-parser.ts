import { unsupported } from "../errors.ts";
import type { AlterAction, ConstraintSpec, DdlCommand, SequenceSpec } from "./ast.ts";
import { TableParser } from "./table-parser.ts";

export class AlterParser extends TableParser {
  /** Parses the rest of a statement after ALTER. */
  alter(): DdlCommand {
    const { position } = this.token;
    if (this.takeWord("index")) return this.#alterIndex(position);
    if (this.takeWord("schema")) {
      const schema = this.name().text;
      if (!this.#takeOwner()) throw this.unsupportedClause("ALTER SCHEMA …");
      return { kind: "no-op", tag: "ALTER SCHEMA", schema, position };
    }
    const target = this.takeOneOf("table", "view", "sequence") as "table" | "view" | "sequence";
    if (target === undefined) throw this.unsupportedClause("ALTER");
    if (this.isWord("all")) throw this.unsupportedClause("ALTER TABLE");
    const ifExists = this.takeWord("if", "exists");
    this.takeWord("only");
    const path = this.path();
    this.takeSymbol("*");
    const options = target === "sequence" ? this.sequenceOptions() : {};
    if (Object.keys(options).length > 0)
      return { kind: "alter-sequence", path, ifExists, options, position };
    const steps = this.list(() => this.#step(target));
    return { kind: "alter-table", target, path, ifExists, steps, position };
  }

  #takeOwner(): boolean {
    if (!this.takeWord("owner", "to")) return false;
    this.label();
    return true;
  }

  #alterIndex(position: number): DdlCommand {
    const ifExists = this.takeWord("if", "exists");
    if (this.isWord("all")) throw this.unsupportedClause("ALTER INDEX");
    const path = this.path();
    if (!this.takeWord("rename", "to")) throw this.unsupportedClause("ALTER INDEX …");
    return { kind: "rename-index", path, ifExists, name: this.name().text, position };
  }

  #step(target: string): AlterAction {
    const { position } = this.token;
    if (this.takeWord("add")) return { ...this.#add(), position };
    if (this.takeWord("drop")) return { ...this.#drop(), position };
    if (this.takeWord("rename")) return { ...this.#rename(), position };
    if (this.takeWord("validate", "constraint"))
      return { kind: "validate-constraint", name: this.name().text, position };
    if (this.#takeOwner() || this.#takeHint()) return { kind: "keep", position };
    if (this.isWord("alter", "constraint")) throw unsupported("ALTER CONSTRAINT", position);
    if (!this.takeWord("alter")) {
      const verb = this.takeOneOf("set", "enable", "disable")?.toUpperCase();
      throw this.unsupportedClause(`ALTER ${target.toUpperCase()} …${verb ? ` ${verb}` : ""}`);
    }
    this.takeWord("column");
    return { ...this.#alterColumn(this.name().text), position };
  }

  /** Consumes an action that tunes PostgreSQL's storage, or states a default. */
  #takeHint(): boolean {
    if (this.isSymbol("(", 1) && this.takeOneOf("set", "reset") !== undefined) {
      this.storageParameters();
      return true;
    }
    return [
      "set without oids",
      "set without cluster",
      "set logged",
      "replica identity default",
      "disable row level security",
    ].some((words) => this.takeWord(...words.split(" ")));
  }

  #add() {
    const adopted = this.#usingIndex();
    if (adopted !== undefined) return adopted;
    const constraint = this.tableConstraint();
    if (constraint !== undefined)
      return {
        kind: "add-constraint",
        constraint,
        isNotValid: this.takeWord("not", "valid"),
      } as const;
    this.takeWord("column");
    const ifNotExists = this.takeWord("if", "not", "exists");
    const constraints: ConstraintSpec[] = [];
    const column = this.column(constraints);
    return { kind: "add-column", column, ifNotExists, constraints } as const;
  }

  #usingIndex() {
    const start = this.isWord("constraint") ? 2 : 0;
    const follows = (...words: readonly string[]) =>
      words.every((word, at) => this.peek(start + at).text === word);
    const isPrimary = follows("primary", "key", "using", "index");
    if (!isPrimary && !follows("unique", "using", "index")) return undefined;
    const name = this.takeWord("constraint") ? this.name().text : null;
    this.expectWord(...(isPrimary ? ["primary", "key"] : ["unique"]), "using", "index");
    return { kind: "adopt-index", index: this.name().text, name, isPrimary } as const;
  }

  #drop() {
    const isConstraint = this.takeOneOf("constraint", "column") === "constraint";
    const ifExists = this.takeWord("if", "exists");
    const name = this.name().text;
    const isCascade = this.takeOneOf("cascade", "restrict") === "cascade";
    if (isConstraint) return { kind: "drop-constraint", name, ifExists, isCascade } as const;
    return { kind: "drop-column", column: name, ifExists, isCascade } as const;
  }

  #rename() {
    if (this.takeWord("to")) return { kind: "rename", name: this.name().text } as const;
    const isConstraint = this.takeOneOf("constraint", "column") === "constraint";
    const before = this.name().text;
    this.expectWord("to");
    const name = this.name().text;
    if (isConstraint) return { kind: "rename-constraint", constraint: before, name } as const;
    return { kind: "rename-column", column: before, name } as const;
  }

  #alterColumn(column: string) {
    if (this.takeWord("set", "not", "null"))
      return { kind: "set-not-null", column, isNotNull: true } as const;
    if (this.takeWord("drop", "not", "null"))
      return { kind: "set-not-null", column, isNotNull: false } as const;
    if (this.takeWord("set", "default"))
      return { kind: "set-default", column, expression: this.defaultText() } as const;
    if (this.takeWord("drop", "default"))
      return { kind: "set-default", column, expression: null } as const;
    if (this.takeWord("drop", "identity"))
      return { kind: "drop-identity", column, ifExists: this.takeWord("if", "exists") } as const;
    if (this.takeWord("add", "generated"))
      return { kind: "add-identity", ...this.identity(), column } as const;
    if (this.takeWord("set", "data", "type") || this.takeWord("type")) {
      const type = this.typeRef();
      const collation = this.collation();
      const using = this.takeWord("using") ? this.expression() : null;
      return { kind: "set-type", column, type, collation, using } as const;
    }
    if (["statistics", "storage", "compression"].some((hint) => this.takeWord("set", hint))) {
      this.takeSymbol("-");
      this.next();
      return { kind: "keep", column } as const;
    }
    return this.#setIdentity(column);
  }

  #setIdentity(column: string) {
    if (!this.isWord("set") && !this.isWord("restart"))
      throw this.unsupportedClause("ALTER COLUMN …");
    let isAlways: boolean | undefined;
    let options: SequenceSpec = {};
    while (this.isWord("restart") || this.takeWord("set")) {
      if (this.isSymbol("(")) throw unsupported("Attribute options", this.token.position);
      if (this.takeWord("generated")) isAlways = this.generation();
      else {
        const option = this.sequenceOption();
        if (option === undefined) throw this.unexpected();
        options = { ...options, ...option };
      }
    }
    return { kind: "set-identity", column, isAlways, options } as const;
  }
}

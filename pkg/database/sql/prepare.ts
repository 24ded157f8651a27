import { AccessRecorder, type StatementAccess } from "./access/statement-access.ts";
import type { CastContext } from "./compile/casts.ts";
import { printSql } from "./compile/print.ts";
import type { Relations } from "./compile/relations.ts";
import { SelectCompiler } from "./compile/selects.ts";
import { type Column, columnOf, quoteText } from "./compile/typed.ts";
import { type PreparedWrite, prepareWrite } from "./dml/compile.ts";
import { SqlError } from "./errors.ts";
import type { Command, Select, WriteCommand } from "./parser/ast.ts";
import { PARAMETERS } from "./settings/parameters.ts";
import type { TextContext } from "./types/text.ts";
import type { SqlType } from "./types/types.ts";

/**
 * A query compiled to SQLite's SQL, with parameters `@p1`, `@p2`, … and result columns `c1`, `c2`,
 * …
 */
export interface PreparedQuery extends StatementAccess {
  readonly sql: string;
  readonly columns: readonly Column[];
  /** The declared or inferred parameter types. */
  readonly parameters: readonly SqlType[];
}

export interface PrepareContext {
  readonly relations: Relations;
  readonly text: TextContext;
  /** The parameter types that the client declared. */
  readonly types: readonly SqlType[];
}

/** The protocol counts parameters in 16 bits. */
const PARAMETERS_MAX = 65_535;

/**
 * Compiles the query of a SELECT, SHOW, DECLARE or COPY TO.
 * @returns undefined for any other command
 */
export function prepareQuery(command: Command, options: PrepareContext): PreparedQuery | undefined {
  if (command.kind === "show") return show(command.setting);
  const { kind } = command;
  if (kind !== "select" && kind !== "copy" && kind !== "declare" && kind !== "call")
    return undefined;
  return prepareSelect(command.select, options);
}

function prepareSelect(select: Select, options: PrepareContext): PreparedQuery {
  const { context, decided } = parameterTypes(options);
  const recorder = new AccessRecorder();
  const compiler = new SelectCompiler(context, options.relations, recorder);
  const { sql, columns } = compiler.select(select, undefined);
  return {
    ...recorder.result(),
    sql: printSql(sql),
    columns: columns.map(withType),
    parameters: decided(),
  };
}

/** A compiled INSERT, UPDATE or DELETE. `columns` is null without RETURNING. */
export interface PreparedDml extends Omit<PreparedQuery, "sql" | "columns"> {
  readonly columns: readonly Column[] | null;
  readonly write: PreparedWrite;
}

export function prepareDml(command: WriteCommand, options: PrepareContext): PreparedDml {
  const { context, decided } = parameterTypes(options);
  const recorder = new AccessRecorder();
  const write = prepareWrite(command, options.relations, context, recorder);
  const columns = write.returning?.columns.map(withType) ?? null;
  return { ...recorder.result(), write, columns, parameters: decided() };
}

const typed = (type: SqlType) => (type === "unknown" ? "text" : type);
const withType = ({ name, ...column }: Column): Column =>
  columnOf(name, { ...column, type: typed(column.type) });

/** Infers the type of each undeclared parameter from its first use. */
export function parameterTypes({ text, types }: Omit<PrepareContext, "relations">) {
  const parameters = [...types];
  const context: CastContext = {
    text,
    parameter: (index, type) => {
      if (index < 1 || index > PARAMETERS_MAX)
        throw new SqlError("42P02", `there is no parameter $${index}`);
      while (parameters.length < index) parameters.push("unknown");
      const known = parameters[index - 1] as SqlType;
      if (known !== "unknown") return known;
      parameters[index - 1] = type;
      return type;
    },
  };
  return { context, decided: () => parameters.map(typed) };
}

function show(setting: string): PreparedQuery {
  if (setting === "all")
    throw new SqlError("0A000", "SHOW ALL: not supported", { hint: "read pg_settings" });
  const sql = `SELECT _current_setting(${quoteText(setting)}) AS c1`;
  return {
    ...new AccessRecorder().result(),
    sql,
    columns: [{ name: PARAMETERS.get(setting.toLowerCase())?.name ?? setting, type: "text" }],
    parameters: [],
  };
}

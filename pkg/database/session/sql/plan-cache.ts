import { asBuffer } from "../../../base/bytes.ts";
import {
  type Cell,
  type Column,
  type Command,
  type Format,
  type FunctionContext,
  fromBinary,
  fromText,
  type PreparedDml,
  type PreparedQuery,
  prepareDml,
  prepareQuery,
  SqlError,
  type SqlType,
  typeInfo,
  typeModifier,
  typeOfOid,
  UnknownColumn,
} from "../../sql/index.ts";
import { isBoundedPlan } from "./bounded-plans.ts";
import type { Catalogs } from "./catalogs.ts";
import { ColumnDemand } from "./column-demand.ts";
import { ExecutionInterrupted } from "./errors.ts";
import { SQL_LIMITS } from "./limits.ts";
import type { SqlArguments, SqlColumn, SqlStatement } from "./protocol.ts";
import { tableKey } from "./statement-locks.ts";
import { isDml, parseCommands, StatementCache } from "./statements.ts";
import type { View } from "./view.ts";

/** A compiled query or DML statement. */
export interface Plan {
  readonly command: Command;
  readonly prepared: PreparedQuery | PreparedDml;
  readonly columns: readonly SqlColumn[] | null;
  /** The lock keys of the tables that it reads. */
  readonly tablesRead: readonly string[];
  readonly demand: ColumnDemand;
}

interface Parsed {
  readonly text: string;
  readonly commands: { deref(): readonly Command[] | undefined };
}

/** Parses and compiles the statements of one worker, and caches both results. */
export class PlanCache {
  readonly #catalogs: Catalogs;
  readonly #isInline: boolean;
  readonly #commands = new StatementCache<readonly Command[]>();
  readonly #plans = new StatementCache<Plan>();
  /**
   * The last query string, which may be too long to cache. A script is kept, because its statements
   * run in a row. A single statement is held weakly, so that a collection frees its syntax tree.
   */
  #last: Parsed | undefined;

  /** @param isInline - interrupt every execution whose plan is not bounded */
  constructor(catalogs: Catalogs, isInline: boolean) {
    this.#isInline = isInline;
    this.#catalogs = catalogs;
  }

  commands(text: string): readonly Command[] {
    const isLast = this.#last?.text === text;
    const known = this.#commands.get(text) ?? (isLast ? this.#last?.commands.deref() : undefined);
    if (known !== undefined) return known;
    // Frees the previous tree before the next is built.
    this.#last = undefined;
    const commands = parseCommands(text);
    this.#commands.set(text, commands);
    const isWeak = commands.length === 1 && text.length > SQL_LIMITS.cachedCharsMax;
    this.#last = { text, commands: isWeak ? new WeakRef(commands) : { deref: () => commands } };
    return commands;
  }

  commandOf({ text, place }: SqlStatement): Command {
    return this.commands(text)[place] as Command;
  }

  /** @returns undefined for a statement that is neither a query nor DML */
  planOf(view: View, statement: SqlStatement): Plan | undefined {
    const { catalog, stamp } = view.look();
    const key = `${stamp} ${statement.place} ${statement.types.join()} ${statement.text}`;
    const known = this.#plans.get(key);
    if (known !== undefined)
      return this.#completes(view, known.demand) ? this.planOf(view, statement) : known;
    const command = this.commandOf(statement);
    const demand = new ColumnDemand();
    let plan: Plan;
    try {
      const relations = demand.observing(catalog, statement.text);
      const context = { relations, text: view.context, types: statement.types.map(toType) };
      const prepared = isDml(command)
        ? prepareDml(command, context)
        : prepareQuery(command, context);
      if (prepared === undefined) return undefined;
      const columns = prepared.columns?.map(toColumn) ?? null;
      const tablesRead = prepared.tablesRead.map(tableKey);
      plan = { command, prepared, columns, tablesRead, demand };
      if (this.#isInline && !isBoundedPlan(plan.command, plan.prepared))
        throw new ExecutionInterrupted({ kind: "worker" });
      this.#plans.set(key, plan);
    } catch (error) {
      // The name may be that of a graph label, and a worker's error can mention it.
      if (this.#isInline) throw new ExecutionInterrupted({ kind: "worker" });
      if (!this.#completes(view, demand) && !this.#findInGraph(error, view)) throw error;
      return this.planOf(view, statement);
    }
    return this.#completes(view, demand) ? this.planOf(view, statement) : plan;
  }

  /** A view keeps the columns that `*` stands for when it is created. */
  completeColumns(view: View, { select }: Extract<Command, { kind: "create-view" }>): void {
    const demand = new ColumnDemand();
    const relations = demand.observing(view.look().catalog, "");
    try {
      prepareQuery({ kind: "select", select }, { relations, text: view.context, types: [] });
    } catch (error) {
      // CREATE VIEW reports the error, if it remains.
      if (!(error instanceof SqlError)) throw error;
    }
    this.#completes(view, demand);
  }

  /** @returns whether that has changed the catalog, so that the plan is outdated */
  #completes(view: View, demand: ColumnDemand): boolean {
    if (demand.isEmpty || this.#isInline) return false;
    const { columns } = this.#catalogs;
    const { generation } = columns;
    columns.complete(view.reader, demand);
    return columns.generation !== generation;
  }

  /** Row versions start again in a restored store, so catalog stamps could repeat. */
  clear(): void {
    this.#plans.clear();
  }

  /** Searches for a new label, or for a property that no sampled node has. */
  #findInGraph(error: unknown, view: View): boolean {
    const { columns } = this.#catalogs;
    if (error instanceof UnknownColumn) return columns.find(view.reader, error.column);
    if (!(error instanceof SqlError) || error.code !== "42P01") return false;
    const { generation } = columns;
    columns.look(view.reader);
    return columns.generation !== generation;
  }
}

function toType(oid: number): SqlType {
  const type = typeOfOid(oid);
  if (type !== undefined) return type;
  throw new SqlError("0A000", `a parameter of the type ${oid}: not supported`);
}

function toColumn({ name, type, modifiers = [], origin }: Column): SqlColumn {
  const { oid, size } = typeInfo(type);
  return {
    name,
    typeOid: oid,
    typeSize: size,
    typeModifier: typeModifier(type, modifiers),
    origin,
  };
}

/** A plan's parameter values, by their names in the compiled SQL, and its result formats. */
export interface Bound {
  readonly parameters: Readonly<Record<string, Cell>>;
  readonly formats: readonly Format[];
}

/** @throws SqlError if the arguments do not fit, or the result type differs from the described one */
export function bind(
  { prepared, columns }: Plan,
  statement: SqlStatement,
  given: SqlArguments,
  context: FunctionContext,
): Bound {
  checkResultType(statement.columns, columns);
  const formats = formatsOf(given.resultFormats, columns?.length ?? 0, "result columns");
  return { parameters: parametersOf(prepared.parameters, given, context), formats };
}

function checkResultType(described: Plan["columns"], now: Plan["columns"]): void {
  if (described === null || now === null) return;
  const isSame =
    described.length === now.length &&
    described.every((one, at) => one.typeOid === now[at]?.typeOid);
  if (!isSame)
    throw new SqlError("0A000", "cached plan must not change result type", {
      hint: "prepare the statement again: properties with other types were written",
    });
}

/** No format means text, and a single one applies to all values. */
function formatsOf(given: readonly Format[], count: number, what: string): readonly Format[] {
  if (given.length <= 1) return Array(count).fill(given[0] ?? 0);
  if (given.length === count) return given;
  throw new SqlError("08P01", `${given.length} formats for ${count} ${what}`);
}

function parametersOf(
  types: readonly SqlType[],
  { values, formats }: SqlArguments,
  context: FunctionContext,
): Record<string, Cell> {
  if (values.length !== types.length) {
    const message = `bind message supplies ${values.length} parameters, but the statement requires ${types.length}`;
    throw new SqlError("08P01", message);
  }
  const all = formatsOf(formats, types.length, "parameters");
  const named: Record<string, Cell> = {};
  for (const [at, type] of types.entries()) {
    const value = values[at] as Uint8Array | null;
    const bytes = value && asBuffer(value);
    const read =
      all[at] === 1
        ? fromBinary
        : (text: Buffer) => fromText(context.encoding.decode(text), type, context);
    named[`p${at + 1}`] = bytes && read(bytes, type, context);
  }
  return named;
}

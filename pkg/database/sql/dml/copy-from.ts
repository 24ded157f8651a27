import type { CsvRecord } from "../../csv/index.ts";
import type { Relation, Relations } from "../compile/relations.ts";
import { UnknownColumn } from "../compile/scope.ts";
import { SqlError, unsupported } from "../errors.ts";
import type { CopyIn, Expression, Select } from "../parser/ast.ts";
import { simpleSelect, type Target } from "../parser/simple-select.ts";
import { type PreparedDml, type PreparedQuery, prepareDml, prepareQuery } from "../prepare.ts";
import { copyEncoding } from "../row-encoder.ts";
import { type TableColumn, unqualifiedName } from "../tables/definition.ts";
import { encodeValue } from "../tables/row-codec.ts";
import { fromText, type TextContext } from "../types/text.ts";
import { elementOf, isArray } from "../types/types.ts";
import { resolveWritable } from "./compile.ts";
import { decodeCopyInput, locatedInInput } from "./copy-input.ts";
import type { RowSource } from "./write-set.ts";

/** It contains NUL, so that no statement can refer to it. */
const COPIED = "\0copied";
const INDEX = "?row of the input?";
const SHOWN_CHARS_MAX = 100;

/** Binds records to the parameter that the queries of a COPY read. */
const parametersOf = (records: readonly CsvRecord[]) => ({
  copied: JSON.stringify(records.map(({ fields }) => fields)),
});

/** `COPY … FROM STDIN`, as an INSERT that reads the decoded input from a parameter. */
export class CopyFrom {
  readonly insert: PreparedDml;
  readonly #copy: CopyIn;
  readonly #text: TextContext;
  readonly #relations: Relations;
  readonly #table: string;
  readonly #tableColumns: readonly TableColumn[];
  readonly #columns: readonly TableColumn[];
  #records: readonly CsvRecord[] = [];

  constructor(copy: CopyIn, relations: Relations, text: TextContext) {
    const { path, columns: names, position } = copy;
    const { table } = resolveWritable(relations, copy);
    this.#copy = copy;
    this.#text = text;
    this.#table = unqualifiedName(table);
    this.#tableColumns = table.columns.filter(({ name }) => !name.startsWith("\0"));
    this.#columns = names?.map((name) => this.#columnNamed(name.text)) ?? this.#tableColumns;
    const copied = this.#inputRelation();
    this.#relations = {
      find: (other, at) => (other[0]?.text === COPIED ? copied : relations.find(other, at)),
    };
    const into = { path, alias: null, with: [], isRecursive: false, position };
    const more = { isOverriding: true, conflict: null, returning: null };
    this.insert = prepareDml(
      { kind: "insert", into, columns: names, rows: this.#typedRows(false), ...more },
      { relations: this.#relations, text, types: [] },
    );
  }

  #columnNamed(name: string): TableColumn {
    const column = this.#tableColumns.find((one) => one.name === name);
    if (column !== undefined) return column;
    throw new SqlError("42703", `column "${name}" of relation "${this.#table}" does not exist`);
  }

  #inputRelation(): Relation {
    const reads = this.#columns.map((_, at) => `json_extract(r.value, '$[${at}]') AS c${at + 2}`);
    const fields = this.#columns.map((_, at) => ({ name: `${at}`, type: "text" as const }));
    return {
      name: COPIED,
      columns: [{ name: INDEX, type: "int4" }, ...fields],
      sql: `SELECT ${["r.key AS c1", ...reads].join(", ")} FROM json_each(@copied) r`,
      keys: [],
      isWatched: false,
    };
  }

  /** @param isForFilter - adds each row's index, and rounds values as their columns will */
  #typedRows(isForFilter: boolean): Select {
    const { position } = this.#copy;
    const field = (text: string): Expression => ({ kind: "column", path: [{ text }], position });
    const targets = this.#columns.map(({ name, type, modifiers }, at): Target => {
      const wanted = { name: elementOf(type), isArray: isArray(type), position };
      const cast = { ...wanted, modifiers: isForFilter ? modifiers : [] };
      return { value: { kind: "cast", of: field(`${at}`), type: cast, position }, alias: name };
    });
    const index = isForFilter ? [{ value: field(INDEX), alias: INDEX }] : [];
    const from = { kind: "relation", path: [{ text: COPIED }], alias: null, position } as const;
    return simpleSelect([...targets, ...index], from, null);
  }

  /** The query of the indexes of the rows that satisfy WHERE. */
  #filter(where: Expression): PreparedQuery {
    const { position } = where;
    const alias = { name: this.#table, columns: [] };
    const rows = { kind: "select", select: this.#typedRows(true), isLateral: false } as const;
    const index = { kind: "column", path: [{ text: INDEX }], position } as const;
    const select = simpleSelect(
      [{ value: index, alias: null }],
      { ...rows, alias, position },
      where,
    );
    try {
      const context = { relations: this.#relations, text: this.#text, types: [] };
      return prepareQuery({ kind: "select", select }, context) as PreparedQuery;
    } catch (error) {
      const name = error instanceof UnknownColumn ? error.column.text : undefined;
      if (!this.#tableColumns.some((column) => column.name === name)) throw error;
      throw unsupported(`COPY … WHERE on "${name}", which the input does not supply`, position);
    }
  }

  /** Decodes and filters the input. @returns the parameters of `insert` */
  read(bytes: Buffer, source: Pick<RowSource, "query">): Readonly<Record<string, string>> {
    const { options, where } = this.#copy;
    const target = { table: this.#table, columns: this.#columns.map(({ name }) => name) };
    const all = decodeCopyInput(bytes, copyEncoding(options, this.#text), options, target);
    this.#records = all;
    if (where !== null) {
      const { sql } = this.#filter(where);
      for (const record of all) this.#checkFields(record);
      const kept = source.query(sql, parametersOf(all));
      this.#records = Array.from(kept, ([index]) => all[Number(index)] as CsvRecord);
    }
    return parametersOf(this.#records);
  }

  get rowCount(): number {
    return this.#records.length;
  }

  /**
   * Adds the line to an error of `insert`, and the column if a field is invalid.
   * @param row - the index of the row that was being written, if any
   */
  locate(error: SqlError, row: number | undefined): SqlError {
    const record = this.#records[row ?? -1];
    if (record === undefined || !/^(22|23|0A)/.test(error.code)) return error;
    // SQLite may convert fields ahead of the row that is being written.
    for (const one of error.code.startsWith("23") ? [] : this.#records.slice(row)) {
      const invalid = this.#invalidField(one);
      if (invalid?.message === error.message) return invalid;
    }
    return locatedInInput(error, this.#table, record.line);
  }

  #checkFields(record: CsvRecord): void {
    const error = this.#invalidField(record);
    if (error !== undefined) throw error;
  }

  #invalidField({ line, fields }: CsvRecord): SqlError | undefined {
    for (const [at, column] of this.#columns.entries()) {
      const field = fields[at] ?? null;
      if (field === null) continue;
      try {
        encodeValue(fromText(field, column.type, this.#text), column);
      } catch (error) {
        if (!(error instanceof SqlError)) throw error;
        const shown =
          field.length > SHOWN_CHARS_MAX ? `${field.slice(0, SHOWN_CHARS_MAX)}...` : field;
        const hint = error.details.hint ?? firstLineHint(line, field, column);
        const hinted = new SqlError(error.code, error.message, { ...error.details, hint });
        return locatedInInput(hinted, this.#table, `${line}, column ${column.name}: "${shown}"`);
      }
    }
    return undefined;
  }
}

function firstLineHint(line: number, field: string, { name }: TableColumn): string | undefined {
  if (line > 1) return undefined;
  if (field.toLowerCase().endsWith(name.toLowerCase())) return "If line 1 is a header, add HEADER.";
  return field.startsWith("\uFEFF") ? "Remove the byte order mark from the input." : undefined;
}

import { sh } from "../../../base/shell.ts";
import type { CsvRecord } from "../../csv/index.ts";
import { inputError, RecordError, shown, usageError } from "../errors.ts";
import type { ImportRun } from "../import/import-run.ts";
import type { InputFile } from "../input-file.ts";
import type { RelationshipFiles } from "../options.ts";
import { COMMENT, detectEdgeList } from "./edge-list.ts";
import { type Fields, headerNames, matchHeader } from "./header-line.ts";
import { type CsvLayout, detectLayout, readRecords, withoutLines } from "./layout.ts";
import { fromSpreadsheet } from "./spreadsheet.ts";
import { type CsvRow, sampleRows, type Table } from "./table.ts";

const TOTAL = /^\s*((grand |sub)?totals?|sum)\W*$/i;

/** What the target of the rows, or the program that wrote them, implies. Options override it. */
export interface Conventions {
  /** `inner` keeps an empty row only if a row with values follows. */
  readonly emptyRows?: "keep" | "inner" | "skip";
  /** A row of empty or blank strings is not an empty row. */
  readonly keepsBlankRows?: boolean;
  readonly repeatedHeaders?: "keep" | "skip";
  readonly padShortRows?: boolean;
  /** `""` is the empty string even if the file quotes every field. */
  readonly keepsEmptyStrings?: boolean;
}

const hasValue = ({ fields }: CsvRecord): boolean =>
  fields.length === 1 ? fields[0] !== null : fields.some((field) => field?.trim());

/** One or more CSV files under one header. */
export class CsvTable implements Table {
  /** Empty for a column without a name. */
  readonly names: readonly string[];
  readonly path: string;
  readonly size: number;
  readonly delimiter: string;
  conventions: Conventions = {};
  /** The records other than the header that the last complete pass did not yield. */
  skipped = 0;
  readonly #run: ImportRun;
  readonly #files: readonly InputFile[];
  readonly #layout: CsvLayout;
  readonly #hasHeaderLine: boolean;
  /** Whether the file puts a space after each delimiter. */
  readonly #isSpaced: boolean;
  /** The columns that must have no values. */
  readonly #unnamed: readonly number[];
  #hasNotedQuotes = false;

  constructor(run: ImportRun, spec: RelationshipFiles, mayBeEdgeList = false) {
    const { file, header } = spec;
    this.#run = run;
    this.#files = [file].flat().map((path) => run.open(path));
    const [first] = this.#files;
    if (first === undefined) throw usageError("no CSV file is given", "name a file");
    this.path = this.#files.map(({ path }) => path).join(",");
    this.size = this.#files.reduce((sum, { size }) => sum + size, 0);
    const [option] = readRecords([header ?? ""], { delimiter: ",", quote: '"' });
    const width =
      option && (header?.includes("{") ? headerNames(option.fields) : option.fields).length;
    this.#layout =
      (mayBeEdgeList && detectEdgeList(first, run.options, spec)) ||
      detectLayout(first, run.options, width);
    this.delimiter = this.#layout.delimiter;
    const given = option?.fields ?? this.#layout.names;
    this.#hasHeaderLine = given === undefined;
    const own = this.#firstRecord(first);
    const fields = given ?? own?.fields;
    if (fields === undefined) throw inputError(first.path, "it is empty", "add a header line");
    this.names = headerNames(run.options.spreadsheet ? fields.map(fromSpreadsheet) : fields);
    this.#isSpaced =
      !given && fields.length > 1 && fields.slice(1).every((one) => one?.[0] === " ");
    if (this.#layout.hasTitle)
      run.warn(
        `${first.path}: skipped the text above line ${own?.line}; --skip-lines overrides this`,
      );
    if (!given && run.options.skipLines === undefined) this.#checkHeader(own?.line ?? 1);
    const isNumbered = this.names[0] === "" && this.#hasRowNumbers();
    this.#unnamed = this.names.flatMap((name, at) =>
      name === "" && (at > 0 || !isNumbered) ? at : [],
    );
    if (isNumbered)
      run.warn(
        `${first.path}: ignored the first column, which has no name and only numbers the rows`,
      );
  }

  /**
   * pandas and R write their index first, without a name. It holds no data if it counts the rows
   * from 0 or 1. The count may restart in a further file, and after a repeated header.
   */
  #hasRowNumbers(): boolean {
    let next: number | undefined;
    for (const file of this.#files) {
      const counts = { read: 0 };
      let last = Number.NEGATIVE_INFINITY;
      for (const { fields } of this.#dataRecords(file, counts)) {
        const text = fields[0]?.trim();
        if (!text) continue;
        const mayStart = counts.read > last + 1 && (text === "0" || text === "1");
        if (!mayStart && text !== next?.toString()) return false;
        next = Number(text) + 1;
        last = counts.read;
      }
    }
    return true;
  }

  get dialect(): string {
    const { quote, skipLines, isEdgeList } = this.#layout;
    return [
      isEdgeList ? "edge list" : "CSV",
      this.#files[0]?.encoding,
      `delimiter ${JSON.stringify(this.delimiter)}`,
      `quote ${quote || "none"}`,
      this.#hasHeaderLine ? `header on line ${skipLines + 1}` : `columns ${this.names.join()}`,
    ].join(", ");
  }

  /** Whether the file has a layout that the export of a database would not have. */
  get isFormatted(): boolean {
    return this.#layout.skipLines > 0 || this.names.includes("");
  }

  get usesCrLf(): boolean {
    const [start = ""] = this.#files[0]?.checkedText() ?? [];
    return /^[^\n]*\r\n/.test(start);
  }

  idOf(field: string | null | undefined): string {
    return field?.trim() ?? "";
  }

  mayDeclare(): boolean {
    return true;
  }

  /** The first column whose values all stand in apostrophes, unless the quote is known; or -1. */
  singleQuotedColumn(): number {
    if (this.#run.options.quote !== undefined || this.#layout.quote !== '"') return -1;
    const rows = sampleRows(this);
    const found = this.names.findIndex((_, at) => {
      const values = rows.flatMap(({ fields }) => fields[at] || []);
      return values.length > 0 && values.every((value) => /^'.*'$/s.test(value));
    });
    if (found >= 0)
      this.#run.warn(
        `${this.path}: the apostrophes around the values of column ${shown(this.names[found] ?? "")} are kept; --quote "'" removes them`,
      );
    return found;
  }

  *rows(): Generator<CsvRow> {
    const { null: nullText, spreadsheet } = this.#run.options;
    const quotesAll = this.#layout.quotesAll && !this.conventions.keepsEmptyStrings;
    const isPlain = nullText === undefined && !spreadsheet && !this.#isSpaced && !quotesAll;
    const clean = (field: string | null, at: number) => {
      const text = this.#isSpaced && at > 0 ? field?.replace(/^ /, "") || null : field;
      if (text === nullText || (quotesAll && text === "")) return null;
      return spreadsheet ? fromSpreadsheet(text) : text;
    };
    const counts = { read: 0 };
    let yielded = 0;
    for (const file of this.#files) {
      let last: CsvRow | undefined;
      for (const { line, fields } of this.#dataRecords(file, counts)) {
        if (last !== undefined && line > last.line + 1) this.#checkQuotes(last);
        last = { file: file.path, line, fields: isPlain ? fields : fields.map(clean) };
        yielded += 1;
        yield last;
      }
      if (last !== undefined) this.#checkQuotes(last);
      if (TOTAL.test(last?.fields.find(Boolean) ?? ""))
        this.#run.warn(
          `${file.path}: line ${last?.line} seems to be a total, but is read as a row`,
        );
    }
    this.skipped = counts.read - yielded - Number(this.#hasHeaderLine);
  }

  /** Drops headers, comments and empty rows, and puts the fields in the order of `names`. */
  *#dataRecords(file: InputFile, counts: { read: number }): Generator<CsvRecord> {
    const { options } = this.#run;
    const emptyRows = options.emptyRows ?? this.conventions.emptyRows ?? "skip";
    const keepsHeaders = (options.repeatedHeaders ?? this.conventions.repeatedHeaders) === "keep";
    const { headerLine, order } = this.#findHeader(file);
    const isEmpty = (record: CsvRecord) =>
      !this.conventions.keepsBlankRows || this.#layout.quotesAll
        ? !hasValue(record)
        : record.fields.every((field) => field === null);
    let lastLine = emptyRows === "keep" ? Number.POSITIVE_INFINITY : undefined;
    for (let record of this.#records(file)) {
      counts.read += 1;
      const { line, fields } = record;
      if (line <= headerLine) continue;
      if (order !== undefined && hasValue(record) && !this.#isShort(fields))
        record = {
          line,
          fields: [...order.map((at) => fields[at] ?? null), ...fields.slice(order.length)],
        };
      if (isEmpty(record)) {
        if (emptyRows === "skip" || fields.length !== this.names.length) continue;
        lastLine ??= this.#lastLine(file, isEmpty);
        if (line > lastLine) continue;
        if (options.emptyRows === undefined)
          this.#run.warn(
            `${file.path}: rows without values are imported, as by COPY; --empty-rows skip drops them`,
          );
      } else if (this.#repeatsHeader(record.fields)) {
        if (!keepsHeaders) continue;
        if (options.repeatedHeaders === undefined)
          this.#run.warn(
            `${file.path}: rows that equal the header are imported, as by COPY; --repeated-headers skip drops them`,
          );
      }
      yield record;
    }
  }

  /** @returns the line after which the rows begin, and the positions of the columns if they differ */
  #findHeader(file: InputFile): {
    readonly headerLine: number;
    readonly order?: readonly number[];
  } {
    const { skipLines, repeatedHeaders } = this.#run.options;
    const isFirst = file === this.#files[0];
    const none = { headerLine: isFirst ? this.#layout.skipLines : 0 };
    const record = this.#firstRecord(file);
    if (record === undefined) return none;
    const headerLine = record.line;
    if (isFirst && this.#hasHeaderLine) return { headerLine };
    if (isFirst && skipLines !== undefined) return none;
    const match = matchHeader(this.names, record.fields);
    if (match.kind === "same") return { headerLine };
    if (match.kind === "reordered" && !isFirst) return { headerLine, order: match.order };
    if (match.kind === "data" || repeatedHeaders === "keep") return none;
    if (match.kind === "renamed" && !this.#hasHeaderLine) {
      this.#run.warn(
        `${file.path}: --header replaces line ${headerLine}; --repeated-headers keep reads it as a row`,
      );
      return { headerLine };
    }
    throw inputError(
      file.path,
      `line ${headerLine} seems to be a header, with other columns than ${this.names.join(", ")}`,
      `${isFirst ? `replace it with ${sh`--skip-lines ${headerLine}`}` : "import this file separately"}, or pass --repeated-headers keep if it is a row`,
    );
  }

  #firstRecord(file: InputFile): CsvRecord | undefined {
    for (const record of this.#records(file)) if (hasValue(record)) return record;
    return undefined;
  }

  #lastLine(file: InputFile, isEmpty: (record: CsvRecord) => boolean): number {
    let line = 0;
    for (const record of this.#records(file)) if (!isEmpty(record)) line = record.line;
    return line;
  }

  /** In a file without quoting, two stray quotes join the rows between them into one field. */
  #checkQuotes({ file, line, fields }: CsvRow): void {
    if (this.#run.options.quote !== undefined || this.#hasNotedQuotes) return;
    const lines = fields
      .join(this.delimiter)
      .split(/\r\n?|\n/)
      .filter(Boolean);
    if (
      lines.length < 2 ||
      lines.some((text) => text.split(this.delimiter).length !== fields.length)
    )
      return;
    this.#hasNotedQuotes = true;
    this.#run.warn(
      `${file}: a quoted field joins ${lines.length} lines from line ${line} on, which resemble rows; --quote none reads them as rows`,
    );
  }

  #isShort({ length }: Fields): boolean {
    if (length >= this.names.length || this.#run.options.padShortRows) return false;
    return !this.conventions.padShortRows || (length === 1 && this.names.length > 2);
  }

  fits(fields: Fields): boolean {
    return (
      !this.#isShort(fields) &&
      (this.#unnamedValue(fields) < 0 || this.#run.options.ignoreExtraColumns === true)
    );
  }

  /** @throws RecordError if the row has too few fields, or values that belong to no column */
  checkWidth({ file, fields }: CsvRow): void {
    const { length } = this.names;
    if (this.#isShort(fields))
      throw new RecordError(
        `it has ${fields.length} of the header's ${length} fields; --pad-short-rows reads the last columns as null`,
      );
    if (fields.length < length)
      this.#run.warn(
        `${file}: some rows have too few fields, and their last columns are read as null`,
      );
    const at = this.#unnamedValue(fields);
    if (at < 0) return;
    if (this.#run.options.ignoreExtraColumns) {
      this.#run.warn(`${file}: ignored values in columns without a name`);
      return;
    }
    const numbering = at === 0 ? ", and does not count the rows from 0 or 1" : "";
    const cause =
      at < length
        ? `column ${at + 1} has a value but no name${numbering}; --header names the columns`
        : `it has ${fields.length} fields, and the header has ${length}: a value with ${JSON.stringify(this.delimiter)} needs quotes`;
    throw new RecordError(`${cause}; --ignore-extra-columns drops the extra values`);
  }

  #unnamedValue(fields: Fields): number {
    for (const at of this.#unnamed) if (fields[at]?.trim()) return at;
    for (let at = this.names.length; at < fields.length; at += 1) if (fields[at]?.trim()) return at;
    return -1;
  }

  /** Concatenated files repeat their header. */
  #repeatsHeader(fields: Fields): boolean {
    const { names } = this;
    for (let at = 0; at < names.length; at += 1)
      if ((fields[at]?.trim() ?? "") !== names[at]) return false;
    return names.length > 1;
  }

  *#records(file: InputFile): Generator<CsvRecord> {
    const skipLines = file === this.#files[0] ? this.#layout.skipLines : 0;
    try {
      const records = readRecords(withoutLines(file.text(), skipLines), this.#layout);
      if (!this.#layout.isEdgeList) return yield* records;
      const isSpaced = this.delimiter === " " && this.#run.options.delimiter === undefined;
      for (const { line, fields } of records)
        if (COMMENT.test(fields[0] ?? "")) yield { line, fields: [] };
        else yield { line, fields: isSpaced ? fields.filter((field) => field !== null) : fields };
    } catch (error) {
      throw file.locate(error);
    }
  }

  /** A year may name a column, but any other number shows that the line holds data. */
  #checkHeader(line: number): void {
    const number = this.names.find(
      (name) => /^-?\d+([.,]\d+)?$/.test(name) && !/^(19|20)\d\d$/.test(name),
    );
    if (number === undefined) return;
    throw inputError(
      this.path,
      `line ${line} seems to be data, not a header: it has the number ${shown(number)}`,
      `name the columns with --header, or confirm that line with ${sh`--skip-lines ${line - 1}`}`,
    );
  }
}

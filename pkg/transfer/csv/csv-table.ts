import { inputError, RecordError, shown, usageError } from "../errors.js";
import type { ImportRun } from "../import/import-run.js";
import type { InputFile } from "../input-file.js";
import type { CsvFiles } from "../options.js";
import { type CsvLayout, detectLayout, readRecords, withoutLines } from "./layout.js";
import { fromSpreadsheet } from "./spreadsheet.js";

export type Fields = readonly (string | null)[];

export interface CsvRow {
  readonly file: string;
  readonly line: number;
  readonly fields: Fields;
}

const TOTAL = /^\s*((grand |sub)?totals?|sum)\W*$/i;

const namesOf = (fields: Fields) => fields.map((field) => field?.trim() ?? "");

/** One or more CSV files under one header. */
export class CsvTable {
  /** Empty for a column without a name. */
  readonly names: readonly string[];
  readonly path: string;
  readonly size: number;
  readonly delimiter: string;
  readonly #run: ImportRun;
  readonly #files: readonly InputFile[];
  readonly #layout: CsvLayout;
  readonly #hasHeaderLine: boolean;
  /** Whether the file puts a space after each delimiter. */
  readonly #isSpaced: boolean;
  readonly #unnamed: readonly number[];

  constructor(run: ImportRun, { file, header }: CsvFiles) {
    this.#run = run;
    this.#files = [file].flat().map((path) => run.open(path));
    const [first] = this.#files;
    if (first === undefined) throw usageError("no CSV file is given", "name a file");
    this.path = this.#files.map(({ path }) => path).join(",");
    this.size = this.#files.reduce((sum, { size }) => sum + size, 0);
    const [given] = header === undefined ? [] : readRecords([header], ",");
    this.#layout = detectLayout(first, run.options, given?.fields.length);
    this.delimiter = this.#layout.delimiter;
    this.#hasHeaderLine = given === undefined;
    const [own] = this.#records(first);
    const fields = (given ?? own)?.fields;
    if (fields === undefined) throw inputError(first.path, "it is empty", "add a header line");
    const texts = run.options.spreadsheet ? fields.map(fromSpreadsheet) : fields;
    this.names = namesOf(texts).slice(0, namesOf(texts).findLastIndex(Boolean) + 1);
    this.#isSpaced =
      !given && fields.length > 1 && fields.slice(1).every((one) => one?.[0] === " ");
    this.#unnamed = this.names.flatMap((name, at) => (name === "" && at > 0 ? at : []));
    if (this.#layout.hasTitle)
      run.warn(
        `${first.path}: skipped the text above line ${own?.line}; --skip-lines overrides this`,
      );
    if (this.names[0] === "")
      run.warn(`${first.path}: ignored the first column, which has no name`);
    if (!given && run.options.skipLines === undefined) this.#checkHeader(own?.line ?? 1);
  }

  *rows(): Generator<CsvRow> {
    const { null: nullText, spreadsheet } = this.#run.options;
    const { quotesAll } = this.#layout;
    const isPlain = nullText === undefined && !spreadsheet && !this.#isSpaced && !quotesAll;
    const clean = (field: string | null, at: number) => {
      const text = this.#isSpaced && at > 0 ? field?.replace(/^ /, "") || null : field;
      if (text === nullText || (quotesAll && text === "")) return null;
      return spreadsheet ? fromSpreadsheet(text) : text;
    };
    let awaitsHeader = this.#hasHeaderLine;
    for (const file of this.#files) {
      let last: CsvRow | undefined;
      for (const { line, fields } of this.#records(file))
        if (awaitsHeader) awaitsHeader = false;
        else if (!this.#repeatsHeader(fields)) {
          last = { file: file.path, line, fields: isPlain ? fields : fields.map(clean) };
          yield last;
        }
      if (TOTAL.test(last?.fields.find(Boolean) ?? ""))
        this.#run.warn(
          `${file.path}: line ${last?.line} seems to be a total, but is read as a row`,
        );
    }
  }

  /** Whether `checkWidth` accepts the row. */
  fits(fields: Fields): boolean {
    const isCut = fields.length === 1 && this.names.length > 2;
    return (
      !isCut && (this.#unnamedValue(fields) < 0 || this.#run.options.ignoreExtraColumns === true)
    );
  }

  /** @throws RecordError if the row has values that belong to no column, or only one field */
  checkWidth({ file, fields }: CsvRow): void {
    const { length } = this.names;
    if (fields.length === 1 && length > 2)
      throw new RecordError(`it has 1 field, and the header has ${length}`);
    const at = this.#unnamedValue(fields);
    if (at < 0) return;
    if (this.#run.options.ignoreExtraColumns) {
      this.#run.warn(`${file}: ignored values in columns without a name`);
      return;
    }
    const cause =
      at < length
        ? `column ${at + 1} has a value but no name`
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
    const isSame = (name: string, at: number) => (fields[at]?.trim() ?? "") === name;
    return names.length > 1 && isSame(names[0] as string, 0) && names.every(isSame);
  }

  *#records(file: InputFile) {
    const skipLines = file === this.#files[0] ? this.#layout.skipLines : 0;
    try {
      for (const record of readRecords(withoutLines(file.text(), skipLines), this.delimiter)) {
        const { fields } = record;
        if (fields.length === 1 || fields.some((field) => field?.trim())) yield record;
      }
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
      `name the columns with --header, or confirm that line with --skip-lines ${line - 1}`,
    );
  }
}

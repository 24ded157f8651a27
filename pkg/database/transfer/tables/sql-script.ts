/** Reads a SQL script with inline COPY data, such as the plain format of `pg_dump`. */
import { incompleteError, inputError } from "../errors.ts";
import type { InputFile } from "../input-file.ts";
import { TRANSFER_LIMITS } from "../limits.ts";
import { type SqlStatement, SqlStatementSplitter } from "../script/sql-splitter.ts";
import { NAME, type SqlUnit } from "./sql-unit.ts";

const COPY = new RegExp(String.raw`^COPY\s+(${NAME})[\s\S]*?\bFROM\s+stdin\b\s*(\S?)`, "i");
const LEADING_COMMENTS = /^(?:\s+|--[^\n]*|\/\*[\s\S]*?\*\/)*/;
/** `pg_dump` brackets its output with these, to keep psql from running other commands. */
const HARMLESS_COMMAND = /^\\(restrict|unrestrict|set\s+ON_ERROR_STOP|echo)\b/;
/** The client decodes the file, and always sends UTF-8. */
const CLIENT_ENCODING =
  /^SET\s+(?:SESSION\s+)?(?:client_encoding\s*(?:=|TO)|NAMES\b)\s*['"]?([\w-]+)/im;

const DUMP_START = "--\n-- PostgreSQL database dump\n";

/** PostgreSQL's names, without punctuation, that the Encoding Standard lacks or defines otherwise. */
const ENCODINGS: Readonly<Record<string, string>> = {
  UNICODE: "utf-8",
  DEFAULT: "utf-8",
  SQLASCII: "utf-8",
  LATIN7: "iso-8859-13",
  LATIN8: "iso-8859-14",
  LATIN9: "iso-8859-15",
  KOI8R: "koi8-r",
  KOI8U: "koi8-u",
  EUCJP: "euc-jp",
  EUCKR: "euc-kr",
  EUCCN: "gbk",
  UHC: "euc-kr",
  SHIFTJIS: "sjis",
  WIN: "windows-1251",
  WIN866: "ibm866",
  ALT: "ibm866",
};

export function declaredSqlEncoding(start: string): string | undefined {
  if (start.startsWith("PGDMP"))
    throw inputError(
      "the file",
      "it is an archive of pg_dump",
      "convert it with pg_restore -f FILE.sql",
    );
  // The last word may be cut off, and LATIN1 is the start of LATIN10.
  const words = start.replace(/(?<![\w-])[\w-]+$/, "");
  const name = CLIENT_ENCODING.exec(words)?.[1]?.toUpperCase().replace(/[_-]/g, "");
  return name && (ENCODINGS[name] ?? name.replace(/^WIN(DOWS)?(?=\d)/, "windows-"));
}

export function* readSqlScript(input: InputFile, allowsIncomplete = false): Generator<SqlUnit> {
  const [start = ""] = input.checkedText();
  if (!allowsIncomplete && DUMP_START.startsWith(start.trim()) && input.size < 1_024)
    throw incompleteError(input.path, "it has no statements");
  const script = new SqlScript(input.path);
  for (const line of input.lines()) yield* script.push(line);
  yield* script.end(allowsIncomplete);
}

class SqlScript {
  readonly #file: string;
  readonly #splitter = new SqlStatementSplitter();
  #line = 0;
  #openChars = 0;
  /** The line of the open BEGIN. */
  #transaction: number | undefined;
  #copy: { table: string; copy: string; transaction: number | undefined } | undefined;
  /** `pg_dump` ends with a comment, whose absence reveals a truncated file. */
  #awaitsTrailer = false;

  constructor(file: string) {
    this.#file = file;
  }

  *push(text: string): Generator<SqlUnit> {
    this.#line += 1;
    const [file, line] = [this.#file, this.#line];
    if (this.#copy !== undefined) {
      this.#splitter.skipLine();
      const row = text.endsWith("\r") ? text.slice(0, -1) : text;
      if (row.trimEnd() === "\\.") this.#copy = undefined;
      else yield { kind: "row", file, line, text: row, ...this.#copy };
      return;
    }
    if (/^--\sPostgreSQL\sdatabase\sdump/.test(text))
      this.#awaitsTrailer = !text.includes("complete");
    const isCommand = text.startsWith("\\") && !this.#splitter.isOpen;
    if (isCommand && !HARMLESS_COMMAND.test(text)) {
      const message = `line ${line} has the psql command ${text.split(/\s/)[0]}, which is not supported`;
      throw inputError(file, message, "remove it; for \\connect, run pg_dump without --create");
    }
    for (const statement of this.#splitter.push(isCommand ? "" : text))
      yield* this.#units(statement);
    this.#openChars = this.#splitter.isOpen ? this.#openChars + text.length : 0;
    if (this.#openChars > TRANSFER_LIMITS.recordCharsMax)
      throw inputError(file, `the statement that includes line ${line} is too long`, "split it");
  }

  *end(allowsIncomplete: boolean): Generator<SqlUnit> {
    if (this.#copy !== undefined || (this.#awaitsTrailer && this.#splitter.isOpen))
      throw inputError(this.#file, `it is truncated after line ${this.#line}`, "dump it again");
    if (this.#awaitsTrailer && !allowsIncomplete)
      throw incompleteError(
        this.#file,
        `it is truncated after line ${this.#line}: the closing comment of the dump is missing`,
      );
    for (const statement of this.#splitter.end()) yield* this.#units(statement);
    if (this.#transaction !== undefined)
      throw inputError(
        this.#file,
        `the BEGIN on line ${this.#transaction} has no COMMIT`,
        "add it",
      );
  }

  *#units(statement: SqlStatement): Generator<SqlUnit> {
    const file = this.#file;
    const comments = LEADING_COMMENTS.exec(statement.text)?.[0] ?? "";
    const text = statement.text.slice(comments.length);
    const line = statement.line + comments.split("\n").length - 1;
    const [, table, options] = COPY.exec(text) ?? [];
    this.#openChars = 0;
    if (text === "" || CLIENT_ENCODING.exec(text)?.index === 0) return;
    if (/^(BEGIN|START\s+TRANSACTION)(\s+(WORK|TRANSACTION))?$/i.test(text))
      this.#transaction ??= line;
    else if (/^(COMMIT|END)(\s+(WORK|TRANSACTION))?$/i.test(text)) this.#transaction = undefined;
    else if (/^(BEGIN|START|COMMIT|END|ABORT|ROLLBACK(?!.*\bTO\b))\b/i.test(text))
      throw inputError(
        file,
        `line ${line}: ${text} is not supported`,
        "use plain BEGIN and COMMIT",
      );
    else if (table !== undefined) {
      // With options, a record may span lines or be a header, so the data cannot be split.
      const transaction = this.#transaction ?? (options === "" ? undefined : line);
      this.#copy = { table, copy: text, transaction };
    } else yield { kind: "statement", file, line, text, transaction: this.#transaction };
  }
}

import { numberLiteral, stringifyJson } from "../../../pkg/base/index.ts";
import { printableJson, printableLines } from "../../../pkg/base/printable.ts";
import {
  BYTE_ORDER_MARK,
  formulaWarning,
  toSpreadsheet,
} from "../../../pkg/database/transfer/csv/spreadsheet.ts";
import { csvField } from "../../../pkg/database/transfer/quoting.ts";
import { usageError } from "../failure.ts";
import { TableRenderer } from "./table.ts";
import { valueJson, valueText } from "./values.ts";

export const FORMATS = ["table", "json", "csv", "plain"] as const;
/** `spreadsheet` is `csv` under `--spreadsheet`. */
export type Format = (typeof FORMATS)[number] | "spreadsheet";

/** Prints the records of one statement as they arrive. */
export interface Printer {
  row(values: readonly unknown[]): void;
  end(): void;
}

export interface PrinterOptions {
  readonly columns: readonly string[];
  readonly out: (text: string) => void;
  readonly warn: (line: string) => void;
  /** Terminal width; undefined if the output is not a terminal. */
  readonly width: number | undefined;
  /** Formats a table cell. Defaults to openCypher literal syntax. */
  readonly cell?: (value: unknown) => string;
}

/** Number of rows sampled to compute the column widths. */
const SAMPLE_ROWS = 1000;

const PRINTERS: Readonly<Record<Format, (options: PrinterOptions) => Printer>> = {
  table: tablePrinter,
  json: jsonPrinter,
  csv: csvPrinter,
  spreadsheet: (options) => csvPrinter(options, true),
  plain: plainPrinter,
};

interface FormatFlags {
  readonly format?: Format | undefined;
  readonly json?: boolean | undefined;
  readonly spreadsheet?: boolean | undefined;
}

export function formatOf({ format, json, spreadsheet }: FormatFlags): Format {
  const chosen = format ?? (json ? "json" : undefined);
  if (!spreadsheet) return chosen ?? "table";
  if (chosen === undefined || chosen === "csv") return "spreadsheet";
  throw usageError(`--spreadsheet does not apply to the format ${chosen}`, "pass --format csv");
}

export function printerOf(format: Format, options: PrinterOptions): Printer {
  return PRINTERS[format](options);
}

function tablePrinter({ columns, out, width, cell = valueText }: PrinterOptions): Printer {
  const sample: (readonly string[])[] = [];
  let renderer: TableRenderer | undefined;
  const begin = () => {
    renderer = new TableRenderer(columns, sample, width);
    out(renderer.head() + sample.map((row) => renderer?.row(row)).join(""));
    return renderer;
  };
  return {
    row: (values) => {
      const cells = values.map(cell);
      if (renderer !== undefined) out(renderer.row(cells));
      else if (sample.push(cells) === SAMPLE_ROWS) begin();
    },
    end: () => {
      if (columns.length > 0) out((renderer ?? begin()).line());
    },
  };
}

/** Prints one JSON array with an object per row. */
function jsonPrinter({ columns, out }: PrinterOptions): Printer {
  let before = "[";
  return {
    row: (values) => {
      const row = Object.fromEntries(columns.map((name, at) => [name, valueJson(values[at])]));
      out(`${before}${printableJson(stringifyJson(row))}`);
      before = ",\n";
    },
    end: () => out(before === "[" ? "[]\n" : "]\n"),
  };
}

/** SQL returns numbers as text. A number is never a formula, although it may have a minus sign. */
const NEGATIVE_NUMBER = /^-(\d+(\.\d+)?(e[+-]?\d+)?|Infinity)$/i;

/** Null is an empty field and the empty string is `""`, as in `COPY` and `LOAD CSV`. */
function csvPrinter({ columns, out, warn }: PrinterOptions, isForSpreadsheet = false): Printer {
  let warning: string | undefined;
  const field = (value: unknown): string => {
    if (valueJson(value) === null) return "";
    const text = bareText(value);
    if (NEGATIVE_NUMBER.test(text)) return text;
    if (!isForSpreadsheet) warning ??= formulaWarning(text);
    return csvField(isForSpreadsheet ? toSpreadsheet(text) : text, ",");
  };
  const line = (cells: readonly unknown[]) => `${cells.map(field).join(",")}\r\n`;
  if (columns.length > 0) out((isForSpreadsheet ? BYTE_ORDER_MARK : "") + line(columns));
  return {
    row: (values) => out(line(values)),
    end: () => warning !== undefined && warn(`warning: ${warning}\n`),
  };
}

/** Tab-separated values without a header, for scripts. */
function plainPrinter({ out }: PrinterOptions): Printer {
  const cell = (value: unknown) => printableLines(bareText(value).replaceAll("\n", "\\n"));
  return { row: (values) => out(`${values.map(cell).join("\t")}\n`), end: () => {} };
}

/** Strings unquoted, null as the empty string, lists and maps as JSON. */
function bareText(value: unknown): string {
  const json = valueJson(value);
  if (json === null) return "";
  if (typeof json === "number") return numberLiteral(json);
  return typeof json === "object" ? stringifyJson(json) : String(json);
}

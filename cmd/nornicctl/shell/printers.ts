import { numberLiteral, stringifyJson } from "../../../pkg/base/index.js";
import { printableJson, printableLines } from "../../../pkg/base/printable.js";
import { TableRenderer } from "./table.js";
import { valueJson, valueText } from "./values.js";

export const FORMATS = ["table", "json", "csv", "plain"] as const;
export type Format = (typeof FORMATS)[number];

/** Prints the records of one statement as they arrive. */
export interface Printer {
  row(values: readonly unknown[]): void;
  end(): void;
}

export interface PrinterOptions {
  readonly columns: readonly string[];
  readonly out: (text: string) => void;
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
  plain: plainPrinter,
};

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

function csvPrinter({ columns, out }: PrinterOptions): Printer {
  const line = (cells: readonly unknown[]) => out(`${cells.map(csvCell).join(",")}\r\n`);
  if (columns.length > 0) line(columns);
  return { row: line, end: () => {} };
}

/** Null is an empty field and the empty string is `""`, as in `COPY` and `LOAD CSV`. */
function csvCell(value: unknown): string {
  if (valueJson(value) === null) return "";
  const text = bareText(value);
  return /^$|[",\r\n]|^\s|\s$/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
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

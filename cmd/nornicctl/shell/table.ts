import stringWidth from "string-width";
import wrapAnsi from "wrap-ansi";
import { printable } from "../../../pkg/base/printable.ts";

/** A table that would need narrower columns is printed as a list. */
const COLUMN_WIDTH_MIN = 5;
const BORDER_WIDTH = 3;

const wrapped = (text: string, width: number): readonly string[] =>
  stringWidth(text) <= width
    ? [text]
    : wrapAnsi(text, width, { hard: true, trim: false, wordWrap: false }).split("\n");

/** Shrinks the widest columns until the table fits; undefined if it cannot. */
function fitted(wanted: readonly number[], width: number): readonly number[] | undefined {
  const free = width - 1 - BORDER_WIDTH * wanted.length;
  const widths = [...wanted];
  let excess = widths.reduce((sum, one) => sum + one, 0) - free;
  while (excess > 0) {
    const widest = Math.max(...widths);
    if (widest <= COLUMN_WIDTH_MIN) return undefined;
    const next = Math.max(COLUMN_WIDTH_MIN, ...widths.filter((one) => one < widest));
    const many = widths.filter((one) => one === widest).length;
    const less = Math.min(widest - next, Math.ceil(excess / many));
    widths.forEach((one, at) => {
      if (one === widest) widths[at] = one - less;
    });
    excess -= less * many;
  }
  return widths;
}

/** Renders a table incrementally, with column widths fixed by the sample rows. */
export class TableRenderer {
  readonly #columns: readonly string[];
  /** Undefined if the columns do not fit the terminal; each row is then printed as a list. */
  readonly #widths: readonly number[] | undefined;

  /** @param width - terminal width; undefined means unlimited */
  constructor(
    columns: readonly string[],
    sample: readonly (readonly string[])[],
    width: number | undefined,
  ) {
    this.#columns = columns.map(printable);
    const wanted = this.#columns.map((name, at) =>
      Math.max(stringWidth(name), ...sample.map((row) => stringWidth(printable(row[at] ?? "")))),
    );
    this.#widths = width === undefined ? wanted : fitted(wanted, width);
  }

  head(): string {
    return this.#widths === undefined
      ? ""
      : `${this.line()}${this.#row(this.#columns)}${this.line()}`;
  }

  line(): string {
    return this.#widths === undefined
      ? ""
      : `+${this.#widths.map((width) => "-".repeat(width + 2)).join("+")}+\n`;
  }

  row(cells: readonly string[]): string {
    const shown = cells.map(printable);
    if (this.#widths !== undefined) return this.#row(shown);
    return `${shown.map((cell, at) => `${this.#columns[at]}: ${cell}\n`).join("")}\n`;
  }

  #row(cells: readonly string[]): string {
    const widths = this.#widths ?? [];
    const parts = widths.map((width, at) => wrapped(cells[at] ?? "", width));
    const height = Math.max(...parts.map((lines) => lines.length));
    return Array.from({ length: height }, (_, line) => {
      const shown = widths.map((width, at) => {
        const text = parts[at]?.[line] ?? "";
        return ` ${text}${" ".repeat(Math.max(0, width - stringWidth(text)))} `;
      });
      return `|${shown.join("|")}|\n`;
    }).join("");
  }
}

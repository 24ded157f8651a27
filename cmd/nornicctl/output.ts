import type { ExitCode } from "../exit-codes.ts";

/** The result of a subcommand, as text and as JSON for `--json`. */
export interface CommandResult {
  readonly exit: ExitCode;
  readonly json: object;
  /** Ends in a newline. */
  readonly text: string;
  /** Set if standard output carries the command's data. */
  readonly toStderr?: boolean;
}

export type Print = (result: CommandResult) => void;

/** Aligns rows in columns separated by two spaces. */
export function table(rows: readonly (readonly string[])[]): string {
  const widths: number[] = [];
  for (const row of rows) {
    row.forEach((cell, at) => {
      widths[at] = Math.max(widths[at] ?? 0, cell.length);
    });
  }
  return rows
    .map((row) => `${row.map((cell, at) => cell.padEnd(widths[at] ?? 0)).join("  ")}`.trimEnd())
    .map((line) => `${line}\n`)
    .join("");
}

/** Formats a range of log indexes. */
export function rangeText(first: unknown, last: unknown): string {
  if (typeof first !== "number" || typeof last !== "number") return "-";
  return last < first ? `none after ${last}` : `${first}..${last}`;
}

export { bytesText } from "../../pkg/base/bytes-text.ts";

export function timeText(wallMs: number): string {
  return new Date(wallMs).toISOString();
}

import type { DumpLine } from "../jsonl.ts";
import { copyLine } from "../quoting.ts";
import type { Output } from "./graph-data.ts";

/** Writes the plain format of `pg_dump`, which psql reads too. */
export function* writeSql(lines: Iterable<string>): Output {
  yield "--\n-- PostgreSQL database dump\n--\n\nSET client_encoding = 'UTF8';\nSET standard_conforming_strings = on;\n\n";
  let isCopying = false;
  for (const text of lines) {
    const line = JSON.parse(text) as DumpLine;
    if (isCopying && line.type !== "row") yield "\\.\n\n";
    isCopying = line.type === "table" || line.type === "row";
    if (line.type === "row") yield `${copyLine(line.values)}\n`;
    else if (line.type === "table")
      yield `COPY ${line.name} (${line.columns.join(", ")}) FROM stdin;\n`;
    else if (line.type === "sql") yield `${line.statement};\n\n`;
  }
  yield "--\n-- PostgreSQL database dump complete\n--\n";
}

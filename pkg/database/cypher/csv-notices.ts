import { positionOf } from "./errors.ts";
import { nearest } from "./nearest.ts";
import type { Notice } from "./notices.ts";
import type { Clause, Expression, Query } from "./parser/ast.ts";

/** What the LOAD CSV clauses of one execution have read, for its warnings. */
export class CsvReads {
  #columns: Set<string> | undefined;
  #dropped: Map<string, { readonly line: number; count: number }> | undefined;

  get hasHeaders(): boolean {
    return this.#columns !== undefined;
  }

  addColumns(names: readonly string[]): void {
    this.#columns = new Set([...(this.#columns ?? []), ...names]);
  }

  addDropped(file: string, line: number): void {
    this.#dropped ??= new Map();
    const rows = this.#dropped.get(file) ?? { line, count: 0 };
    rows.count += 1;
    this.#dropped.set(file, rows);
  }

  notices(query: Query | undefined, text: string): readonly Notice[] {
    const columns = this.#columns ?? new Set();
    const unknown = [...columnsRead(query)]
      .filter(([name]) => !columns.has(name))
      .map(
        ([subject, at]): Notice => ({
          kind: "UnknownCsvColumn",
          subject,
          nearest: nearest(subject, columns),
          place: positionOf(text, at),
        }),
      );
    const dropped = [...(this.#dropped ?? [])].map(
      ([file, { line, count }]): Notice => ({
        kind: "DroppedCsvValues",
        subject: `${file}, line ${line}${count > 1 ? ` and ${count - 1} more` : ""}`,
        place: positionOf(text, 0),
      }),
    );
    return [...unknown, ...dropped];
  }
}

function* partsOf(part: unknown): Generator<Partial<Clause | Expression>> {
  if (typeof part !== "object" || part === null) return;
  yield part;
  for (const inner of Object.values(part)) yield* partsOf(inner);
}

/** The keys that the query reads from the rows of files, each with its first offset. */
function columnsRead(query: Query | undefined): ReadonlyMap<string, number> {
  const parts = [...partsOf(query)];
  const rows = new Set(
    parts.flatMap((part) => (part.kind === "load-csv" && part.headers ? part.variable : [])),
  );
  // A name that is bound again may hold something else.
  for (const part of parts)
    if ("alias" in part) rows.delete(part.alias as string);
    else if ("variable" in part && part.kind !== "load-csv") rows.delete(part.variable as string);
  const keys = new Map<string, number>();
  for (const part of parts) {
    if (part.kind !== "property" && part.kind !== "index") continue;
    const { target, at = 0 } = part;
    const literal = part.kind === "index" && part.index?.kind === "literal" && part.index.value;
    const key = part.kind === "property" ? part.key : literal;
    const isRow = target?.kind === "variable" && rows.has(target.name);
    if (isRow && typeof key === "string" && !keys.has(key)) keys.set(key, at);
  }
  return keys;
}

import { printableJson } from "../../pkg/base/printable.ts";
import type { Json } from "../api/types.ts";
import { Scroller } from "../ui/card.tsx";
import { number } from "../ui/format.ts";
import { Notice } from "../ui/states.tsx";
import { exactJsonText } from "../values/exact-json.ts";
import { literal } from "../values/literal.ts";

const CELL_CHARS_MAX = 1_000;
const JSON_CHARS_MAX = 200_000;

interface RowsProps {
  readonly columns: readonly string[];
  readonly rows: readonly (readonly Json[])[];
}

export function RowsTable({ columns, rows, first }: RowsProps & { readonly first: number }) {
  return (
    <Scroller label="Rows">
      <table class="rows">
        <thead>
          <tr>
            <th class="ordinal">#</th>
            {columns.map((column) => (
              <th key={column}>{column}</th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((row, at) => (
            <tr key={at}>
              <th class="ordinal" scope="row">
                {number(first + at + 1)}
              </th>
              {row.map((value, column) => (
                <td key={column} class={value === null ? "muted" : undefined}>
                  <div>{literal(value, CELL_CHARS_MAX)}</div>
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </Scroller>
  );
}

const block = (open: string, items: readonly string[], close: string): string =>
  `${open}\n  ${items.join(",\n").replaceAll("\n", "\n  ")}\n${close}`;

/** The rows in the API's `exact` format, whose type tags keep 64-bit integers and dates intact. */
export function RowsJson({ columns, rows }: RowsProps) {
  // An object would move the columns with numeric names to the front.
  const member = (value: Json, at: number) =>
    `${JSON.stringify(columns[at])}: ${exactJsonText(value, 2)}`;
  const text = block(
    "[",
    rows.map((row) => block("{", row.map(member), "}")),
    "]",
  );
  return (
    <>
      {text.length > JSON_CHARS_MAX && (
        <Notice tone="info">
          Showing the first {number(JSON_CHARS_MAX)} of {number(text.length)} characters of this
          page.
        </Notice>
      )}
      <Scroller label="Rows as JSON">
        <pre class="json">{printableJson(text.slice(0, JSON_CHARS_MAX))}</pre>
      </Scroller>
    </>
  );
}

import type { Listing, Output } from "../script/commands.ts";
import { Scroller } from "../ui/card.tsx";
import { Empty } from "../ui/states.tsx";

export function CommandOutput({ output }: { readonly output: Output }) {
  if (typeof output === "string") return <Empty icon="check" title={output} />;
  return (
    <Scroller label="Output">
      {output.map((listing) => (
        <ListingTable key={listing.title} {...listing} />
      ))}
    </Scroller>
  );
}

function ListingTable({ title, columns, rows }: Listing) {
  return (
    <section class="listing" aria-label={title}>
      <h2>{title}</h2>
      {rows.length === 0 ? (
        <p class="muted">None</p>
      ) : columns.length === 1 ? (
        <p class="code">{rows.join(", ")}</p>
      ) : (
        <table class="rows">
          <thead>
            <tr>
              {columns.map((column) => (
                <th key={column}>{column}</th>
              ))}
            </tr>
          </thead>
          <tbody>
            {rows.map((row, at) => (
              <tr key={at}>
                {row.map((text, column) => (
                  <td key={column}>
                    <div>{text}</div>
                  </td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      )}
    </section>
  );
}

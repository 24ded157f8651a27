import type { Transaction, Transactions } from "../api/types.ts";
import { Badge } from "../ui/card.tsx";
import { count, duration } from "../ui/format.ts";
import { Empty } from "../ui/states.tsx";

export const ROWS_MAX = 200;

export function Statement({ text }: { readonly text: string }) {
  return (
    <code class="statement" title={text}>
      {text || "(no statement yet)"}
    </code>
  );
}

export function Client({
  user,
  protocol,
  address,
}: Pick<Transaction, "user" | "protocol" | "address">) {
  return (
    <>
      {user}
      <span class="muted detail">{[protocol, address].filter(Boolean).join(" · ")}</span>
    </>
  );
}

export const elapsed = (since: string, now: string): string =>
  duration(Date.parse(now) - Date.parse(since));

export function RunningTable({
  transactions,
  now,
  onTerminate,
}: Transactions & { onTerminate(transaction: Transaction): void }) {
  if (transactions.length === 0) return <Empty icon="pulse" title="Nothing is running" />;
  // Idle SQL connections come last, so that a large pool cannot push work off the list.
  const sorted = transactions.toSorted(
    (a, b) => Number(a.state === "idle") - Number(b.state === "idle"),
  );
  return (
    <>
      <table class="list">
        <thead>
          <tr>
            <th>Statement</th>
            <th class="client">Client</th>
            <th class="state">State</th>
            <th class="numeric time">Age</th>
            <th class="action" aria-label="Actions" />
          </tr>
        </thead>
        <tbody>
          {sorted.slice(0, ROWS_MAX).map((one) => (
            <tr key={one.id}>
              <td>
                <Statement text={one.statement} />
                <span class="muted detail">{one.id}</span>
              </td>
              <td>
                <Client {...one} />
              </td>
              <td>
                <Badge tone={one.waiting ? "warn" : one.state === "active" ? "good" : "plain"}>
                  {one.waiting ? "waiting for a lock" : one.state}
                </Badge>
              </td>
              <td class="numeric">
                {elapsed(one.transaction_started_at ?? one.state_changed_at, now)}
              </td>
              <td class="numeric">
                <button type="button" class="small" onClick={() => onTerminate(one)}>
                  Terminate
                </button>
              </td>
            </tr>
          ))}
        </tbody>
      </table>
      {sorted.length > ROWS_MAX && (
        <footer class="muted">{count(sorted.length - ROWS_MAX, "more session")} not shown</footer>
      )}
    </>
  );
}

import type { Transactions } from "../api/types.ts";
import { count } from "../ui/format.ts";
import { Empty } from "../ui/states.tsx";
import { elapsed, ROWS_MAX, Statement } from "./running-table.tsx";

const BLOCKERS_MAX = 3;

export function LockWaits({ transactions, now }: Transactions) {
  const waiting = transactions.filter((one) => one.waiting);
  if (waiting.length === 0) return <Empty icon="lock" title="No transaction waits for a lock" />;
  const statements = new Map(transactions.map(({ id, statement }) => [id, statement]));
  const blocker = (id: string) => (
    <div key={id}>
      {statements.has(id) ? (
        <Statement text={statements.get(id)!} />
      ) : (
        "A transaction of another node or user"
      )}
      <span class="muted detail">{id}</span>
    </div>
  );
  return (
    <>
      <table class="list">
        <thead>
          <tr>
            <th>Waiting</th>
            <th>Blocked by</th>
            <th class="numeric time">Running for</th>
          </tr>
        </thead>
        <tbody>
          {waiting.slice(0, ROWS_MAX).map((one) => (
            <tr key={one.id}>
              <td>
                <Statement text={one.statement} />
                <span class="muted detail">{one.id}</span>
              </td>
              <td data-label="Blocked by">
                {one.blocked_by.slice(0, BLOCKERS_MAX).map(blocker)}
                {one.blocked_by.length > BLOCKERS_MAX && (
                  <span class="muted">and {one.blocked_by.length - BLOCKERS_MAX} more</span>
                )}
              </td>
              <td class="numeric">{elapsed(one.state_changed_at, now)}</td>
            </tr>
          ))}
        </tbody>
      </table>
      {waiting.length > ROWS_MAX && (
        <footer class="muted">{count(waiting.length - ROWS_MAX, "more wait")} not shown</footer>
      )}
    </>
  );
}

import type { ExplicitTransaction } from "../api/transaction.ts";
import { time } from "../ui/format.ts";
import { Icon } from "../ui/icon.tsx";
import type { Workbench } from "./use-workbench.ts";

interface Props {
  readonly transaction: ExplicitTransaction;
  readonly workbench: Workbench;
}

export function OpenTransaction({ transaction, workbench: { execution, endTransaction } }: Props) {
  const isRunning = execution.state?.isRunning === true;
  // A commit in flight leaves the listing too.
  const hasEnded = transaction.hasEnded && !isRunning;
  const button = (label: string, command: ":commit" | ":rollback") => (
    <button
      type="button"
      class={command === ":commit" ? "small primary" : "small"}
      disabled={isRunning}
      onClick={() => endTransaction(command)}
    >
      {label}
    </button>
  );
  return (
    <section class="notice warn transaction" aria-label="Open transaction">
      <Icon name="lock" />
      <div>
        <strong>{hasEnded ? "The transaction has ended." : "A transaction is open."}</strong>{" "}
        {hasEnded
          ? "It was idle for too long, was terminated, or its node restarted. Nothing was committed."
          : `If it stays idle, it is rolled back on ${time(transaction.expires)}.`}
      </div>
      {button(hasEnded ? "Dismiss" : "Roll back", ":rollback")}
      {!hasEnded && button("Commit", ":commit")}
    </section>
  );
}

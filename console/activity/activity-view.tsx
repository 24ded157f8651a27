import type { Transaction, Transactions } from "../api/types.ts";
import { useResource } from "../api/use-resource.ts";
import { hasRole, useSession } from "../app/session.ts";
import { Card } from "../ui/card.tsx";
import { useConfirm } from "../ui/confirm.tsx";
import { Loaded } from "../ui/states.tsx";
import { LockWaits } from "./lock-waits.tsx";
import { RunningTable } from "./running-table.tsx";
import { SlowQueries } from "./slow-queries.tsx";

const POLL_MS = 1_000;

export function ActivityView() {
  const { api, identity } = useSession();
  const running = useResource(
    "running",
    () => api.get<Transactions>("admin/transactions"),
    POLL_MS,
  );
  const [dialog, confirm] = useConfirm();
  const onTerminate = ({ id, statement, protocol }: Transaction) =>
    confirm({
      title: "Terminate this transaction?",
      body: (
        <>
          <pre class="quote">{statement || id}</pre>
          <p>
            What it has not committed is rolled back, and its locks are released. A commit in flight
            still completes.{" "}
            {protocol === "sql"
              ? "Its connection is closed."
              : "Batches that IN TRANSACTIONS has committed stay."}
          </p>
        </>
      ),
      verb: "Terminate",
      isDestructive: true,
      action: () =>
        api.post(`admin/transactions/${encodeURIComponent(id)}/terminate`).finally(running.reload),
    });
  const whose = hasRole(identity, "admin") ? "All transactions" : "Your transactions";
  const missing = running.data?.unavailable.map(({ node }) => node).join(", ");
  const scope = missing
    ? `${whose}, except on ${missing} (unavailable)`
    : `${whose} in the cluster`;
  return (
    <div class="page">
      <Card title="Running" note={scope}>
        <Loaded resource={running}>
          {(data) => <RunningTable {...data} onTerminate={onTerminate} />}
        </Loaded>
      </Card>
      <Card title="Lock waits" note={missing && `May be incomplete without ${missing}`}>
        <Loaded resource={running}>{(data) => <LockWaits {...data} />}</Loaded>
      </Card>
      <SlowQueries />
      {dialog}
    </div>
  );
}

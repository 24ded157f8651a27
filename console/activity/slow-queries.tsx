import type { Transaction } from "../api/types.ts";
import { useResource } from "../api/use-resource.ts";
import { useSession } from "../app/session.ts";
import { Badge, Card } from "../ui/card.tsx";
import { duration, time } from "../ui/format.ts";
import { Empty, Loaded } from "../ui/states.tsx";
import { Client, Statement } from "./running-table.tsx";

interface SlowQuery extends Pick<Transaction, "user" | "protocol" | "address" | "statement"> {
  readonly ended_at: string;
  readonly duration_ms: number;
  readonly outcome: "ok" | "error";
}

interface SlowLog {
  readonly threshold_ms: number;
  readonly queries: readonly SlowQuery[];
}

const POLL_MS = 2_000;

export function SlowQueries() {
  const { api } = useSession();
  const log = useResource("slow", () => api.get<SlowLog>("admin/slow-queries"), POLL_MS);
  return (
    <Card
      title="Slow queries"
      note={log.data && `Recent statements that took ${duration(log.data.threshold_ms)} or longer`}
    >
      <Loaded resource={log}>{({ queries }) => <SlowTable queries={queries} />}</Loaded>
    </Card>
  );
}

function SlowTable({ queries }: Pick<SlowLog, "queries">) {
  if (queries.length === 0)
    return <Empty icon="clock" title="No slow queries since this node started" />;
  return (
    <table class="list">
      <thead>
        <tr>
          <th>Statement</th>
          <th class="client">Client</th>
          <th class="state">Outcome</th>
          <th class="numeric time">Duration</th>
          <th class="numeric action">Ended</th>
        </tr>
      </thead>
      <tbody>
        {queries.map((one, at) => (
          <tr key={at}>
            <td>
              <Statement text={one.statement} />
            </td>
            <td>
              <Client {...one} />
            </td>
            <td>
              <Badge tone={one.outcome === "ok" ? "plain" : "bad"}>
                {one.outcome === "ok" ? "succeeded" : "failed"}
              </Badge>
            </td>
            <td class="numeric">{duration(one.duration_ms)}</td>
            <td class="numeric muted">{time(one.ended_at)}</td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}

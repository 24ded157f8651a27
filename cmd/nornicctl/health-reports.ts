import type { Health } from "../../pkg/replication/health-types.ts";
import type { HealthProblem } from "../../pkg/replication/problem.ts";
import type { Json } from "./client.ts";
import { list, show } from "./response-fields.ts";

/** Converts the `replication` object of `/health`. */
export function ownReport(health: Json): Partial<Health> {
  return camelCased(health) as Partial<Health>;
}

/** Converts `/cluster/status`, which is the leader's report if the leader has responded. */
export function leaderReport({ as_seen_by, leader, members, ...rest }: Json): Partial<Health> {
  const peers = list(members).filter(({ id }) => id !== as_seen_by);
  return ownReport({ ...rest, node_id: as_seen_by, leader_id: leader && Object(leader).id, peers });
}

/** @param text - the problem's cause or message */
export function attributed({ reportedBy }: HealthProblem, text: string): string {
  return show(reportedBy === undefined ? text : `${text} (reported by ${reportedBy})`);
}

function camelCased(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(camelCased);
  if (typeof value !== "object" || value === null) return value;
  return Object.fromEntries(
    Object.entries(value).map(([name, field]) => [
      name.replace(/_([a-z])/g, (_, letter: string) => letter.toUpperCase()),
      camelCased(field),
    ]),
  );
}

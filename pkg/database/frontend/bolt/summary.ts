import type { Value, ValueMap } from "../../../storage/values/index.ts";
import { toNotification } from "../../session/index.ts";
import { diagnosticRecord } from "./failures.ts";
import {
  filterNotifications,
  type NotificationFilter,
  notificationFields,
  notificationStatus,
} from "./notifications.ts";
import type { QuerySummary } from "./session.ts";
import { type BoltVersion, isAtLeast } from "./versions.ts";

/** Builds the metadata of the SUCCESS message that ends a result. */
export function summaryFields(
  { type, counters, bookmark, plan, profile, notices = [] }: QuerySummary,
  result: {
    readonly version: BoltVersion;
    readonly database: string;
    readonly hasColumns: boolean;
    readonly isEmpty: boolean;
    /** The time from the response to RUN until the last record. */
    readonly consumedAfterMs: number;
    readonly filter: NotificationFilter;
  },
): ValueMap {
  const fields = new Map<string, Value>([
    ["type", type],
    ["t_last", result.consumedAfterMs],
    ["db", result.database],
  ]);
  const stats = statsOf(counters);
  if (stats.size > 0) fields.set("stats", stats);
  if (bookmark !== undefined) fields.set("bookmark", bookmark);
  if (plan !== undefined) fields.set("plan", plan);
  if (profile !== undefined) fields.set("profile", profile);
  const wanted = filterNotifications(notices.map(toNotification), result.filter);
  if (isAtLeast(result.version, 5, 5))
    fields.set("statuses", [statusOf(result), ...wanted.map(notificationStatus)]);
  else if (wanted.length > 0) fields.set("notifications", wanted.map(notificationFields));
  return fields;
}

const kebabNames = new Map<string, string>();

/** `nodesCreated` becomes `nodes-created`. */
function kebabCase(name: string): string {
  let converted = kebabNames.get(name);
  if (converted === undefined) {
    converted = name.replace(/[A-Z]/g, (capital) => `-${capital.toLowerCase()}`);
    kebabNames.set(name, converted);
  }
  return converted;
}

function statsOf(counters: QuerySummary["counters"]): ValueMap {
  const stats = new Map<string, Value>();
  for (const name in counters) {
    const count = counters[name] as number;
    if (count > 0) stats.set(kebabCase(name), count);
  }
  if (stats.has("system-updates")) stats.set("contains-system-updates", true);
  else if (stats.size > 0) stats.set("contains-updates", true);
  return stats;
}

function statusOf({ hasColumns, isEmpty }: { hasColumns: boolean; isEmpty: boolean }): ValueMap {
  const [status, text] = !hasColumns
    ? ["00001", "note: successful completion - omitted result"]
    : isEmpty
      ? ["02000", "note: no data"]
      : ["00000", "note: successful completion"];
  return new Map<string, Value>([
    ["gql_status", status],
    ["status_description", text],
    ["diagnostic_record", diagnosticRecord()],
  ]);
}

import { fromStored, parseStoredMap, type Value } from "../../../storage/values/index.ts";
import type { Catalog, CatalogRow, Notice } from "../../cypher/index.ts";
import {
  describeUnavailable,
  type ListedActivity,
  type Listing,
  nodeOfSession,
} from "../../txn/index.ts";

/**
 * SHOW TRANSACTIONS and TERMINATE TRANSACTIONS over a listing of the registry.
 * @param terminated - receives the ids of the sessions to terminate
 */
export function transactionCatalog(
  { activities, unavailable }: Listing,
  nowMs: number,
  terminated: string[],
): Pick<Catalog, "transactions" | "terminate"> {
  const open = activities.filter(({ state }) => state !== "idle");
  return {
    transactions: () => open.map((activity) => transactionRow(activity, nowMs)),
    terminate: (transactionId) => {
      const found = open.find(({ id }) => id === transactionId);
      if (found !== undefined) terminated.push(transactionId);
      const holder = unavailable.find(({ node }) => node === nodeOfSession(transactionId));
      const missing =
        holder === undefined
          ? "Transaction not found."
          : `Transaction not terminated: ${holder.reason}`;
      const message = found === undefined ? missing : "Transaction terminated.";
      return { transactionId, username: found?.user ?? null, message };
    },
  };
}

export function listingNotices({ unavailable }: Listing): Notice[] {
  const place = { offset: 0, line: 1, column: 1 };
  return unavailable.map((one) => ({
    kind: "UnavailableNode",
    subject: describeUnavailable(one),
    place,
  }));
}

function transactionRow(activity: ListedActivity, nowMs: number): CatalogRow {
  const { id, isWaiting, blockedBy, attributes } = activity;
  const isActive = activity.state === "active";
  const queryStartedMs = isActive ? activity.statementStartedMs : null;
  const startedMs = activity.transactionStartedMs ?? queryStartedMs ?? activity.startedMs;
  const since = (ms: number): Value =>
    fromStored({ $duration: `PT${(Math.max(0, nowMs - ms) / 1_000).toFixed(3)}S` });
  const blockers = new Map(isWaiting ? [["blockedBy", blockedBy]] : []);
  return {
    database: attributes.database ?? "neo4j",
    transactionId: id,
    currentQueryId: queryStartedMs === null ? "" : `${id}-query-${Math.trunc(queryStartedMs)}`,
    connectionId: attributes.connectionId ?? "",
    clientAddress: activity.address ?? "",
    username: activity.user,
    currentQuery: isActive ? activity.statement : "",
    startTime: new Date(startedMs).toISOString(),
    status: isWaiting ? `Blocked by: [${blockedBy.join(", ")}]` : "Running",
    elapsedTime: since(startedMs),
    protocol: activity.protocol,
    metaData: parseStoredMap(attributes.metadata ?? "{}"),
    currentQueryStartTime: queryStartedMs === null ? "" : new Date(queryStartedMs).toISOString(),
    currentQueryStatus: isActive ? (isWaiting ? "waiting" : "running") : "",
    currentQueryElapsedTime: queryStartedMs === null ? null : since(queryStartedMs),
    statusDetails: isActive ? "" : activity.state,
    resourceInformation: blockers,
    idleTime: since(isActive ? nowMs : activity.stateChangedMs),
  };
}

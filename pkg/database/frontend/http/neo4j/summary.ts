import { type Notice, type Summary, toNotification } from "../../../session/index.ts";

type PlanStep = NonNullable<Summary["plan"]>;

/** The members of a response that follow its data: counters, notifications and the plan. */
export function summaryFields({ counters, notices, plan, mode }: Summary, hasCounters: boolean) {
  const planName = mode === "profile" ? "profiledQueryPlan" : "queryPlan";
  return {
    ...(hasCounters ? { counters: countersOf(counters) } : {}),
    ...(notices.length > 0 ? { notifications: notices.map(notificationOf) } : {}),
    ...(plan === undefined ? {} : { [planName]: planOf(plan) }),
  };
}

function countersOf({ systemUpdates = 0, ...counters }: Summary["counters"]) {
  return {
    containsUpdates: Object.values(counters).some((count) => count > 0),
    indexesAdded: 0,
    indexesRemoved: 0,
    constraintsAdded: 0,
    constraintsRemoved: 0,
    ...counters,
    containsSystemUpdates: systemUpdates > 0,
    systemUpdates,
  };
}

function notificationOf(notice: Notice) {
  const { status: gqlStatus, statusText: _, ...notification } = toNotification(notice);
  return { ...notification, gqlStatus };
}

/** Storage reads and time are not measured. */
const UNMEASURED = {
  hasPageCacheStats: false,
  pageCacheHits: 0,
  pageCacheMisses: 0,
  pageCacheHitRatio: 0,
  time: 0,
};

function planOf({
  operator,
  details,
  identifiers,
  estimatedRows,
  rows,
  dbHits = 0,
  children,
}: PlanStep): object {
  return {
    ...(rows === undefined ? {} : { ...UNMEASURED, records: rows, dbHits }),
    operatorType: operator,
    arguments: { Details: details, EstimatedRows: estimatedRows, Rows: rows },
    identifiers,
    children: children.map(planOf),
  };
}

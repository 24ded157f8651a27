import type { ShowCommand, ShowTarget } from "../parser/ast.ts";
import type { Step } from "../planner/plan.ts";
import { ANY } from "../types.ts";
import type { Binder, BoundClauses } from "./binder.ts";
import { bindProjection } from "./projection.ts";
import { Scope } from "./scope.ts";

/** Columns as Neo4j has them; those shown without YIELD come first. */
const COLUMNS: Readonly<Record<ShowTarget, readonly string[]>> = {
  INDEXES: [
    "id",
    "name",
    "state",
    "populationPercent",
    "type",
    "entityType",
    "labelsOrTypes",
    "properties",
    "indexProvider",
    "owningConstraint",
    "lastRead",
    "readCount",
    "trackedSince",
    "options",
    "failureMessage",
    "createStatement",
  ],
  CONSTRAINTS: [
    "id",
    "name",
    "type",
    "entityType",
    "labelsOrTypes",
    "properties",
    "ownedIndex",
    "propertyType",
    "options",
    "createStatement",
  ],
  CONFLICTS: ["id", "key", "field", "kind", "winner", "losers", "superseded"],
  FUNCTIONS: ["name", "category", "description", "signature", "aggregating", "isBuiltIn"],
  PROCEDURES: ["name", "description", "mode", "worksOnSystem", "signature"],
  DATABASES: [
    "name",
    "type",
    "aliases",
    "access",
    "address",
    "role",
    "writer",
    "requestedStatus",
    "currentStatus",
    "statusMessage",
    "default",
    "home",
    "constituents",
  ],
  "CURRENT USER": ["user", "roles", "passwordChangeRequired", "suspended", "home"],
  USERS: ["user", "roles", "passwordChangeRequired", "suspended", "home"],
  ROLES: ["role"],
  "ROLES WITH USERS": ["role", "member"],
  TRANSACTIONS: [
    "database",
    "transactionId",
    "currentQueryId",
    "connectionId",
    "clientAddress",
    "username",
    "currentQuery",
    "startTime",
    "status",
    "elapsedTime",
  ],
  TERMINATIONS: ["transactionId", "username", "message"],
};

/** Further columns of SHOW TRANSACTIONS, which need YIELD. */
const TRANSACTION_DETAILS = [
  "protocol",
  "metaData",
  "parameters",
  "currentQueryStartTime",
  "currentQueryStatus",
  "currentQueryElapsedTime",
  "statusDetails",
  "resourceInformation",
  "idleTime",
];

export function bindShow(b: Binder, show: ShowCommand, scope: Scope): BoundClauses {
  const { target, only, where, at } = show;
  const own = new Scope(scope.frame);
  const details = target === "TRANSACTIONS" && show.yield ? TRANSACTION_DETAILS : [];
  const results = [...COLUMNS[target], ...details].map((name) => own.declare(name, ANY));
  const ids = show.ids?.map((id) => b.expression(id, scope));
  const steps: Step[] = [{ op: "show", target, only, ids, results, at }];
  if (show.yield !== undefined) {
    const projected = bindProjection(b, show.yield, own, true);
    return { ...projected, steps: [...steps, ...projected.steps] };
  }
  if (where !== undefined) steps.push({ op: "filter", predicates: [b.predicate(where, own)] });
  return {
    steps,
    scope: own,
    columns: results.map((variable) => ({ name: variable.name, variable })),
  };
}

/** Converts between the JavaScript values of `Graph` and the forms that the database uses. */

import { isPlainObject } from "../../base/built-ins.ts";
import type { JsonObject } from "../../base/index.ts";
import { ReplicationError } from "../../replication/index.ts";
import type {
  GraphEdge,
  GraphNode,
  NodeQuery,
  PropertyRange,
  PropertyValue,
} from "../../storage/index.ts";
import type { ValueMap } from "../../storage/values/index.ts";
import { copyIfStored, fromPlain } from "../../storage/values/plain.ts";
import { storedName, toStoredMap } from "../../storage/values/stored.ts";
import { withStoredNames } from "../../storage/values/stored-names.ts";
import { isReadOnlyRequest } from "../service/access-mode.ts";
import type { Queries, QueryTransaction, TransactionOptions } from "../session/index.ts";
import type {
  Condition,
  FindQuery,
  Parameters,
  PlainNode,
  PlainOperation,
  PlainProperties,
  QueryOptions,
  WithPlainProperties,
} from "./graph-types.ts";
import type { Checked } from "./options.ts";
import { fieldsOf, type PlainRecord, toRecords } from "./plain-rows.ts";

export * from "./options.ts";
export { toRecords };

export const EXACT = { kind: "json", jsonFormat: "exact" } as const;

export function toTransactionOptions(options: Checked<QueryOptions>): TransactionOptions {
  return {
    ...options,
    readOnly: isReadOnlyRequest(options),
    openMsMax: options.timeoutMs || undefined,
  };
}

export async function recordsOf<R>(
  open: QueryTransaction,
  text: string,
  parameters: Parameters = {},
): Promise<R[]> {
  return (await allRecords(await open.run(text, toStored(parameters), EXACT))).records as R[];
}

export async function allRecords(
  result: Pick<Awaited<ReturnType<Queries["run"]>>, "columns" | "fetch">,
) {
  const records: PlainRecord[] = [];
  for (;;) {
    const batch = await result.fetch(-1);
    records.push(...toRecords(result.columns, batch));
    if (batch.summary !== undefined) return { records, summary: batch.summary };
  }
}

export function toStoredOperation(given: PlainOperation): unknown {
  const operation = withStoredNames(given) as PlainOperation;
  if (!("properties" in operation) || operation.op === "create_schema") return operation;
  if (operation.properties === undefined) return operation;
  return { ...operation, properties: toStored(operation.properties as PlainProperties) };
}

export function toPlainEntity<T extends GraphNode | GraphEdge, P = PlainNode["properties"]>(
  entity: T,
): WithPlainProperties<T, P> {
  return { ...entity, properties: fieldsOf(entity.properties) as P };
}

const PAGE_ITEMS = 100;

export function toNodeQuery({ where = [], orderBy, ids, limit, ...query }: FindQuery): NodeQuery {
  const conditions = where.map(toCondition);
  return {
    ...query,
    ids,
    limit: limit ?? Math.max(1, ids?.length ?? PAGE_ITEMS),
    where: conditions.filter(isEquality),
    ranges: conditions.filter((condition) => !isEquality(condition)),
    orderBy: orderBy === undefined ? undefined : toOrder(orderBy),
  };
}

function toOrder(orderBy: NonNullable<FindQuery["orderBy"]>): NodeQuery["orderBy"] {
  const order = typeof orderBy === "string" ? { property: orderBy } : orderBy;
  return { ...order, property: storedName(order.property) };
}

/**
 * Converts a filter condition's property name and JavaScript values to the JSON encoding used in
 * storage.
 */
function toCondition({ property, ...values }: Condition): StoredCondition {
  const given = Object.entries(values).filter(([, value]) => value !== undefined);
  const isMixed = given.length > 1 && "value" in Object.fromEntries(given);
  if (given.length > 0 && !isMixed)
    return { property: storedName(property), ...toStored(Object.fromEntries(given)) };
  const message = `where: ${property} needs either value, or some of gt, gte, lt and lte`;
  throw new ReplicationError("INVALID", message, { field: "where" });
}

type StoredCondition = PropertyRange & { readonly value?: PropertyValue };

const isEquality = (
  condition: StoredCondition,
): condition is StoredCondition & { readonly value: PropertyValue } => "value" in condition;

export function toStored(parameters: Parameters): JsonObject {
  const copy = isPlainObject(Object(parameters)) ? copyIfStored(parameters) : undefined;
  return (copy as JsonObject) ?? toStoredMap(fromPlain(parameters, "parameters") as ValueMap);
}

import type { ActivityRow, FunctionContext } from "../functions/function.ts";
import { packItems } from "../types/arrays.ts";
import { DATABASE_OID, USER_OID } from "./oids.ts";
import { type CatalogTable, catalogTable, type Row, toCells } from "./tables.ts";

export const ACTIVITY_TABLE = catalogTable("pg_catalog", "pg_stat_activity") as CatalogTable;

/** Reads `pg_stat_activity` from the function `_stat_activity`, which returns `activityJson`. */
export const ACTIVITY_SQL = `SELECT ${ACTIVITY_TABLE.columns
  .map((_, at) => `json_extract(r.value, '$[${at}]') AS c${at + 1}`)
  .join(", ")} FROM json_each(_stat_activity()) r`;

/** The rows of `pg_stat_activity`, as a JSON array of arrays. */
export const activityJson = (context: FunctionContext): string =>
  packItems(context.activity().map((row) => toCells(ACTIVITY_TABLE, columnsOf(row, context))));

const micros = (ms: number | null): bigint | null =>
  ms === null ? null : BigInt(Math.round(ms * 1_000));

function columnsOf(row: ActivityRow, { database, user }: FunctionContext): Row {
  const isIdle = row.state !== "active";
  return {
    datid: DATABASE_OID,
    datname: database,
    pid: row.processId ?? null,
    // `pg_roles` lists only the current user.
    usesysid: row.user === user ? USER_OID : null,
    usename: row.user,
    application_name: row.applicationName ?? "",
    ...clientOf(row.address),
    backend_start: micros(row.startedMs),
    xact_start: micros(row.transactionStartedMs),
    query_start: micros(row.statementStartedMs),
    state_change: micros(row.stateChangedMs),
    wait_event_type: row.isWaiting ? "Lock" : isIdle ? "Client" : null,
    wait_event: isIdle ? "ClientRead" : null,
    state: row.state,
    query: row.statement,
    backend_type: row.protocol === "sql" ? "client backend" : `${row.protocol} client`,
  };
}

function clientOf(address: string | undefined): Row {
  if (address === undefined) return {};
  const [, bracketed, plain, port] = /^(?:\[(.*)\]|([^:]*)):(\d+)$/.exec(address) ?? [];
  return {
    client_addr: bracketed ?? plain ?? address,
    client_port: port === undefined ? null : Number(port),
  };
}

import { READ_LEVELS } from "../../../replication/replicator.ts";
import { parseSearchPath } from "../catalog/search-path.ts";
import { SqlError } from "../errors.ts";
import { INTERVAL_STYLES } from "../temporal/style.ts";
import { ENCODINGS_HINT, encodingNamed } from "../types/encodings.ts";
import {
  boolean,
  constant,
  enumeration,
  integer,
  invalidValue,
  type Parameter,
  quantity,
  real,
  restricted,
  string,
} from "./parameter.ts";
import { missingParameter } from "./postgres-parameters.ts";
import { canonicalDateStyle, canonicalTimeZone } from "./temporal.ts";

export const ISOLATION_LEVELS: readonly string[] = [
  "read committed",
  "read uncommitted",
  "repeatable read",
  "serializable",
];

export const TIMEOUTS = [
  "statement_timeout",
  "lock_timeout",
  "idle_in_transaction_session_timeout",
  "idle_session_timeout",
] as const;

/** The read level of a session. Its default is the node's. */
export const READ_CONSISTENCY = "nornic.read_consistency";

const words = (text: string): readonly string[] => text.split(/\s+/);

const IMPLEMENTED: readonly Parameter[] = [
  string("application_name", ""),
  string("client_encoding", "UTF8", (value) => {
    const encoding = encodingNamed(value);
    if (encoding === undefined) throw invalidValue("client_encoding", value, ENCODINGS_HINT);
    return encoding.name;
  }),
  enumeration(
    "client_min_messages",
    ...words("notice debug debug5 debug4 debug3 debug2 debug1 log info warning error"),
  ),
  string("search_path", "public", (value) => {
    if (parseSearchPath(value) !== undefined) return value;
    throw invalidValue("search_path", value, "List syntax is invalid.");
  }),
  string("DateStyle", "ISO, MDY", canonicalDateStyle),
  enumeration("IntervalStyle", ...INTERVAL_STYLES),
  string("TimeZone", "UTC", canonicalTimeZone),
  integer("extra_float_digits", 1, -15, 3),
  enumeration("bytea_output", "hex", "escape"),
  boolean("transaction_read_only", false),
  boolean("default_transaction_read_only", false),
  enumeration("transaction_isolation", ...ISOLATION_LEVELS),
  enumeration("default_transaction_isolation", ...ISOLATION_LEVELS),
  enumeration(READ_CONSISTENCY, ...READ_LEVELS),
  ...TIMEOUTS.map((name) => quantity(name, "0", "ms")),
];

const C_LOCALE = /^(|POSIX|C\.utf-?8)$/i;
const ENGLISH_LOCALE = /^(|POSIX|(C|en_US)(\.utf-?8)?)$/i;

/** Parameters whose other values would change an answer, and are not implemented. */
const RESTRICTED: readonly Parameter[] = [
  restricted(boolean("standard_conforming_strings", true)),
  restricted(boolean("array_nulls", true)),
  restricted(boolean("transform_null_equals", false)),
  restricted(boolean("quote_all_identifiers", false)),
  restricted(boolean("exit_on_error", false)),
  restricted(boolean("default_with_oids", false)),
  restricted(enumeration("backslash_quote", "safe_encoding", "on", "off"), /^on$/),
  restricted(enumeration("session_replication_role", "origin", "replica", "local"), /^local$/),
  restricted(string("role", "none")),
  restricted(string("timezone_abbreviations", "Default")),
  restricted(string("default_table_access_method", "heap")),
  restricted(string("default_tablespace", ""), /^pg_default$/),
  restricted(string("temp_tablespaces", ""), /^pg_default$/),
  restricted(string("lc_monetary", "C"), C_LOCALE),
  ...words("lc_numeric lc_time lc_messages").map((name) =>
    restricted(string(name, "C"), ENGLISH_LOCALE),
  ),
  // Dumps of PostgreSQL 17 and later set it to 0.
  restricted(quantity("transaction_timeout", "0", "ms")),
];

const numbers = (text: string, define: (name: string, initial: number) => Parameter) =>
  words(text).map((pair) => define(pair.split("=")[0] as string, Number(pair.split("=")[1])));

/**
 * Parameters that cannot change an answer here: they tune PostgreSQL's planner, memory, logging or
 * sockets, or concern a feature that is rejected anyway.
 */
const WITHOUT_EFFECT: readonly Parameter[] = [
  ...words(`check_function_bodies escape_string_warning row_security synchronize_seqscans geqo jit
    parallel_leader_participation enable_async_append enable_bitmapscan enable_gathermerge
    enable_hashagg enable_hashjoin enable_incremental_sort enable_indexonlyscan enable_indexscan
    enable_material enable_memoize enable_mergejoin enable_nestloop enable_parallel_append
    enable_parallel_hash enable_partition_pruning enable_seqscan enable_sort enable_tidscan`).map(
    (name) => boolean(name, true),
  ),
  // DEFERRABLE waits for a safe snapshot, and SERIALIZABLE needs none here.
  ...words(`transaction_deferrable default_transaction_deferrable enable_partitionwise_aggregate
    enable_partitionwise_join log_duration log_lock_waits track_io_timing`).map((name) =>
    boolean(name, false),
  ),
  ...numbers(
    `default_statistics_target=100 effective_io_concurrency=1 from_collapse_limit=8 geqo_effort=5
    geqo_threshold=12 join_collapse_limit=8 maintenance_io_concurrency=10 max_parallel_workers=8
    max_parallel_maintenance_workers=2 max_parallel_workers_per_gather=2 tcp_keepalives_count=0
    vacuum_cost_limit=200 log_min_duration_statement=-1`,
    integer,
  ),
  ...numbers(
    `cpu_index_tuple_cost=0.005 cpu_operator_cost=0.0025 cpu_tuple_cost=0.01 seq_page_cost=1
    random_page_cost=4 cursor_tuple_fraction=0.1 hash_mem_multiplier=2 jit_above_cost=100000
    jit_inline_above_cost=500000 jit_optimize_above_cost=500000 parallel_setup_cost=1000
    parallel_tuple_cost=0.1`,
    real,
  ),
  quantity("work_mem", "4MB", "kB"),
  quantity("maintenance_work_mem", "64MB", "kB"),
  quantity("temp_buffers", "8MB", "8kB"),
  quantity("effective_cache_size", "4GB", "8kB"),
  quantity("min_parallel_index_scan_size", "512kB", "8kB"),
  quantity("min_parallel_table_scan_size", "8MB", "8kB"),
  quantity("vacuum_cost_delay", "0", "ms"),
  quantity("deadlock_timeout", "1s", "ms"),
  quantity("client_connection_check_interval", "0", "ms"),
  quantity("tcp_user_timeout", "0", "ms"),
  quantity("tcp_keepalives_idle", "0", "s"),
  quantity("tcp_keepalives_interval", "0", "s"),
  // A commit is always as durable as the replication mode makes it.
  enumeration("synchronous_commit", "on", "off", "local", "remote_write", "remote_apply"),
  enumeration("constraint_exclusion", "partition", "on", "off"),
  enumeration("force_parallel_mode", "off", "on", "regress"),
  enumeration("plan_cache_mode", "auto", "force_generic_plan", "force_custom_plan"),
  enumeration("default_toast_compression", "pglz", "lz4"),
  enumeration("password_encryption", "scram-sha-256", "md5"),
  enumeration("log_statement", "none", "ddl", "mod", "all"),
  enumeration("xmloption", "content", "document"),
  enumeration("xmlbinary", "base64", "hex"),
  string("default_text_search_config", "pg_catalog.simple"),
];

/** The connection replaces the first four values. */
const CONSTANTS: readonly Parameter[] = words(
  `server_version=15.0 server_version_num=150000 in_hot_standby=off session_authorization=
  server_encoding=UTF8 integer_datetimes=on is_superuser=off lc_collate=C lc_ctype=C.UTF-8
  max_identifier_length=63 max_index_keys=32 max_function_args=100 max_prepared_transactions=0
  block_size=8192`,
).map((pair) => constant(...(pair.split("=") as [string, string])));

/** All parameters, by lower-case name. */
export const PARAMETERS: ReadonlyMap<string, Parameter> = new Map(
  [...IMPLEMENTED, ...RESTRICTED, ...WITHOUT_EFFECT, ...CONSTANTS].map((parameter) => [
    parameter.name.toLowerCase(),
    parameter,
  ]),
);

const CUSTOM_NAME = /^[\p{L}_][\p{L}\p{N}_$]*(\.[\p{L}_][\p{L}\p{N}_$]*)+$/u;

/**
 * Validates a change of a parameter.
 * @param value - null resets the parameter
 * @param current - the value in effect
 * @returns the canonical form of the value
 * @throws SqlError for an unknown or constant parameter, or a value that is invalid or not supported
 */
export function canonicalSetting(
  name: string,
  value: string | null,
  current: string,
): string | null {
  const key = name.toLowerCase();
  const parameter = PARAMETERS.get(key);
  if (parameter === undefined) {
    if (CUSTOM_NAME.test(key)) return value;
    if (key.includes("."))
      throw new SqlError("42602", `invalid configuration parameter name "${name}"`);
    throw missingParameter(name);
  }
  if (parameter.parse !== undefined) return value === null ? null : parameter.parse(value, current);
  // Drivers send some constants back with the value that they expect.
  if (value?.toLowerCase() === current.toLowerCase()) return current;
  if (key !== "session_authorization")
    throw new SqlError("55P02", `parameter "${name}" cannot be changed`);
  if (value === null) return null;
  throw new SqlError("42501", `permission denied to set session authorization "${value}"`, {
    hint: "impersonation is not supported; connect as that user",
  });
}

/** The names through which SQL can reach state that differs between replicas. */

import { notReplicable } from "../errors.ts";
import { tableNames } from "./table-names.ts";
import { closingParenthesis, leadingWords, type Token } from "./tokens.ts";

const setOf = (names: string): ReadonlySet<string> => new Set(names.split(/\s+/));

export const TIME_FUNCTIONS = setOf("date time datetime julianday unixepoch strftime timediff");

export const LOCAL_FUNCTIONS = setOf(`total_changes sqlite_version sqlite_source_id fts5_source_id
  sqlite_compileoption_get sqlite_compileoption_used load_extension fts3_tokenizer`);

/** Pragmas that describe the schema. Their argument is a name, not a new value. */
export const SCHEMA_PRAGMAS = setOf(
  "table_info table_xinfo index_info index_xinfo index_list foreign_key_list foreign_key_check",
);
/** Like `SCHEMA_PRAGMAS`, but with a result that is local to a node. */
export const INSPECTING_PRAGMAS = setOf("integrity_check quick_check table_list");
/** Pragmas that only report a value if they have no argument. */
export const REPORTING_PRAGMAS = setOf(`auto_vacuum collation_list compile_options data_version
  database_list encoding foreign_keys freelist_count function_list journal_mode module_list
  page_count page_size pragma_list recursive_triggers schema_version`);
const OTHER_PRAGMAS = setOf(`optimize wal_checkpoint cache_size cache_spill max_page_count
  temp_store synchronous`);

export const INTERNAL_PREFIX = "_nornic_";
const LOCAL_TABLES = /^(dbstat|sqlite_(stat[1-4]|dbpage|temp_master|temp_schema))$/;
const INTERNAL_TABLES = /^_nornic_(state|requests|results|session|chunks|migrations)$/;

export const FILE_TABLE_PREFIX = "_nornic_file";
/**
 * It may be inside a quoted argument of a module, or follow the number of a parameter. A virtual
 * table's shadow tables extend its name, so no end is required either.
 */
export const FILE_TABLE = new RegExp(`(?<![a-z_$])${FILE_TABLE_PREFIX}`, "i");

/** FS-8: an application's files may hold its keys, which an injected query must not reach. */
export function findFileTable(tokens: readonly Token[]): Error | undefined {
  const named = tokens.filter(({ name }) => FILE_TABLE.test(name));
  const tables = named.length > 0 ? tableNames(tokens) : [];
  const token = named.find((one) => !one.isString || tables.includes(one));
  return (
    token && notReplicable(`the name ${token.name}`, `the prefix ${INTERNAL_PREFIX} is reserved`)
  );
}

function isLocalTable(name: string): boolean {
  if (!name.startsWith("pragma_")) return LOCAL_TABLES.test(name);
  const pragma = name.slice("pragma_".length);
  return [INSPECTING_PRAGMAS, REPORTING_PRAGMAS, OTHER_PRAGMAS].some((set) => set.has(pragma));
}

export function localValueError(feature: string): Error {
  return notReplicable(
    `${feature} in a write`,
    "it differs between nodes; pass the value as a parameter",
  );
}

/** The refusal at format level 8, where its text is a format. */
export function timeZoneError(modifier: string): Error {
  return notReplicable(
    `the modifier '${modifier}' in a write`,
    "it depends on each node's time zone; store UTC and convert in query()",
  );
}

/**
 * Finds a table that a write, a trigger or a view must not use.
 * @param tables - the tokens to read as table names. Format level 8 reads all of them so.
 */
export function findLocalTable(
  tokens: readonly Token[],
  tables = tableNames(tokens),
): Error | undefined {
  const candidates = new Set(
    tables.filter(({ name }) => INTERNAL_TABLES.test(name) || isLocalTable(name)),
  );
  for (const token of tokens) {
    const { name, isString } = token;
    if (name.startsWith(INTERNAL_PREFIX) && (!isString || candidates.has(token))) {
      return notReplicable(`the name ${name}`, `the prefix ${INTERNAL_PREFIX} is reserved`);
    }
    if (candidates.has(token)) return localValueError(name);
  }
  if (!tables.some(({ name }) => name === "sqlite_master" || name === "sqlite_schema")) return;
  const readsRootPage = tokens.some(
    ({ name, word }, at) => name === "rootpage" || (word === "*" && tokens[at - 1]?.word !== "("),
  );
  if (!readsRootPage) return undefined;
  return notReplicable("sqlite_schema.rootpage in a write", "select the other columns by name");
}

/**
 * Lists the calls of `LOCAL_FUNCTIONS` and the modifier 'localtime', in their order. A view may contain
 * them, for use in reads.
 */
export function localCalls(tokens: readonly Token[]): string[] {
  const found: string[] = [];
  if (leadingWords(tokens).startsWith("create view")) return found;
  let timeCallEnd = 0;
  for (const [at, { name, isString }] of tokens.entries()) {
    if (at < timeCallEnd && isString && name === "localtime") found.push(name);
    if (tokens[at + 1]?.word !== "(") continue;
    if (LOCAL_FUNCTIONS.has(name)) found.push(name);
    if (at > timeCallEnd && TIME_FUNCTIONS.has(name)) {
      timeCallEnd = closingParenthesis(tokens, at + 1);
    }
  }
  return found;
}

/** Finds a call among `localCalls` that would fail in every write. */
export function findLocalCall(calls: readonly string[]): Error | undefined {
  const name = calls.find((one) => LOCAL_FUNCTIONS.has(one));
  return name === undefined ? undefined : localValueError(`${name}()`);
}

/**
 * Several drivers close their stream after a statement, which discards `PRAGMA foreign_keys = OFF`.
 * The `DROP TABLE` of their table rebuild would then delete the rows that reference the table.
 */

import type { Client } from "../admin/listeners/access.js";
import { invalid } from "../sqlite/errors.js";
import type { ConnectionResult, SqlConnection } from "../sqlite/session/types.js";
import { targetsOf, verbOf } from "../sqlite/sql/classify.js";
import { tableNames } from "../sqlite/sql/table-names.js";
import { closingParenthesis, leadingWords, type Token } from "../sqlite/sql/tokens.js";
import type { BufferedFlags } from "./client-flags.js";

const REMEMBERED_MS = 600_000;
const GUARDED_MS = 86_400_000;
const HAS_DELETE_ACTION = `SELECT 1 FROM sqlite_schema s, pragma_foreign_key_list(s.name) k
  WHERE s.type = 'table' AND k."table" = ? COLLATE NOCASE
  AND k.on_delete NOT IN ('NO ACTION', 'RESTRICT') LIMIT 1`;
const HAS_UPDATE_ACTION = `SELECT 1 FROM sqlite_schema s, pragma_foreign_key_list(s.name) k, pragma_table_info(k."table") c
  WHERE s.type = 'table' AND k."table" = ? COLLATE NOCASE
  AND k.on_update NOT IN ('NO ACTION', 'RESTRICT') AND coalesce(c.name = k."to" COLLATE NOCASE, c.pk)
  AND lower(c.name) IN (SELECT value FROM json_each(?)) LIMIT 1`;

/**
 * The names of the flags are a stored format. Processes may share a name and an address, so `ON`
 * clears only `off`. A client may also have several addresses, so the other two omit the address.
 */
const offFlag = ({ principal, origin }: Client): string =>
  JSON.stringify(["off", principal.name, origin.address?.replace(/^::ffff:/, "")]);
const guardedFlag = ({ principal }: Client): string => JSON.stringify(["guarded", principal.name]);
/** The rows of the table have been copied, as a rebuild does before it drops one. */
const copiedFlag = ({ principal }: Client, table: string): string =>
  JSON.stringify(["copied", principal.name, table.slice(0, 200)]);

/** What a statement does that foreign keys, or a rebuild, depend on. */
interface Effects {
  readonly isDrop: boolean;
  readonly losesRows: string | undefined;
  readonly updates: { readonly table: string; readonly columns: readonly string[] } | undefined;
  readonly copies: readonly string[];
}

type Flags = ReadonlyMap<string, number>;

/** The clients that have recently closed a stream with foreign keys off. */
export class DiscardedPragmas {
  readonly #flags: BufferedFlags;

  constructor(flags: BufferedFlags) {
    this.#flags = flags;
  }

  /** A migration may outlast the first period, so its rebuilds stay guarded for a second one. */
  turnOff(client: Client): Promise<void> {
    this.#flags.set([
      [guardedFlag(client), REMEMBERED_MS + GUARDED_MS],
      [offFlag(client), REMEMBERED_MS],
    ]);
    return this.flush();
  }

  /** For a client that keeps its stream: writes at most once a minute. */
  async keepOff(client: Client): Promise<void> {
    const leftMs = (await this.#flags.read(false)).get(offFlag(client)) ?? 0;
    if (leftMs < 0.9 * REMEMBERED_MS) await this.turnOff(client);
  }

  async turnOn(client: Client): Promise<void> {
    if ((await this.#flags.read(false)).has(offFlag(client)))
      await this.#flags.clear(offFlag(client));
  }

  /** Replicates what `run` has recorded in a transaction. */
  flush(): Promise<void> {
    return this.#flags.flush();
  }

  /** @returns the client's flags if one of the statements must go through `run` */
  async guardOf(
    client: Client,
    statements: readonly (readonly Token[])[],
  ): Promise<Flags | undefined> {
    const all = statements.flatMap((tokens) => effectsOf(tokens) ?? []);
    if (all.length === 0) return undefined;
    const mayRebuild = all.some(({ isDrop, copies }) => isDrop || copies.length > 0);
    // Updates are frequent and lose no rows, so they skip the round trip to the leader.
    const flags = await this.#flags.read(
      mayRebuild || all.some(({ losesRows }) => losesRows !== undefined),
    );
    return flags.has(offFlag(client)) || (mayRebuild && flags.has(guardedFlag(client)))
      ? flags
      : undefined;
  }

  /**
   * Runs a statement of such a client. Foreign keys stay enforced, except for `DROP TABLE`. A
   * statement that might cascade unintentionally is refused.
   */
  async run(
    { client, connection, flags }: { client: Client; connection: SqlConnection; flags: Flags },
    statement: readonly Token[],
    run: () => Promise<ConnectionResult>,
  ): Promise<ConnectionResult> {
    const { isDrop, losesRows, updates, copies } = effectsOf(statement) as Effects;
    const isOff = flags.has(offFlag(client));
    const copied = copiedFlag(client, losesRows ?? "");
    const dropsCopied = isDrop && flags.has(copied);
    const suspends = isOff && isDrop && connection.isAutocommit;
    if (!suspends && losesRows !== undefined && (isOff || dropsCopied))
      await checkNoCascade(connection, HAS_DELETE_ACTION, losesRows);
    if (isOff && updates !== undefined)
      await checkNoCascade(
        connection,
        HAS_UPDATE_ACTION,
        updates.table,
        JSON.stringify(updates.columns),
      );
    const names = copies
      .map((table) => copiedFlag(client, table))
      .filter((name) => (flags.get(name) ?? 0) < GUARDED_MS / 2);
    this.#flags.set(names.map((name) => [name, GUARDED_MS]));
    if (connection.isAutocommit) await this.flush();
    if (suspends) await connection.execute("PRAGMA foreign_keys = OFF");
    const result = await run().finally(
      () => suspends && connection.execute("PRAGMA foreign_keys = ON"),
    );
    // The statement has succeeded, and a flag that remains only refuses a later one.
    if (dropsCopied && connection.isAutocommit) await this.#flags.clear(copied).catch(() => {});
    return result;
  }
}

function effectsOf(statement: readonly Token[]): Effects | undefined {
  const verb = verbOf(statement);
  if (!/^(insert|replace|update|delete|create|drop)$/.test(verb)) return undefined;
  const tokens = statement.filter(({ word }) => word !== ";");
  const losesRows = tableLosingRows(tokens);
  const copies = copiedTables(tokens);
  const columns = verb === "create" ? [] : assignedColumns(tokens);
  const updates = columns.length === 0 ? undefined : { table: targetsOf(tokens)[0] ?? "", columns };
  if (losesRows === undefined && updates === undefined && copies.length === 0) return undefined;
  return { isDrop: verb === "drop", losesRows, updates, copies };
}

/** The columns that an UPDATE or an upsert sets. */
function assignedColumns(tokens: readonly Token[]): string[] {
  const columns: string[] = [];
  const first = tokens.findIndex(({ word }) => word === "set");
  for (let at = first + 1; first >= 0 && at < tokens.length; at += 1) {
    const last = tokens[at]?.word === "(" ? closingParenthesis(tokens, at) : at;
    if (/^(set|,)$/.test(tokens[at - 1]?.word ?? "") && tokens[last + 1]?.word === "=")
      for (const { name } of tokens.slice(at, last + 1)) columns.push(name);
    at = last;
  }
  return columns;
}

async function checkNoCascade(
  connection: SqlConnection,
  query: string,
  table: string,
  ...more: string[]
): Promise<void> {
  if ((await connection.execute(query, [table, ...more])).rows.length === 0) return;
  throw invalid(
    `the statement was not run: it would cascade from ${table}, because PRAGMA foreign_keys = OFF ended when the driver closed its stream. Send the statement in one script after PRAGMA foreign_keys = OFF, or after ON to cascade; or use migrate()`,
  );
}

function copiedTables(tokens: readonly Token[]): string[] {
  const at = tokens.findIndex(({ word }) => word === "select");
  const writesRows =
    /^(insert|replace)$/.test(verbOf(tokens)) || leadingWords(tokens).startsWith("create table");
  return at >= 0 && writesRows ? tableNames(tokens.slice(at)).map(({ name }) => name) : [];
}

function tableLosingRows(tokens: readonly Token[]): string | undefined {
  if (leadingWords(tokens).startsWith("drop table")) return tokens.at(-1)?.name;
  const verb = verbOf(tokens);
  const at = tokens.findIndex(({ word }) => word === verb);
  if (verb === "delete") return tokens[tokens[at + 3]?.word === "." ? at + 4 : at + 2]?.name;
  return verb === "replace" || tokens[at + 2]?.word === "replace"
    ? targetsOf(tokens)[0]
    : undefined;
}

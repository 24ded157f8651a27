/**
 * Several drivers close their stream after a statement, which discards `PRAGMA foreign_keys = OFF`.
 * The `DROP TABLE` of their table rebuild would then delete the rows that reference the table.
 */

import type { Client } from "../admin/listeners/access.ts";
import { ReplicationError } from "../replication/errors.ts";
import type {
  ConnectionResult,
  ListenerConnection,
  SqlConnection,
} from "../sqlite/api/connection.ts";
import { invalid } from "../sqlite/errors.ts";
import { verbOf } from "../sqlite/sql/classify.ts";
import { tableNames } from "../sqlite/sql/table-names.ts";
import { leadingWords, type Token } from "../sqlite/sql/tokens.ts";
import {
  findCascade,
  isReferenced,
  type SchemaQuery,
  type TableWrite,
  tableWriteOf,
} from "./cascades.ts";
import type { BufferedFlags } from "./client-flags.ts";

const WRITING = /^(insert|replace|update|delete|create|alter|drop)$/;
const REMEMBERED_MS = 600_000;
const GUARDED_MS = 86_400_000;

/**
 * The names of the flags are a stored format. Processes may share a name and an address, so `ON`
 * clears only `off` and `legacy`. A client may also have several addresses, so the other two omit
 * the address.
 */
const addressFlag = (kind: string, { principal, origin }: Client): string =>
  JSON.stringify([kind, principal.name, origin.address?.replace(/^::ffff:/, "")]);
const offFlag = (client: Client): string => addressFlag("off", client);
/** The stream that set `off` also had `legacy_alter_table` on. */
const legacyFlag = (client: Client): string => addressFlag("legacy", client);
const guardedFlag = ({ principal }: Client): string => JSON.stringify(["guarded", principal.name]);
/** The rows of the table have been copied, as a rebuild does before it drops one. */
const copiedFlag = ({ principal }: Client, table: string): string =>
  JSON.stringify(["copied", principal.name, table.slice(0, 200)]);

export type Flags = ReadonlyMap<string, number>;

/** The clients that have recently closed a stream with foreign keys off. */
export class DiscardedPragmas {
  readonly #flags: BufferedFlags;

  constructor(flags: BufferedFlags) {
    this.#flags = flags;
  }

  /** A migration may outlast the first period, so its rebuilds stay guarded for a second one. */
  turnOff(client: Client, copied: readonly string[] = [], isLegacy = false): Promise<void> {
    if (isLegacy) this.#flags.set([[legacyFlag(client), REMEMBERED_MS]]);
    this.#flags.set([
      ...copied.map((table) => [copiedFlag(client, table), GUARDED_MS] as const),
      [guardedFlag(client), REMEMBERED_MS + GUARDED_MS],
      [offFlag(client), REMEMBERED_MS],
    ]);
    return this.flush();
  }

  /** For a client that keeps its stream: writes at most once a minute. */
  async keepOff(client: Client): Promise<void> {
    const leftMs = (await this.#flags.read("available")).get(offFlag(client)) ?? 0;
    if (leftMs < 0.9 * REMEMBERED_MS) await this.turnOff(client);
  }

  async turnOn(client: Client): Promise<void> {
    const flags = await this.#flags.read("available");
    for (const name of [legacyFlag(client), offFlag(client)])
      if (flags.has(name)) await this.#flags.clear(name);
  }

  /** Replicates what `run` has recorded in a transaction. */
  flush(): Promise<void> {
    return this.#flags.flush();
  }

  /** @returns the client's flags if one of the statements must go through `run` */
  async guardOf(
    client: Client,
    connection: SqlConnection,
    statements: readonly (readonly Token[])[],
  ): Promise<Flags | undefined> {
    if (!statements.some((tokens) => WRITING.test(verbOf(tokens)))) return undefined;
    const flags = await this.#flags.read("acknowledged");
    if (flags.size === 0) return undefined;
    const isOff = flags.has(offFlag(client));
    if (!isOff && !flags.has(guardedFlag(client))) return undefined;
    if (statements.some((one) => verbOf(one) === "drop" || copiedTables(one).length > 0))
      return flags;
    if (!isOff) return undefined;
    // The present schema says nothing about the statements that follow a change of it.
    if (statements.some((one) => /^(create|alter)$/.test(verbOf(one)))) return flags;
    const writes = statements.flatMap((tokens) => tableWriteOf(tokens) ?? []);
    return (await findCascade(queryOn(connection), writes)) === undefined ? undefined : flags;
  }

  /**
   * Runs a statement of such a client. Foreign keys stay enforced, except for `DROP TABLE`. A
   * statement that might cascade unintentionally is refused.
   */
  async run(
    { client, connection, flags }: { client: Client; connection: ListenerConnection; flags: Flags },
    statement: readonly Token[],
    run: () => Promise<ConnectionResult>,
  ): Promise<ConnectionResult> {
    const write = tableWriteOf(statement);
    const isDrop = write?.verb === "drop";
    const isOff = flags.has(offFlag(client));
    const copied = copiedFlag(client, write?.table ?? "");
    const dropsCopied = isDrop && flags.has(copied);
    const suspends = isOff && isDrop && connection.isAutocommit;
    if (!suspends && write !== undefined && (isOff || dropsCopied))
      await checkNoCascade(connection, write);
    if (isOff) await checkRename(connection, statement, flags.has(legacyFlag(client)));
    const names = copiedTables(statement)
      .map((table) => copiedFlag(client, table))
      .filter((name) => (flags.get(name) ?? 0) < GUARDED_MS / 2);
    this.#flags.set(names.map((name) => [name, GUARDED_MS]));
    if (connection.isAutocommit) await this.flush();
    const runSuspended = async (): Promise<ConnectionResult> => {
      await connection.execute("PRAGMA foreign_keys = OFF");
      return run().finally(() => connection.execute("PRAGMA foreign_keys = ON"));
    };
    // A repeated request gets its first result only with the pragma that the first attempt had.
    const repeatSuspended = (error: unknown): Promise<ConnectionResult> => {
      if (isDrop && error instanceof ReplicationError && error.code === "KEY_REUSED")
        return runSuspended();
      throw error;
    };
    const result = await (suspends ? runSuspended() : run().catch(repeatSuspended));
    // The statement has succeeded, and a flag that remains only refuses a later one.
    if (dropsCopied && connection.isAutocommit) await this.#flags.clear(copied).catch(() => {});
    return result;
  }
}

function queryOn(connection: SqlConnection): SchemaQuery {
  return async (sql, params) => (await connection.execute(sql, params)).rows;
}

/** SQLite redirects the references to a renamed table, unless both pragmas are in effect. */
async function checkRename(
  connection: ListenerConnection,
  tokens: readonly Token[],
  wasLegacy: boolean,
): Promise<void> {
  if (tokens[0]?.word !== "alter") return;
  if (!wasLegacy && !connection.save().toggled.includes("legacy_alter_table")) return;
  const table = tokens.find(
    (_, at) => tokens[at + 1]?.word === "rename" && tokens[at + 2]?.word === "to",
  )?.name;
  if (table === undefined || !(await isReferenced(queryOn(connection), table))) return;
  throw invalid(
    `the statement was not run: it would redirect the references to ${table}, because PRAGMA foreign_keys = OFF ended when the driver closed its stream. Send it in one script after the pragmas foreign_keys and legacy_alter_table`,
  );
}

async function checkNoCascade(connection: SqlConnection, write: TableWrite): Promise<void> {
  const table = await findCascade(queryOn(connection), [write]);
  if (table === undefined) return;
  throw invalid(
    `the statement was not run: it would cascade from ${table}, because PRAGMA foreign_keys = OFF ended when the driver closed its stream. Send the statement in one script after PRAGMA foreign_keys = OFF, or after ON to cascade; or use migrate()`,
  );
}

export function copiedTables(tokens: readonly Token[]): string[] {
  const at = tokens.findIndex(({ word }) => word === "select");
  const writesRows =
    /^(insert|replace)$/.test(verbOf(tokens)) || leadingWords(tokens).startsWith("create table");
  return at >= 0 && writesRows ? tableNames(tokens.slice(at)).map(({ name }) => name) : [];
}

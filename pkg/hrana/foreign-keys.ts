/**
 * Several drivers close their stream after a statement, which discards `PRAGMA foreign_keys = OFF`.
 * The `DROP TABLE` of their table rebuild would then delete the rows that reference the table.
 */

import type { Client } from "../admin/listeners/access.js";
import { invalid } from "../sqlite/errors.js";
import type { ConnectionResult, SqlConnection } from "../sqlite/session/types.js";
import { verbOf } from "../sqlite/sql/classify.js";
import { tableNames } from "../sqlite/sql/table-names.js";
import { leadingWords, type Token } from "../sqlite/sql/tokens.js";
import { findCascade, type TableWrite, tableWriteOf } from "./cascades.js";
import type { BufferedFlags } from "./client-flags.js";

const WRITING = /^(insert|replace|update|delete|create|drop)$/;
const REMEMBERED_MS = 600_000;
const GUARDED_MS = 86_400_000;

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
    const leftMs = (await this.#flags.read("available")).get(offFlag(client)) ?? 0;
    if (leftMs < 0.9 * REMEMBERED_MS) await this.turnOff(client);
  }

  async turnOn(client: Client): Promise<void> {
    if ((await this.#flags.read("available")).has(offFlag(client)))
      await this.#flags.clear(offFlag(client));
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
    return (await cascadeOf(connection, writes)) === undefined ? undefined : flags;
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
    const write = tableWriteOf(statement);
    const isDrop = write?.verb === "drop";
    const isOff = flags.has(offFlag(client));
    const copied = copiedFlag(client, write?.table ?? "");
    const dropsCopied = isDrop && flags.has(copied);
    const suspends = isOff && isDrop && connection.isAutocommit;
    if (!suspends && write !== undefined && (isOff || dropsCopied))
      await checkNoCascade(connection, write);
    const names = copiedTables(statement)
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

function cascadeOf(
  connection: SqlConnection,
  writes: readonly TableWrite[],
): Promise<string | undefined> {
  return findCascade(async (sql, params) => (await connection.execute(sql, params)).rows, writes);
}

async function checkNoCascade(connection: SqlConnection, write: TableWrite): Promise<void> {
  const table = await cascadeOf(connection, [write]);
  if (table === undefined) return;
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

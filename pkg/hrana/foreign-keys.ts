/**
 * Several drivers close their stream after a statement, which discards `PRAGMA foreign_keys = OFF`.
 * The `DROP TABLE` of their table rebuild would then delete the rows that reference the table.
 */

import type { Cancel, Timers } from "../runtime/index.js";
import { invalid } from "../sqlite/errors.js";
import type { ConnectionResult, SqlConnection } from "../sqlite/session/types.js";
import { targetsOf, verbOf } from "../sqlite/sql/classify.js";
import { StatementCache } from "../sqlite/sql/statement-cache.js";
import { tableNames } from "../sqlite/sql/table-names.js";
import { leadingWords, type Token } from "../sqlite/sql/tokens.js";
import type { Client } from "./access.js";

const REMEMBERED_MS = 600_000;
const GUARDED_MS = 86_400_000;
const HAS_DELETE_ACTION = `SELECT 1 FROM sqlite_schema s, pragma_foreign_key_list(s.name) k
  WHERE s.type = 'table' AND k."table" = ? COLLATE NOCASE
  AND k.on_delete NOT IN ('NO ACTION', 'RESTRICT') LIMIT 1`;

const keyOf = ({ principal, origin }: Client): string => `${origin.address} ${principal.name}`;

/** Processes may share a name and an address, so it is unknown which of them sends a statement. */
interface Discarded {
  /** False after `foreign_keys = ON`, which another process may have sent when it connected. */
  isOff: boolean;
  /** The tables whose rows have been copied since, as a rebuild does before it drops one. */
  readonly copied: StatementCache<true>;
  cancelExpiry?: Cancel;
}

/** The clients that have recently closed a stream with foreign keys off. */
export class DiscardedPragmas {
  readonly #timers: Timers;
  readonly #clients = new Map<string, Discarded>();

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  has(client: Client): boolean {
    return this.#clients.has(keyOf(client));
  }

  add(client: Client): void {
    const discarded = this.#clients.get(keyOf(client)) ?? {
      isOff: true,
      copied: new StatementCache(),
    };
    discarded.isOff = true;
    this.#remember(keyOf(client), discarded);
  }

  turnOn(client: Client): void {
    const discarded = this.#clients.get(keyOf(client));
    if (discarded !== undefined) discarded.isOff = false;
  }

  /**
   * Runs a statement of such a client. Foreign keys stay enforced, except for `DROP TABLE`. A
   * statement that might cascade unintentionally is refused.
   */
  async run(
    client: Client,
    connection: SqlConnection,
    statement: readonly Token[],
    run: () => Promise<ConnectionResult>,
  ): Promise<ConnectionResult> {
    const { isOff, copied } = this.#clients.get(keyOf(client)) as Discarded;
    const tokens = statement.filter(({ word }) => word !== ";");
    const isDrop = leadingWords(tokens).startsWith("drop table");
    const table = tableLosingRows(tokens);
    const suspends = isOff && isDrop && connection.isAutocommit;
    if (suspends) await connection.execute("PRAGMA foreign_keys = OFF");
    else if (table !== undefined && (isOff || (isDrop && copied.has(table))))
      await checkNoCascade(connection, table);
    const result = await run().finally(
      () => suspends && connection.execute("PRAGMA foreign_keys = ON"),
    );
    if (isDrop) copied.delete(table as string);
    for (const name of copiedTables(tokens)) copied.add(name, true);
    return result;
  }

  close(): void {
    for (const { cancelExpiry } of this.#clients.values()) cancelExpiry?.();
  }

  /** A migration may outlast the first period, so its rebuilds stay guarded for a second one. */
  #remember(key: string, discarded: Discarded): void {
    discarded.cancelExpiry?.();
    this.#clients.set(key, discarded);
    discarded.cancelExpiry = this.#timers.after(REMEMBERED_MS, () => {
      discarded.isOff = false;
      discarded.cancelExpiry = this.#timers.after(GUARDED_MS, () => this.#clients.delete(key));
    });
  }
}

async function checkNoCascade(connection: SqlConnection, table: string): Promise<void> {
  if ((await connection.execute(HAS_DELETE_ACTION, [table])).rows.length === 0) return;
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

/**
 * Several drivers close their stream after a statement, which discards `PRAGMA foreign_keys = OFF`.
 * The `DROP TABLE` of their table rebuild would then delete the rows that reference the table.
 */

import type { Cancel, Timers } from "../runtime/index.js";
import { invalid } from "../sqlite/errors.js";
import type { ConnectionResult, SqlConnection } from "../sqlite/session/types.js";
import { targetsOf, verbOf } from "../sqlite/sql/classify.js";
import { leadingWords, type Token } from "../sqlite/sql/tokens.js";
import type { Client } from "./access.js";

const REMEMBERED_MS = 600_000;
const HAS_DELETE_ACTION = `SELECT 1 FROM sqlite_schema s, pragma_foreign_key_list(s.name) k
  WHERE s.type = 'table' AND k."table" = ? COLLATE NOCASE
  AND k.on_delete NOT IN ('NO ACTION', 'RESTRICT') LIMIT 1`;

const keyOf = ({ principal, origin }: Client): string => `${origin.address} ${principal.name}`;

/** The clients that have closed a stream with foreign keys off, and have not turned them on since. */
export class DiscardedPragmas {
  readonly #timers: Timers;
  readonly #expiries = new Map<string, Cancel>();

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  has(client: Client): boolean {
    return this.#expiries.has(keyOf(client));
  }

  add(client: Client): void {
    this.delete(client);
    this.#expiries.set(
      keyOf(client),
      this.#timers.after(REMEMBERED_MS, () => this.delete(client)),
    );
  }

  delete(client: Client): void {
    this.#expiries.get(keyOf(client))?.();
    this.#expiries.delete(keyOf(client));
  }

  close(): void {
    for (const cancel of this.#expiries.values()) cancel();
  }
}

/**
 * Runs a statement of such a client. Other processes may share its name and address, so foreign keys
 * stay enforced, except for `DROP TABLE`. A statement that might cascade unintentionally is refused.
 */
export async function runWithoutCascade(
  connection: SqlConnection,
  tokens: readonly Token[],
  run: () => Promise<ConnectionResult>,
): Promise<ConnectionResult> {
  if (leadingWords(tokens).startsWith("drop table") && connection.isAutocommit) {
    await connection.execute("PRAGMA foreign_keys = OFF");
    return run().finally(() => connection.execute("PRAGMA foreign_keys = ON"));
  }
  const table = tableLosingRows(tokens.filter(({ word }) => word !== ";"));
  if (
    table === undefined ||
    (await connection.execute(HAS_DELETE_ACTION, [table])).rows.length === 0
  )
    return run();
  throw invalid(
    `the statement was not run: it would cascade from ${table}, because PRAGMA foreign_keys = OFF ended when the driver closed its stream. Send both in one script, or use migrate(); to cascade, send PRAGMA foreign_keys = ON`,
  );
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

/** The internal tables. They are in the application's file, so that both commit together. */

import { NO_POSITION, type Position } from "../../base/index.ts";
import { LEVEL_NEWEST } from "../../replication/ports/format-level.ts";
import { StateMachineError } from "../../replication/ports/index.ts";
import type { VersionedFormat } from "../../state-machine/versions.ts";
import type { ClientFlags } from "../format/client-flags.ts";
import type { FileTotals } from "../format/files.ts";
import type { ServedList } from "../format/served-list.ts";
import { INTERNAL_PREFIX } from "../sql/local-state.ts";
import { quoteName } from "../sql/tokens.ts";
import { type Connection, selectColumn } from "./connection.ts";

const LAYOUT = 1;
const FIRST_LEVEL = 8;

/** The JSON in `_nornic_state`. */
export interface Metadata {
  readonly layout: number;
  position: Position;
  /** The index and the timestamp of the last command. */
  commandIndex: number;
  timestampMs: number;
  level: number;
  /** The version of the transaction functions that is in force. */
  version: number;
  /** The names of the transaction functions of each version. */
  functions: Readonly<Record<number, readonly string[]>>;
  lastInsertRowid: string;
  changes: number;
  /** The latest timestamp that has left the idempotency window. */
  horizonMs: number;
  /** The total length of all results ever added to `_nornic_results`. */
  resultChars: number;
  /**
   * Checksums of the results, and of the statements of transaction functions, since the last
   * verification marker and in the interval before it. A sample of rows could miss their effects.
   */
  trace: number;
  markedTrace: number;
  /** The adoption in progress. */
  upload: { readonly checksum: string; readonly chunks: number; readonly atMs: number } | null;
  clientFlags?: ClientFlags;
  /** The checksum of the adopted file. */
  adopted: string | null;
  /** The last import that has begun. `writeIndex` is the last command before it that was not one of an import. */
  staging?:
    | {
        readonly id: string;
        readonly chunks: number;
        /** Of its last entry. */
        readonly index: number;
        readonly writeIndex: number;
        /** Why the chunks cannot be installed. */
        readonly defect?: string;
      }
    | undefined;
  /** From level 13: the last command that may have changed what an export holds. */
  writeIndex?: number;
  /** The last import that was installed. */
  imported?: { readonly id: string; readonly index: number };
  /** The last executed command that a deferred foreign key failed at its commit. */
  failedCommitIndex?: number;
  /** Present once the tables of the application's files exist. */
  files?: FileTotals;
  /** From level 14: what the last instances of an application have replicated, newest first. */
  servedLists?: readonly ServedList[];
}

const INITIAL: Metadata = {
  layout: LAYOUT,
  position: NO_POSITION,
  commandIndex: 0,
  timestampMs: 0,
  level: FIRST_LEVEL,
  version: 1,
  functions: {},
  lastInsertRowid: "0",
  changes: 0,
  horizonMs: 0,
  resultChars: 0,
  trace: 0,
  markedTrace: 0,
  upload: null,
  adopted: null,
};

const TABLES: Readonly<Record<string, string>> = {
  _nornic_state: "json TEXT",
  _nornic_requests: "log_index INTEGER PRIMARY KEY, id TEXT, at_ms INTEGER, code TEXT, result",
  _nornic_results: "end_offset INTEGER PRIMARY KEY, result TEXT",
  _nornic_session: "id INTEGER PRIMARY KEY",
  _nornic_chunks: "number INTEGER PRIMARY KEY, bytes BLOB",
};

/** A file that was a replica before keeps only its record of migrations. */
export function createInternalTables(connection: Connection): void {
  connection.transaction(() => {
    for (const [name, columns] of Object.entries(TABLES)) {
      connection.exec(`DROP TABLE IF EXISTS ${name}; CREATE TABLE ${name} (${columns})`);
    }
    connection.exec(
      "CREATE TABLE IF NOT EXISTS _nornic_migrations (number INTEGER PRIMARY KEY, checksum TEXT)",
    );
    connection.prepare("INSERT INTO _nornic_state VALUES (?)").run(JSON.stringify(INITIAL));
  })();
}

export function readMetadata(connection: Connection): Metadata {
  const [json = "{}"] = selectColumn<string>(connection, "SELECT json FROM _nornic_state");
  const metadata = JSON.parse(json) as Metadata;
  if (metadata.layout === LAYOUT) return metadata;
  throw new StateMachineError(
    "STORAGE_FAILED",
    `${connection.name} has layout ${metadata.layout}, and this release reads ${LAYOUT}: use the release that wrote it`,
  );
}

/** The checksums of the applied migrations, in order. */
export function appliedMigrations(connection: Connection): string[] {
  return selectColumn(connection, "SELECT checksum FROM _nornic_migrations ORDER BY number");
}

export function formatOf(metadata: Metadata, newestVersion: number): VersionedFormat {
  const { level, version, commandIndex } = metadata;
  return {
    level,
    newest: LEVEL_NEWEST,
    version,
    newestVersion,
    isEmpty: commandIndex === 0,
  };
}

/** Makes a copy of the replica a plain database. */
export function dropInternalTables(copy: Connection): void {
  const query = "SELECT name FROM sqlite_schema WHERE type = 'table' AND name GLOB ?";
  const drops = selectColumn<string>(copy, query, `${INTERNAL_PREFIX}*`).map(
    (name) => `DROP TABLE ${quoteName(name)};`,
  );
  // The tables hold the results of recent writes, which must not remain in free pages.
  copy.exec(`PRAGMA secure_delete = ON; BEGIN; ${drops.join("")} COMMIT`);
}

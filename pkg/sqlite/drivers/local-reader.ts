import { notReplicable } from "../errors.ts";
import { type Connection, connect, type Statement } from "../file/connection.ts";
import { readMetadata } from "../file/metadata.ts";
import { LOCAL_RULES } from "../format/local-rules.ts";
import { NEW_STATE } from "./protocol.ts";
import { fileReplaced, type ReplicaFile } from "./replica-file.ts";

/** A handle's read-only connection in the application's thread. Use it while the file is held. */
export class LocalReader {
  state = NEW_STATE;
  /** Each ends an iterator or a backup, before the connection closes. */
  readonly dependents = new Set<() => void>();
  readonly #file: ReplicaFile;
  readonly #definitions = new Map<string, (connection: Connection) => void>();
  #pinnedIndex: number | undefined;
  #open: { readonly connection: Connection; readonly probe: Statement } | undefined;

  constructor(file: ReplicaFile) {
    this.#file = file;
  }

  get connection(): Connection {
    if (this.#open !== undefined) return this.#open.connection;
    const connection = connect(this.#file.path, "read");
    // Writes are only compiled here, and the leader checks their foreign keys.
    connection.pragma("foreign_keys = OFF");
    connection.function("last_insert_rowid", () => this.state.lastInsertRowid);
    connection.function("changes", () => BigInt(this.state.changes));
    connection.function("total_changes", () => {
      throw notReplicable("total_changes()", "use changes()");
    });
    for (const define of this.#definitions.values()) define(connection);
    this.#open = { connection, probe: connection.prepare("SELECT 1 FROM sqlite_schema LIMIT 0") };
    this.#file.connections.add(this.close);
    if (!this.#file.isReplaced) return connection;
    // The connection may have one file with the WAL file of another.
    this.close();
    throw fileReplaced();
  }

  /** False again once the node has recalled its file. */
  get isPinned(): boolean {
    return this.#open?.connection.inTransaction === true;
  }

  /** @returns the last command of the snapshot; undefined if the file has changed since `readIndex` */
  pin(): number | undefined {
    if (this.isPinned) return this.#pinnedIndex;
    this.#pinnedIndex = undefined;
    try {
      const file = readMetadata(this.connection.exec("BEGIN"));
      const { readIndex = file.commandIndex } = this.state;
      if (!LOCAL_RULES.isAtLock(file, readIndex)) return undefined;
      this.state = { ...this.state, readIndex };
      this.#pinnedIndex = file.commandIndex;
      return file.commandIndex;
    } finally {
      if (this.#pinnedIndex === undefined) this.unpin();
    }
  }

  unpin(): void {
    if (this.isPinned) this.connection.exec("ROLLBACK");
  }

  prepare(sql: string): Statement {
    const { connection } = this;
    // A statement is compiled against the cached schema. Any query refreshes that cache.
    this.#open?.probe.get();
    return connection.prepare(sql);
  }

  /** Runs `define` on this connection and on each later one, in place of the last with that key. */
  define(key: string, define: (connection: Connection) => void): void {
    define(this.connection);
    this.#definitions.delete(key);
    this.#definitions.set(key, define);
  }

  readonly close = (): void => {
    for (const end of this.dependents) end();
    this.#open?.connection.close();
    this.#open = undefined;
    this.#file.connections.delete(this.close);
  };
}

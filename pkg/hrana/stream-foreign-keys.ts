import { mayWrite } from "../admin/auth/principal.ts";
import type { Client } from "../admin/listeners/access.ts";
import type { ConnectionResult, ListenerConnection } from "../sqlite/api/connection.ts";
import type { Control } from "../sqlite/session/control.ts";
import type { Token } from "../sqlite/sql/tokens.ts";
import type { SavedForeignKeys } from "./baton-format.ts";
import { tableWriteOf } from "./cascades.ts";
import { copiedTables, type DiscardedPragmas, type Flags } from "./foreign-keys.ts";

/** Further tables get no flag of their own, because the cluster stores a limited number. */
const COPIED_TABLES_MAX = 100;

/** Tracks `PRAGMA foreign_keys` on one stream, and sets and applies the flags of its client. */
export class StreamForeignKeys {
  readonly #pragmas: DiscardedPragmas;
  readonly #client: Client;
  readonly #connection: ListenerConnection;
  /** The tables that the stream has copied with foreign keys off, and not yet dropped. */
  readonly #copied = new Set<string>();
  /** The stream has set the pragma, so its client's flags do not apply to it. */
  #isSet: boolean;
  #offScope: SavedForeignKeys["offScope"];
  #hasUnwrittenFlags = false;
  #isClosed = false;

  constructor(
    pragmas: DiscardedPragmas,
    client: Client,
    connection: ListenerConnection,
    saved: SavedForeignKeys | undefined,
  ) {
    this.#pragmas = pragmas;
    this.#client = client;
    this.#connection = connection;
    this.#isSet = saved?.foreignKeys !== undefined;
    this.#offScope = saved?.offScope;
  }

  /** Whether a client that can write has turned foreign keys off on this stream. */
  get areOff(): boolean {
    return (
      this.#isSet &&
      mayWrite(this.#client.principal) &&
      this.#connection.save().toggled.includes("foreign_keys")
    );
  }

  save(): SavedForeignKeys {
    return { foreignKeys: this.#isSet ? "carried" : undefined, offScope: this.#offScope };
  }

  /** Flags the client if its stream closes with foreign keys off. Idempotent. */
  async close(): Promise<void> {
    if (!this.areOff || this.#isClosed) return;
    this.#isClosed = true;
    const isLegacy = this.#connection.save().toggled.includes("legacy_alter_table");
    await this.#pragmas.turnOff(this.#client, [...this.#copied], isLegacy);
  }

  /** Flags the client of a stream that outlives its `close`, in case it ignores `base_url`. */
  async keepOpen(): Promise<void> {
    if (!this.areOff || !this.#connection.isAutocommit) return;
    this.#offScope = "client";
    await this.#pragmas.keepOff(this.#client).catch(() => {});
  }

  /** @returns the client's flags if one of the statements must go through `runGuarded` */
  guardOf(statements: readonly (readonly Token[])[]): Promise<Flags | undefined> | undefined {
    if (this.areOff) for (const tokens of statements) this.#trackCopies(tokens);
    if (this.#isSet || !mayWrite(this.#client.principal)) return undefined;
    return this.#pragmas.guardOf(this.#client, this.#connection, statements);
  }

  runGuarded(
    flags: Flags,
    tokens: readonly Token[],
    run: () => Promise<ConnectionResult>,
  ): Promise<ConnectionResult> {
    const connection = this.#connection;
    this.#hasUnwrittenFlags = !connection.isAutocommit;
    return this.#pragmas.run({ client: this.#client, connection, flags }, tokens, run);
  }

  /** Call after a control statement that leaves the connection in autocommit mode. */
  async afterControl(control: Control): Promise<void> {
    // A transaction that has committed must not be reported as failed.
    if (this.#hasUnwrittenFlags) await this.#pragmas.flush().catch(() => {});
    this.#hasUnwrittenFlags = false;
    if (control.kind !== "pragma") return;
    if (control.pragma.name !== "foreign_keys" || control.pragma.argument === undefined) return;
    this.#isSet = true;
    if (this.areOff) this.#offScope ??= "stream";
    else if (this.#offScope !== "stream" && mayWrite(this.#client.principal))
      await this.#pragmas.turnOn(this.#client);
  }

  #trackCopies(tokens: readonly Token[]): void {
    if (tokens[0]?.word === "drop") this.#copied.delete(tableWriteOf(tokens)?.table ?? "");
    for (const table of copiedTables(tokens))
      if (this.#copied.size < COPIED_TABLES_MAX) this.#copied.add(table);
  }
}

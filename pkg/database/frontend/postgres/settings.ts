import type { ReadLevel } from "../../../replication/replicator.ts";
import {
  canonicalSetting,
  type Encoding,
  encodingNamed,
  PARAMETERS,
  parseQuantity,
  READ_CONSISTENCY,
  SqlError,
  type StatementSettings,
  type TIMEOUTS,
  UTF8,
} from "../../session/sql/index.ts";

const READ_ONLY_DEFAULT = "default_transaction_read_only";
const READ_ONLY = "transaction_read_only";
const ISOLATION = "transaction_isolation";
const DEFERRABLE = "transaction_deferrable";
/** The settings that belong to one transaction. Each has a `default_` setting. */
const CHARACTERISTICS: readonly string[] = [ISOLATION, READ_ONLY, DEFERRABLE];

/** The parameters whose values are sent in ParameterStatus messages. */
const REPORTED: readonly string[] = [
  "application_name",
  "client_encoding",
  "DateStyle",
  "IntervalStyle",
  "TimeZone",
  READ_ONLY_DEFAULT,
  "standard_conforming_strings",
  "integer_datetimes",
  "server_encoding",
  "is_superuser",
  "server_version",
  "in_hot_standby",
  "session_authorization",
];

type Values = ReadonlyMap<string, string>;

/**
 * The values the client has set, by lowercase name. Immutable, so that a savepoint can keep a
 * reference.
 */
export interface SettingsState {
  readonly session: Values;
  /**
   * Values that last until the end of the transaction: those of `SET LOCAL`, and the transaction's
   * characteristics.
   */
  readonly local: Values;
}

const NONE: Values = new Map();

/** A custom parameter, such as `app.tenant`, is empty once it was reset. */
const builtIn = (key: string): string => PARAMETERS.get(key)?.default ?? "";

function changed(values: Values, key: string, value: string | undefined): Values {
  const copy = new Map(values);
  if (value === undefined) copy.delete(key);
  else copy.set(key, value);
  return copy;
}

/**
 * The settings of one session. As in PostgreSQL a transaction is always open, implicitly or by BEGIN: `end` commits or
 * rolls back its changes and begins the next one.
 */
export class Settings {
  /** Server-provided values, and the built-in defaults of the parameters that were ever set. */
  readonly #defaults: Map<string, string>;
  /** The values from the startup message, which RESET restores; undefined until `start`. */
  #startup: Values | undefined;
  /** The session's values when the transaction began. */
  #committed = NONE;
  #state: SettingsState = { session: NONE, local: NONE };
  #text: string | undefined;
  #forStatement: StatementSettings | undefined;
  #hasQueried = false;

  /** @param given - server-provided values, such as `server_version`, by name */
  constructor(given: Values) {
    this.#defaults = new Map([ISOLATION, DEFERRABLE].map((key) => [key, builtIn(key)]));
    for (const [name, value] of given) this.#defaults.set(name.toLowerCase(), value);
  }

  /** Ends the startup phase: saves the current settings as the values that RESET restores. */
  start(): void {
    this.#startup = this.#state.session;
    this.restore(this.#state);
    this.end(true);
  }

  /** Returns the value that the client has set for a parameter, or undefined if there is none. */
  #clientValue(key: string): string | undefined {
    const { session, local } = this.#state;
    const value = local.get(key) ?? session.get(key);
    if (value !== undefined) return value;
    if (key === ISOLATION || key === DEFERRABLE) return this.#committed.get(`default_${key}`);
    if (key !== READ_ONLY) return undefined;
    // `default_transaction_read_only = off` lets a follower forward writes to the leader. It takes
    // effect at once, even in the open transaction.
    const isForwarding = this.#clientValue(READ_ONLY_DEFAULT) === "off";
    return this.#committed.get(READ_ONLY_DEFAULT) ?? (isForwarding ? "off" : undefined);
  }

  #get(key: string): string {
    return this.#clientValue(key) ?? this.#defaults.get(key) ?? builtIn(key);
  }

  /**
   * The settings that can differ from the built-in defaults, as a JSON array of their names, values
   * and reset values: the form in which SQL execution receives them.
   */
  get text(): string {
    this.#text ??= JSON.stringify(
      [...this.#defaults].map(([key, value]) => [
        key,
        this.#get(key),
        this.#startup?.get(key) ?? value,
      ]),
    );
    return this.#text;
  }

  /** The settings that ParameterStatus reports at startup and after each change. */
  get reported(): readonly (readonly [name: string, value: string])[] {
    return REPORTED.map((name) => [name, this.#get(name.toLowerCase())]);
  }

  /** The settings that the SQL session needs for a statement. */
  get forStatement(): StatementSettings {
    this.#forStatement ??= {
      text: this.text,
      lockTimeoutMs: this.timeoutMs("lock_timeout"),
      readLevel: this.#get(READ_CONSISTENCY) as ReadLevel,
      isReadOnly: this.isReadOnly,
    };
    return this.#forStatement;
  }

  /** @returns 0 for no limit */
  timeoutMs(name: (typeof TIMEOUTS)[number]): number {
    const value = this.#clientValue(name);
    return value === undefined ? 0 : (parseQuantity(value, "ms") as number);
  }

  get applicationName(): string {
    return this.#get("application_name");
  }

  get isSerializable(): boolean {
    return this.#get(ISOLATION) === "serializable";
  }

  get encoding(): Encoding {
    const name = this.#clientValue("client_encoding");
    return name === undefined ? UTF8 : (encodingNamed(name) as Encoding);
  }

  /**
   * Whether the client set the transaction to read-only. Undefined if the client did not choose;
   * the transaction is then read-only unless this node is the leader.
   */
  get isReadOnly(): boolean | undefined {
    const value = this.#clientValue(READ_ONLY);
    return value === undefined ? undefined : value === "on";
  }

  get wantsWarnings(): boolean {
    return this.#get("client_min_messages") !== "error";
  }

  /** What the next transaction inherits with `AND CHAIN`. */
  get characteristics(): Values {
    return new Map(
      CHARACTERISTICS.flatMap((key) => {
        const value = this.#clientValue(key);
        return value === undefined ? [] : [[key, value] as const];
      }),
    );
  }

  get state(): SettingsState {
    return this.#state;
  }

  /** Replaces the state, for example on ROLLBACK TO SAVEPOINT. */
  restore(state: SettingsState): void {
    this.#state = state;
    this.#text = undefined;
    this.#forStatement = undefined;
  }

  /** RELEASE SAVEPOINT reverts only the read-only mode to its value at the savepoint. */
  release(saved: SettingsState): void {
    const { session, local } = this.#state;
    if (local.get(READ_ONLY) !== saved.local.get(READ_ONLY))
      this.restore({ session, local: changed(local, READ_ONLY, saved.local.get(READ_ONLY)) });
  }

  /**
   * Records that a query has started, after which the isolation level cannot change.
   * @returns whether this is the first query of a transaction that uses one snapshot throughout
   */
  startQuery(): boolean {
    const isFirst = !this.#hasQueried;
    this.#hasQueried = true;
    return isFirst && !this.#get(ISOLATION).startsWith("read ");
  }

  /**
   * @param value - null resets to the startup value
   * @throws for an invalid name or value, or with `25001` if it is too late in the transaction for
   * the change
   */
  set(name: string, value: string | null, { isLocal = false, hasSavepoint = false } = {}): void {
    const key = name.toLowerCase();
    const isCharacteristic = CHARACTERISTICS.includes(key);
    // No transaction exists during startup, so an isolation level or read-only mode given then sets
    // the session default instead.
    if (isCharacteristic && this.#startup === undefined) {
      this.set(`default_${key}`, value);
      return;
    }
    const newValue = canonicalSetting(name, value, this.#get(key)) ?? this.#startup?.get(key);
    if (isCharacteristic && key !== DEFERRABLE) this.#checkChange(key, newValue, hasSavepoint);
    if (!this.#defaults.has(key)) this.#defaults.set(key, builtIn(key));
    const { session, local } = this.#state;
    if (isCharacteristic) this.restore({ session, local: changed(local, key, newValue) });
    else if (isLocal)
      this.restore({ session, local: changed(local, key, newValue ?? this.#defaults.get(key)) });
    else
      this.restore({
        session: changed(session, key, newValue),
        local: changed(local, key, undefined),
      });
  }

  /**
   * Rejects a change of isolation level, or from READ ONLY to READ WRITE, after the first query or
   * inside a savepoint.
   * @param newValue - undefined selects the session's default
   */
  #checkChange(key: string, newValue: string | undefined, hasSavepoint: boolean): void {
    if (!this.#hasQueried && !hasSavepoint) return;
    const value = newValue ?? this.#committed.get(`default_${key}`) ?? this.#defaults.get(key);
    const isAllowed =
      key === ISOLATION ? value === this.#get(key) : value === "on" || this.isReadOnly !== true;
    if (isAllowed) return;
    const what =
      key === ISOLATION ? "SET TRANSACTION ISOLATION LEVEL" : "SET TRANSACTION READ WRITE";
    const rule = this.#hasQueried
      ? "be called before any query"
      : "not be called in a subtransaction";
    throw new SqlError("25001", `${what} must ${rule}`);
  }

  resetAll(): void {
    const kept = [...this.#state.local].filter(([key]) => CHARACTERISTICS.includes(key));
    this.restore({ session: this.#startup ?? NONE, local: new Map(kept) });
  }

  /**
   * Commits or rolls back the setting changes of the transaction.
   * @param inherited - the characteristics of the next transaction
   */
  end(isCommit: boolean, inherited: Values = NONE): void {
    this.#hasQueried = false;
    const { session, local } = this.#state;
    if (session === this.#committed && local === inherited) return;
    if (isCommit) this.#committed = session;
    this.restore({ session: this.#committed, local: inherited });
  }
}

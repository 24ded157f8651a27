import { PostgresError } from "./failures.js";

interface Setting {
  readonly name: string;
  readonly value: string;
  /** What a client may set it to; missing: nothing. */
  readonly allowed?: RegExp;
  /** Clients are told of it at once. */
  readonly isReported?: boolean;
  readonly hint?: string;
}

const READ_ONLY_DEFAULT = "default_transaction_read_only";
const READ_ONLY = "transaction_read_only";
const SWITCH = /^(on|true|yes|1|off|false|no|0)$/i;
const ANY = /^/;
const NUMBER = /^-?\d+(\.\d+)?( ?(us|ms|s|min|h|d|kB|MB|GB))?$/;

/** @param text - `NAME=VALUE` */
const fixed = (text: string): Setting => {
  const [name, value] = text.split("=") as [string, string];
  return { name, value, allowed: new RegExp(`^${value.replace(/[.]/g, "\\.")}$`, "i") };
};

const SETTINGS: readonly Setting[] = [
  { name: "application_name", value: "", allowed: ANY, isReported: true },
  { name: "client_encoding", value: "UTF8", allowed: /^(utf-?8|unicode)$/i, isReported: true },
  { name: "DateStyle", value: "ISO, MDY", allowed: /^iso(, ?[mdy]{3})?$/i, isReported: true },
  { name: "IntervalStyle", value: "postgres", allowed: /^postgres$/i, isReported: true },
  {
    name: "TimeZone",
    value: "UTC",
    allowed: /^(utc|gmt|etc\/utc|z|0|\+?0?0(:?00)?)$/i,
    isReported: true,
    hint: "times are shown in UTC; AT TIME ZONE converts them",
  },
  { name: READ_ONLY_DEFAULT, value: "off", allowed: SWITCH, isReported: true },
  { name: READ_ONLY, value: "off", allowed: SWITCH },
  { name: "transaction_isolation", value: "repeatable read", allowed: ANY },
  { name: "default_transaction_isolation", value: "repeatable read", allowed: ANY },
  { name: "statement_timeout", value: "0", allowed: NUMBER },
  { name: "search_path", value: "public", allowed: ANY },
  { name: "extra_float_digits", value: "1", allowed: NUMBER },
  { name: "client_min_messages", value: "notice", allowed: ANY },
  { name: "bytea_output", value: "hex", allowed: /^hex$/i },
  ...[
    "standard_conforming_strings=on",
    "integer_datetimes=on",
    "server_encoding=UTF8",
    "is_superuser=off",
  ].map((text) => ({ ...fixed(text), isReported: true })),
  ...["lc_collate=C", "lc_ctype=C.UTF-8", "max_identifier_length=63", "row_security=on"].map(fixed),
  // Nothing here waits for locks, and nothing is compiled.
  ...["lock_timeout", "idle_in_transaction_session_timeout", "idle_session_timeout", "jit"].map(
    (name) => ({ name, value: "0", allowed: ANY }),
  ),
];

const BY_NAME = new Map(SETTINGS.map((setting) => [setting.name.toLowerCase(), setting]));

/** `SET` of a transaction does not count if it is rolled back. */
export class Settings {
  #values: Map<string, string>;
  readonly #given: ReadonlyMap<string, string>;
  #before: ReadonlyMap<string, string> | undefined;
  #wasReadOnly: boolean | undefined;
  readonly #local = new Set<string>();
  /** What the client has said of writing; undefined: nothing. */
  #isReadOnly: boolean | undefined;

  /** @param given - what the server says of itself and the client at its start, by name */
  constructor(given: ReadonlyMap<string, string>) {
    this.#given = given;
    this.#values = new Map(SETTINGS.map(({ name, value }) => [name.toLowerCase(), value]));
    for (const [name, value] of given) this.#values.set(name.toLowerCase(), value);
  }

  /** All of them, as `SqlEnvironment` has them. */
  get text(): string {
    return JSON.stringify([...this.#values]);
  }

  /** What a client is told at its start. */
  get reported(): readonly (readonly [name: string, value: string])[] {
    const own = SETTINGS.filter(({ isReported }) => isReported).map(({ name }) => name);
    return [...own, ...TOLD].map((name) => [name, this.#values.get(name.toLowerCase()) ?? ""]);
  }

  get statementTimeoutMs(): number {
    const [, count = "0", unit = "ms"] =
      /^(\d+(?:\.\d+)?) ?(\w+)?$/.exec(this.#values.get("statement_timeout") ?? "") ?? [];
    return Math.ceil(Number(count) * (UNITS_MS[unit] ?? 1));
  }

  /** Whether the client wants to write; undefined: it has not said so, and the node decides. */
  get isReadOnly(): boolean | undefined {
    return this.#isReadOnly;
  }

  #setReadOnly(value: string | null, isDefault: boolean): string {
    const isOn = value === null ? undefined : /^(on|true|yes|1|read only)$/i.test(value);
    const shown = isOn === undefined ? (this.#given.get(READ_ONLY_DEFAULT) ?? "off") : onOff(isOn);
    this.#isReadOnly = isOn;
    this.#values.set(READ_ONLY, shown);
    if (isDefault) this.#values.set(READ_ONLY_DEFAULT, shown);
    return shown;
  }

  /**
   * @param value - null: as it was at the start
   * @returns what the client is to be told
   * @throws PostgresError for a name or value that is not supported
   */
  set(
    name: string,
    value: string | null,
    isLocal = false,
  ): readonly [name: string, value: string] | undefined {
    const key = name.toLowerCase();
    if (key === "session_authorization") {
      if (value === null || value === this.#given.get(key)) return undefined;
      throw new PostgresError(
        "42501",
        `permission denied to set session authorization "${value}"`,
        {
          hint: "impersonation is not supported; connect as that user",
        },
      );
    }
    const isCharacteristic = key === "transaction" || key === "session characteristics";
    // A transaction's other modes are those that all have.
    if (isCharacteristic && value === "") return undefined;
    const isReadOnlyDefault = key === READ_ONLY_DEFAULT || key === "session characteristics";
    if (
      isCharacteristic ||
      ((isReadOnlyDefault || key === READ_ONLY) && (value === null || SWITCH.test(value)))
    ) {
      const shown = this.#setReadOnly(value, isReadOnlyDefault);
      return isReadOnlyDefault ? [READ_ONLY_DEFAULT, shown] : undefined;
    }
    const known = BY_NAME.get(key);
    if (known === undefined && !key.includes(".")) {
      const isFixed = this.#values.has(key);
      const message = isFixed
        ? `parameter "${name}" cannot be changed`
        : `unrecognized configuration parameter "${name}"`;
      throw new PostgresError(isFixed ? "55P02" : "42704", message);
    }
    const wanted = value ?? this.#given.get(key) ?? known?.value ?? "";
    if (value !== null && known?.allowed?.test(value) === false)
      throw new PostgresError("0A000", `${known.name} = ${value}: not supported`, {
        hint: known.hint,
      });
    // What may be spelled in several ways is one value.
    const isOne = known !== undefined && known.allowed !== ANY && known.allowed !== NUMBER;
    const shown = isOne ? (this.#given.get(key) ?? known.value) : wanted;
    this.#values.set(key, shown);
    if (isLocal) this.#local.add(key);
    return known?.isReported ? [known.name, shown] : undefined;
  }

  resetAll(): void {
    for (const { name, allowed } of SETTINGS) if (allowed !== undefined) this.set(name, null);
  }

  /** @param isReadOnly - null: as the session has it */
  begin(isReadOnly: boolean | null): void {
    this.#before = new Map(this.#values);
    this.#wasReadOnly = this.#isReadOnly;
    this.#local.clear();
    if (isReadOnly !== null) this.#setReadOnly(onOff(isReadOnly), false);
  }

  end(isCommit: boolean): void {
    const before = this.#before;
    this.#before = undefined;
    if (before === undefined) return;
    const readOnly = this.#values.get(READ_ONLY_DEFAULT);
    const isSetForAll = isCommit && readOnly !== before.get(READ_ONLY_DEFAULT);
    if (!isSetForAll) this.#isReadOnly = this.#wasReadOnly;
    this.#values.set(READ_ONLY, readOnly ?? "off");
    if (!isCommit) this.#values = new Map(before);
    else for (const key of this.#local) this.#values.set(key, before.get(key) ?? "");
  }
}

const onOff = (isOn: boolean) => (isOn ? "on" : "off");

/** Settings that the server gives, beside those that clients may set. */
const TOLD = ["server_version", "in_hot_standby", "session_authorization"];
const UNITS_MS: Readonly<Record<string, number>> = {
  us: 0.001,
  ms: 1,
  s: 1_000,
  min: 60_000,
  h: 3_600_000,
  d: 86_400_000,
};

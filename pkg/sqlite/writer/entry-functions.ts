import { type Cipheriv, createCipheriv, createHash } from "node:crypto";
import { notReplicable, SqliteError } from "../errors.ts";
import { type Connection, connect, type Statement } from "../file/connection.ts";
import { notUtcError, probeTimeZone, TIME_ZONE_LEVEL } from "../file/time-zone.ts";
import { SEED_BYTES } from "../format/command.ts";
import { EXECUTE_FIRST_LEVEL } from "../format/execution.ts";
import { type TimeZone, UNKNOWN_ZONE, UTC } from "../format/time-zone.ts";
import { ENTRY_LIMITS } from "../limits.ts";
import { needsUpgrade } from "../sql/classify.ts";
import {
  LOCAL_FUNCTIONS,
  localValueError,
  TIME_FUNCTIONS,
  timeZoneError,
} from "../sql/local-state.ts";
import { timeFunction } from "./stored-times.ts";
import { modifiersInUtc } from "./zone-modifiers.ts";

export interface EntryContext {
  readonly index: number;
  readonly term: number;
  readonly timestampMs: number;
  readonly requestId: string;
  readonly data: Buffer;
}

const NOW = /^(now|subsec|subsecond)$/;
/** SQLite 3.54 added these modifiers, and changed the meaning of hour 24. */
const NEWER_MODIFIER = /^(end of |weekday \s*-)/;
const HOUR_24 = /^(-?\d{4}-\d\d-\d\d[\st]*|[+-]?([\d-]+\s)?)24:\d\d/;
const CACHED_TIMES_MAX = 64;
const RANDOM_POOL_BYTES = 512;

/**
 * Replaces SQLite's time and random functions on the writer's connection, which covers defaults,
 * triggers and views. SQLite still does the date arithmetic, on a second connection.
 */
export class EntryFunctions {
  /** Set when a function reads the entry's time or its caller's zone. The executor clears it. */
  hasReadClock = false;
  /** While set, reading the time is an error, as it is for SQLite's own functions in an index. */
  forbidsClock = false;
  /** Set during a read that no replica repeats, which may therefore depend on this node. */
  isLocalRead = false;
  level = EXECUTE_FIRST_LEVEL;
  #callerZone = UNKNOWN_ZONE;
  /** Probed once for each statement that needs it. */
  #ownZone: TimeZone | undefined;
  readonly #builtIn = connect(":memory:", "write");
  readonly #expressions = new Map<string, Statement>();
  #entry: EntryContext = {
    index: 0,
    term: 0,
    timestampMs: 0,
    requestId: "",
    data: Buffer.alloc(0),
  };
  /** The results of the entry's calls that read its time, which a default repeats for every row. */
  readonly #times = new Map<string, unknown>();
  #keystream: Cipheriv | undefined;
  #pool: Buffer = Buffer.alloc(0);

  constructor(connection: Connection) {
    const exact = { safeIntegers: true };
    const pure = { ...exact, deterministic: true };
    for (const name of TIME_FUNCTIONS) {
      const call = timeFunction(name, this.#builtIn, (args) => this.#time(name, args));
      if (name === "timediff") connection.function(name, pure, (a, b) => call(a, b));
      else connection.function(name, { ...pure, varargs: true }, call);
    }
    connection.function("current_date", () => this.#time("date", []));
    connection.function("current_time", () => this.#time("time", []));
    connection.function("current_timestamp", () => this.#time("datetime", []));
    connection.function("random", () => this.#randomInteger());
    connection.function("randomblob", exact, (size) => this.#randomBlob(size));
    for (const name of LOCAL_FUNCTIONS) {
      connection.function(name, { varargs: true }, (...args) => {
        if (this.isLocalRead && name.startsWith("sqlite_"))
          return this.#evaluate(`${name}(${args.map(() => "?").join()})`, args);
        throw localValueError(`${name}()`);
      });
    }
    connection.function("_nornic_has_read_clock", () => Number(this.hasReadClock));
    connection.function("_nornic_forbid_clock", { varargs: true }, (place, name, ...args) => {
      const { times, modifiers } = splitArguments(name as string, args);
      const usesZone = this.level >= TIME_ZONE_LEVEL && zoneModifierOf(times, modifiers);
      if (usesZone || times.some(isNow)) throw clockError(name as string, place as string);
    });
  }

  begin(entry: EntryContext, callerZone: TimeZone): void {
    this.#entry = entry;
    this.#callerZone = callerZone;
    this.#ownZone = undefined;
    if (this.#times.size > 0) this.#times.clear();
    this.#keystream = undefined;
  }

  /** Rejects a write with a modifier that depends on the time zone, unless its caller is in UTC. */
  checkZone(modifier: string): void {
    if (this.level < EXECUTE_FIRST_LEVEL) throw timeZoneError(modifier);
    if (this.#callerZone !== UTC && this.#callerZone !== UNKNOWN_ZONE) throw notUtcError(modifier);
    if (this.level < TIME_ZONE_LEVEL)
      throw needsUpgrade(`the modifier '${modifier}' in a write with TZ=UTC`, TIME_ZONE_LEVEL);
    if (this.#callerZone !== UTC) throw notUtcError(modifier);
  }

  close(): void {
    this.#builtIn.close();
  }

  #time(name: string, args: readonly unknown[]): unknown {
    if (this.isLocalRead || this.forbidsClock || args.some((one) => typeof one !== "string"))
      return this.#computeTime(name, args);
    const key = args.length === 0 ? name : name + JSON.stringify(args);
    const cached = this.#times.get(key);
    if (cached !== undefined) {
      this.hasReadClock = true;
      return cached;
    }
    const value = this.#computeTime(name, args);
    if (this.#times.size < CACHED_TIMES_MAX && splitArguments(name, args).times.some(isNow))
      this.#times.set(key, value);
    return value;
  }

  #computeTime(name: string, args: readonly unknown[]): unknown {
    const { format, times, modifiers } = splitArguments(name, args);
    const zoneModifier = zoneModifierOf(times, modifiers);
    const isInUtc = zoneModifier !== undefined && this.#needsUtc(name, zoneModifier);
    if (!this.isLocalRead) checkPortable(times.map(textOf), modifiers.map(textOf));
    if (times.some(isNow)) {
      if (this.forbidsClock) throw clockError(name, "an index");
      this.hasReadClock = true;
      if (name !== "timediff" && textOf(times[0]) !== "now") modifiers.push("subsec");
    }
    const now = (): string => new Date(this.#entry.timestampMs).toISOString();
    const portable = isInUtc
      ? modifiersInUtc(textOf(times[0]), modifiers.map(textOf), modifiers, this.level)
      : modifiers;
    const all = [...format, ...times.map((time) => (isNow(time) ? now() : time)), ...portable];
    return this.#evaluate(`${name}(${all.map(() => "?").join()})`, all);
  }

  /** @returns false for a read, if the zone of this node gives the result that its caller expects */
  #needsUtc(name: string, modifier: string): boolean {
    if (!this.isLocalRead) this.checkZone(modifier);
    if (this.forbidsClock) throw clockError(name, "an index");
    this.hasReadClock = true;
    if (this.#callerZone === UTC) return true;
    this.#ownZone ??= probeTimeZone();
    if (this.#callerZone === UNKNOWN_ZONE || this.#callerZone === this.#ownZone) return false;
    throw notReplicable(
      `the modifier '${modifier}' in a transaction from another time zone than that of the node that runs it`,
      "set the same TZ on every member and for the application, or read outside the transaction",
    );
  }

  #evaluate(expression: string, args: readonly unknown[]): unknown {
    let statement = this.#expressions.get(expression);
    if (statement === undefined) {
      statement = this.#builtIn.prepare(`SELECT ${expression}`).pluck().safeIntegers();
      this.#expressions.set(expression, statement);
    }
    return statement.get(args);
  }

  /** Like SQLite, never returns -2^63, for which `abs()` fails. */
  #randomInteger(): bigint {
    const value = this.#nextBytes(8).readBigInt64BE();
    return value < 0n ? -BigInt.asUintN(63, value) : value;
  }

  #randomBlob(size: unknown): Buffer {
    const bytes = Math.max(1, Number(this.#evaluate("CAST(? AS INTEGER)", [size])));
    if (bytes <= ENTRY_LIMITS.randomBlobBytesMax) return this.#nextBytes(bytes);
    throw new SqliteError("SQLITE_TOOBIG", "string or blob too big");
  }

  /** The key includes the sender's secret seed, so that a client cannot predict tokens. */
  #nextBytes(count: number): Buffer {
    if (this.#keystream === undefined) {
      const { data, index, timestampMs, requestId } = this.#entry;
      const key = createHash("sha256").update(data.subarray(0, SEED_BYTES));
      key.update(`${index} ${timestampMs} ${requestId}`);
      this.#keystream = createCipheriv("aes-256-ctr", key.digest(), Buffer.alloc(16));
      this.#pool = Buffer.alloc(0);
    }
    if (this.#pool.length < count) {
      this.#pool = this.#keystream.update(Buffer.alloc(Math.max(count, RANDOM_POOL_BYTES)));
    }
    const bytes = this.#pool.subarray(0, count);
    this.#pool = this.#pool.subarray(count);
    return bytes;
  }
}

function splitArguments(
  name: string,
  args: readonly unknown[],
): Record<"format" | "times" | "modifiers", unknown[]> {
  if (name === "timediff") return { format: [], times: [...args], modifiers: [] };
  const format = name === "strftime" ? [args[0] ?? null] : [];
  const [time = "now", ...modifiers] = args.slice(format.length);
  return { format, times: [time], modifiers };
}

/** SQLite reads a blob as text, ignores case, and stops at a NUL character. */
function textOf(value: unknown): string {
  if (typeof value !== "string" && !Buffer.isBuffer(value)) return "";
  return (value.toString().split("\0", 1)[0] as string).toLowerCase();
}

function isNow(value: unknown): boolean {
  return NOW.test(textOf(value));
}

/** Finds a modifier whose effect depends on the time zone. */
function zoneModifierOf(
  times: readonly unknown[],
  modifiers: readonly unknown[],
): string | undefined {
  const names = modifiers.map(textOf);
  if (names.includes("localtime")) return "localtime";
  // 'utc' has no effect on a time that is known to be UTC.
  const isUtc = (time: unknown): boolean => isNow(time) || textOf(time).endsWith("z");
  return names.includes("utc") && !times.every(isUtc) ? "utc" : undefined;
}

function checkPortable(times: readonly string[], modifiers: readonly string[]): void {
  const changed =
    modifiers.find((text) => NEWER_MODIFIER.test(text)) ??
    [...times, ...modifiers].find((text) => HOUR_24.test(text));
  if (changed === undefined) return;
  throw notReplicable(
    `'${changed}' in a time function of a write`,
    "its result depends on the SQLite version; use modifiers such as 'start of month' and '+1 day'",
  );
}

function clockError(name: string, place: string): SqliteError {
  return new SqliteError("SQLITE_ERROR", `non-deterministic use of ${name}() in ${place}`);
}

export type LogLevel = "debug" | "info" | "warn" | "error";

/** The structured fields of a log line; never payloads, secrets or user data. */
export type LogFields = Readonly<Record<string, string | number | boolean | null | undefined>>;

/**
 * Structured logging: a stable event name, a message and fields.
 * - `error`: an operator must act.
 * - `warn`: degraded, but handled.
 * - `info`: role, term, membership and lifecycle changes.
 * - `debug`: individual messages.
 */
export interface Logger {
  /** @param event - stable snake_case name, such as `wal_tail_cut` */
  log(level: LogLevel, event: string, message: string, fields?: LogFields): void;
  /** @returns a logger whose lines also carry `fields` */
  child(fields: LogFields): Logger;
}

export const silentLogger: Logger = { log: () => {}, child: () => silentLogger };

/** A logger with one method per level, such as pino's. The event name becomes the field `event`. */
export type LevelLogger = Record<LogLevel, (fields: object, message: string) => void> & {
  child(fields: LogFields): LevelLogger;
};

/** `console`, or a logger like it. Debug lines are dropped, because it has no level of its own. */
type ConsoleLogger = Record<"info" | "warn" | "error", (message: string, fields: object) => void>;

type AnyLogger = Logger | LevelLogger | ConsoleLogger;

/** Options whose `logger` may be of any kind. */
export type WithAnyLogger<Options> = Omit<Options, "logger"> & {
  readonly logger?: AnyLogger | undefined;
};

/** @throws TypeError if the value is no logger, which would otherwise fail in an event handler */
export function toLogger(given: AnyLogger | undefined): Logger | undefined {
  if (given == null) return undefined;
  const has = (...names: string[]): boolean =>
    names.every((name) => typeof Object(given)[name] === "function");
  if (has("info", "warn", "error") && !has("child")) return fromConsole(given as ConsoleLogger, {});
  if (has("log")) return given as Logger;
  if (has("debug", "info", "warn", "error")) return fromLevelLogger(given as LevelLogger);
  throw new TypeError(
    "logger: pass a pino logger, console, or an object with log and child methods",
  );
}

function fromLevelLogger(sink: LevelLogger): Logger {
  return {
    log: (level, event, message, { level: formatLevel, ...fields } = {}) =>
      sink[level]({ ...fields, level_: formatLevel, event }, message),
    child: (fields) => fromLevelLogger(sink.child(fields)),
  };
}

function fromConsole(sink: ConsoleLogger, inherited: LogFields): Logger {
  return {
    log: (level, event, message, fields) => {
      if (level !== "debug") sink[level](message, { event, ...inherited, ...fields });
    },
    child: (fields) => fromConsole(sink, { ...inherited, ...fields }),
  };
}

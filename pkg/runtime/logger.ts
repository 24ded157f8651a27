import { printable, printableJson, printableText } from "../base/printable.ts";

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

/** NestJS's logger, whose `log` is the level `info`. Debug lines are dropped, as for `console`. */
type TextLogger = Record<"log" | "warn" | "error", (message: string) => void>;

type WinstonLogger = { log(line: object): void };

type AnyLogger = Logger | LevelLogger | ConsoleLogger | TextLogger;

/** Options whose `logger` may be of any kind. */
export type WithAnyLogger<Options> = Omit<Options, "logger"> & {
  readonly logger?: AnyLogger | undefined;
};

/** @throws TypeError if the value is no logger, which would otherwise fail in an event handler */
export function toLogger(given: AnyLogger | undefined): Logger | undefined {
  if (given == null) return undefined;
  const has = (...names: string[]): boolean =>
    names.every((name) => typeof Object(given)[name] === "function");
  if (has("info", "warn", "error") && !has("child")) return fromConsole(given as ConsoleLogger);
  if (has("log", "warn", "error") && !has("child")) return fromTextLogger(given as TextLogger);
  if (has("log", "pipe") && "transports" in given)
    return fromWinston(given as unknown as WinstonLogger);
  if (has("log")) return given as Logger;
  if (has("debug", "info", "warn", "error")) return fromLevelLogger(given as LevelLogger);
  throw new TypeError(
    "logger: pass a pino logger, one of winston or NestJS, console, or an object with log and child methods",
  );
}

function fromLevelLogger(sink: LevelLogger): Logger {
  return {
    log: (level, event, message, { level: formatLevel, ...fields } = {}) =>
      sink[level]({ ...fields, level_: formatLevel, event }, printable(message)),
    child: (fields) => fromLevelLogger(sink.child(fields)),
  };
}

function fromConsole(sink: ConsoleLogger): Logger {
  return withChildren((level, event, message, fields) => {
    if (level !== "debug") sink[level](message, { event, ...printableFields(fields) });
  });
}

/** `console` escapes control characters in an object, but not bidirectional ones. */
function printableFields(fields: LogFields = {}): LogFields {
  return Object.fromEntries(
    Object.entries(fields).map(([name, value]) => [
      name,
      typeof value === "string" ? printableText(value) : value,
    ]),
  );
}

/** NestJS prints a second argument as a line of its own, or takes it for the context. */
function fromTextLogger(sink: TextLogger): Logger {
  return withChildren((level, event, message, fields) => {
    if (level === "debug") return;
    sink[level === "info" ? "log" : level](
      `${message} ${printableJson(JSON.stringify({ event, ...fields }))}`,
    );
  });
}

/** In its other call forms, winston drops the fields of a message that contains `%d` or `%s`. */
function fromWinston(sink: WinstonLogger): Logger {
  return withChildren((level, event, message, fields) =>
    sink.log({ ...fields, level_: fields?.level, level, event, message }),
  );
}

function withChildren(log: Logger["log"], inherited: LogFields = {}): Logger {
  return {
    log: (level, event, message, fields) =>
      log(level, event, printable(message), { ...inherited, ...fields }),
    child: (fields) => withChildren(log, { ...inherited, ...fields }),
  };
}

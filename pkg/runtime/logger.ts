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

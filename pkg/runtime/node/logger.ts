import { pino } from "pino";
import { printable, printableJson } from "../../base/printable.ts";
import type { LogFields, Logger, LogLevel } from "../logger.ts";

/** Receives one complete log line per call. */
export interface LogDestination {
  write(line: string): void;
}

export interface PinoLoggerOptions {
  readonly level: LogLevel;
  /** Reformats each JSON line, for example with `prettyFormat`. */
  readonly format?: ((line: string) => string) | undefined;
  /** Added to every line, such as `node` and `mode`. */
  readonly fields?: LogFields | undefined;
  /** Defaults to synchronous writes to standard error. */
  readonly destination?: LogDestination | undefined;
}

const SECRET = /secret|token|passw|credential|authorization|cookie|private_?key/i;

/** Creates a pino logger. `setLevel` changes its level and that of all its children at run time. */
export function pinoLogger(options: PinoLoggerOptions): {
  readonly logger: Logger;
  readonly setLevel: (level: LogLevel) => void;
} {
  const sink = pino(
    {
      level: options.level,
      base: null,
      // Override pino's field order, so that each line starts with `ts`.
      formatters: { level: () => ({}) },
      timestamp: () => `"ts":"${new Date().toISOString()}"`,
    },
    destinationOf(options),
  );
  return {
    logger: new PinoLogger(sink, redacted(options.fields ?? {})),
    setLevel: (level) => {
      sink.level = level;
    },
  };
}

class PinoLogger implements Logger {
  readonly #sink: pino.Logger;
  readonly #fields: LogFields;

  constructor(sink: pino.Logger, fields: LogFields) {
    this.#sink = sink;
    this.#fields = fields;
  }

  log(level: LogLevel, event: string, message: string, fields?: LogFields): void {
    // The level must not disable the audit log. The line carries its own level, whatever the method.
    const method = fields?.audit === true ? "fatal" : level;
    if (!this.#sink.isLevelEnabled(method)) return;
    const own = fields ? redacted(fields) : undefined;
    this.#sink[method]({ level, event, msg: message, ...this.#fields, ...own });
  }

  child(fields: LogFields): Logger {
    return new PinoLogger(this.#sink, { ...this.#fields, ...redacted(fields) });
  }
}

/**
 * Redacts fields whose names suggest a secret, and renames those that collide with reserved keys.
 */
function redacted(fields: LogFields): LogFields {
  const out: Record<string, LogFields[string]> = {};
  for (const [name, value] of Object.entries(fields)) {
    const key = RESERVED.has(name) ? `${name}_` : name;
    out[key] = SECRET.test(name) && value !== undefined ? "[redacted]" : value;
  }
  return out;
}

const RESERVED = new Set(["ts", "level", "event", "msg"]);

function destinationOf({ destination, format }: PinoLoggerOptions): LogDestination {
  const sink = destination ?? standardError();
  return { write: (line) => sink.write((format ?? printableJson)(line)) };
}

/** The human-readable log format. Imported on demand, because most servers log JSON. */
export async function prettyFormat(options: {
  readonly colors: boolean;
}): Promise<(line: string) => string> {
  const { default: pretty } = await import("pino-pretty");
  const format = pretty.prettyFactory({
    colorize: options.colors,
    timestampKey: "ts",
    translateTime: "SYS:HH:MM:ss.l",
  });
  return (line) =>
    format(
      JSON.parse(line, (_key, value) => (typeof value === "string" ? printable(value) : value)),
    );
}

function standardError(): LogDestination {
  const sink = pino.destination({ dest: 2, sync: true });
  // A closed stderr pipe must not kill the process.
  sink.on("error", () => {});
  return sink;
}

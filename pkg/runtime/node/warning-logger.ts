import type { Logger } from "../index.js";

/** Warnings about the arguments and settings that the application passed. */
const USAGE_EVENTS = [
  "configuration_doubtful",
  "environment_not_read",
  "option_ignored",
  "option_renamed",
  "setting_without_effect",
  "validate_ambiguous",
];
/** Warnings that the application's results may be wrong. */
const RESULT_EVENTS = [
  "clock_skew",
  "commands_unchecked",
  "result_changed",
  "state_field_missing",
  "sqlite_call_unchecked",
];

/**
 * The default logger of a node. It emits errors as process warnings, which Node.js prints, so that
 * an application without a logger still learns that its backup fails or its replicas diverge. The
 * actions of network clients are audited on standard error.
 */
export function warningLogger(): Logger {
  const logger: Logger = {
    log: (level, code, message, fields = {}) => {
      if (fields.audit === true && fields.protocol !== "library") {
        const line = { ts: new Date().toISOString(), level, event: code, msg: message, ...fields };
        process.stderr.write(`${JSON.stringify(line)}\n`);
      } else if (USAGE_EVENTS.includes(code))
        process.emitWarning(message, { type: "NornicWarning", code });
      else if (level === "error" || RESULT_EVENTS.includes(code))
        process.emitWarning(message, { code, detail: JSON.stringify(fields) });
    },
    child: () => logger,
  };
  return logger;
}

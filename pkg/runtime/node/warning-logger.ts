import { printable, printableJson } from "../../base/printable.ts";
import type { Logger } from "../index.ts";

/** Warnings about the arguments and settings that the application passed. */
const USAGE_EVENTS = [
  "configuration_doubtful",
  "environment_not_read",
  "option_renamed",
  "setting_without_effect",
  "state_returned",
  "rebuilds_repeated",
];
/**
 * Warnings that restarts, failovers and clients cause in a working deployment. If such a condition
 * lasts, the node logs `problem_persists`.
 */
const ROUTINE_EVENTS = [
  "arbiter_lost",
  "authority_lost",
  "bolt_plain_refused",
  "claim_failed",
  "disk_renewed",
  "fenced",
  "learner_still_votes",
  "lease_lost",
  "message_refused",
  "postgres_plain_refused",
  "primary_lost",
  "region_facts_unknown",
  "region_unreachable",
  "region_waits",
  "removed",
  "replica_not_compared",
  "sign_in_refused",
  "slow_query",
  "snapshot_restarted",
  "standby_out_of_sync",
  "switchover_failed",
  "tail_salvaged",
  "transfer_failed",
  "transport_rejected",
  "wal_tail_cut",
  "writes_refused",
];
/** Bounds the output and the memory for a warning whose text differs each time. */
const TEXTS_PER_EVENT_MAX = 32;

/**
 * The default logger of a node. It emits errors, and once each warning that needs the user's action,
 * as process warnings, which Node.js prints. An application without a logger thus still learns that
 * its backup fails or its pair cannot fail over. The actions of network clients are audited on
 * standard error.
 */
export function warningLogger(
  emit: (message: string, options: NodeJS.EmitWarningOptions) => void = (message, options) =>
    process.emitWarning(message, options),
): Logger {
  const emitted = new Map<string, Set<string>>();
  const isDue = (code: string, message: string): boolean => {
    // The node logs this event once per occurrence of a problem.
    if (code === "problem_persists") return true;
    const texts = emitted.get(code) ?? new Set();
    if (ROUTINE_EVENTS.includes(code) || texts.has(message) || texts.size >= TEXTS_PER_EVENT_MAX)
      return false;
    emitted.set(code, texts.add(message));
    return true;
  };
  const logger: Logger = {
    log: (level, code, text, fields = {}) => {
      const message = printable(text);
      if (fields.audit === true && fields.protocol !== "library") {
        const line = { ts: new Date().toISOString(), level, event: code, msg: text, ...fields };
        process.stderr.write(`${printableJson(JSON.stringify(line))}\n`);
      } else if (USAGE_EVENTS.includes(code)) emit(message, { type: "NornicWarning", code });
      else if (
        level === "error" ||
        (level === "warn" && fields.audit !== true && isDue(code, message))
      )
        emit(message, {
          code,
          ...(Object.keys(fields).length > 0 && { detail: printableJson(JSON.stringify(fields)) }),
        });
    },
    child: () => logger,
  };
  return logger;
}

import type { Logger } from "../../runtime/index.ts";
import { writeStandardError } from "../../runtime/node/host-process.ts";
import { warningLogger } from "../../runtime/node/warning-logger.ts";

/** The warnings of a node in a process whose event loop may be blocked. */
export function standardErrorLogger(): Logger {
  return warningLogger((message, { code, detail }) =>
    writeStandardError(`nornic-replication: [${code}] ${message}${detail ? ` ${detail}` : ""}\n`),
  );
}

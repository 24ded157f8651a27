import { type Logger, silentLogger } from "../../runtime/index.js";
import type { Command } from "../command.js";
import { WRITE_RULES } from "./call-options.js";
import { OptionChecker, warnOnce } from "./checker.js";
import { ANY, INTERNAL } from "./rules.js";

const FIELDS = new OptionChecker<Command & { readonly id?: unknown }>({
  type: ANY,
  data: ANY,
  requestId: WRITE_RULES.requestId,
  id: INTERNAL,
});

/** Returns the command with its request id, which is one of its fields or else the call's option. */
export function withRequestId(
  command: Command,
  option: string | undefined,
  logger: Logger,
): Command {
  // An empty id means none. Further fields are the application's, and need no warning.
  const own = command.requestId === "" ? undefined : FIELDS.check(command, silentLogger).requestId;
  const requestId = own ?? option;
  if (option !== undefined && option !== requestId)
    warnOnce(logger, "option_ignored", "requestId is ignored: the command has its own");
  if (requestId === command.requestId) return command;
  return { type: command.type, data: command.data, requestId };
}

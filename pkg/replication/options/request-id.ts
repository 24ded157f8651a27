import type { Logger } from "../../runtime/index.ts";
import type { Command } from "../command.ts";
import { ReplicationError } from "../errors.ts";
import { WRITE_RULES } from "./call-options.ts";
import { OptionChecker } from "./checker.ts";

const ID_FIELD = new OptionChecker<Pick<Command, "requestId">>({
  requestId: WRITE_RULES.requestId,
});

/** A command may have fields of the application, but these would be mistaken for its request id. */
const ID_NAME = /^x?[-_]?req(?!ueste[dr]).*(id|key|token)$|idempoten|dedup/i;

/** Returns the command with its request id, which is one of its fields or else the call's option. */
export function withRequestId(
  command: Command,
  option: string | undefined,
  logger: Logger,
): Command {
  const own = ownRequestId(command, logger);
  if (own !== undefined && option !== undefined && own !== option) {
    const message = "the call had no effect: requestId differs from that of the command; pass one";
    throw new ReplicationError("INVALID", message, { field: "requestId" });
  }
  const requestId = own ?? option;
  if (requestId === command.requestId) return command;
  return { type: command.type, data: command.data, requestId };
}

function ownRequestId(command: Command, logger: Logger): Command["requestId"] {
  // An empty id means none.
  if (command.requestId === "") return undefined;
  const fields: Record<string, unknown> = { requestId: command.requestId };
  for (const name in command) {
    if (name === "type" || name === "data" || name === "requestId") continue;
    if (ID_FIELD.knows(name) || ID_NAME.test(name)) fields[name] = Reflect.get(command, name);
  }
  return ID_FIELD.check(fields, logger).requestId;
}

import type { Logger } from "../../../runtime/index.ts";
import { forwardingLogger } from "../../forwarding-logger.ts";
import type { Post } from "./thread-messages.ts";

/** Sends the lines on the channel that the application's thread also reads while it is blocked. */
export function threadLogger(post: Post): Logger {
  return forwardingLogger((line) => {
    if (line.kind === "log")
      post({ kind: "log", line: [line.level, line.event, line.message, line.fields] });
  });
}

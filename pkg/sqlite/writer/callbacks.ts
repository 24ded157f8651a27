import type { Logger } from "../../runtime/index.ts";
import type { FunctionCall } from "../api/transactions.ts";
import { type BlockingPort, receive, send } from "../blocking-port.ts";
import type { Packed } from "../values.ts";
import type { Completion, FromWriter, ToWriter } from "./messages.ts";

/** The writer's synchronous calls to the application's thread. */
export interface WriterCallbacks {
  readonly logger: Logger;
  callFunction(call: FunctionCall, execute: (statement: Packed) => Completion): Completion;
  /** Runs `replace` while no other thread has the database open. */
  withoutReaders(replace: () => void): void;
  onModified(): void;
}

export function callbacksOver(port: BlockingPort): WriterCallbacks {
  const post = (message: FromWriter): void => send(port, message);
  const logger: Logger = { log: (...record) => post({ kind: "log", record }), child: () => logger };
  return {
    logger,
    onModified: () => post({ kind: "modified" }),
    callFunction(call, execute) {
      post({ kind: "call", ...call });
      for (;;) {
        const next = receive<ToWriter>(port);
        if (next?.kind === "return") return next.completion;
        if (next?.kind === "statement") post({ kind: "response", completion: execute(next.text) });
      }
    },
    withoutReaders(replace) {
      post({ kind: "suspend" });
      receive(port);
      try {
        replace();
      } finally {
        post({ kind: "resume" });
      }
    },
  };
}

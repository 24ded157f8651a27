/** Transaction functions are closures, so they run in the application's thread wherever the node does. */

import type { Timers } from "../../runtime/index.ts";
import type { TransactionFunctions } from "../api/transactions.ts";
import { type BlockingPort, send } from "../blocking-port.ts";
import { type AwaitProgram, FunctionRunner } from "../replica/function-runner.ts";
import type { FromWriter, ToWriter } from "../writer/messages.ts";

/** The application may be waiting synchronously for a write that is queued behind the call. */
const START_WAIT_MS = 1_000;

/** Whichever thread sets `claim` first completes the call. */
type Relayed = FromWriter & { readonly claim?: Int32Array };

const wins = (claim: Int32Array): boolean => Atomics.exchange(claim, 0, 1) === 0;

/** In the node's thread. @returns the handler of the writer's `call` and `response` */
export function relayFunctions(
  writer: BlockingPort,
  application: BlockingPort,
  timers: Timers,
): (message: FromWriter) => void {
  let cancel = (): void => {};
  application.port.on("message", (message: ToWriter) => {
    cancel();
    send(writer, message);
  });
  return (message) => {
    // A call that is in the log cannot be refused.
    if (message.kind !== "call" || !message.isOnlyRun) return send(application, message);
    const claim = new Int32Array(new SharedArrayBuffer(4));
    send<Relayed>(application, { ...message, claim });
    cancel = timers.after(START_WAIT_MS, () => {
      if (!wins(claim)) return;
      const text = `transaction function ${message.name} was not run, because the leader's application thread is blocked: retry the call`;
      send<ToWriter>(writer, { kind: "return", completion: { code: "OVERLOADED", message: text } });
    });
  };
}

/** In the application's thread. */
export function serveFunctions(
  port: BlockingPort,
  functions: TransactionFunctions,
  awaitProgram: AwaitProgram,
): void {
  let runner: FunctionRunner | undefined;
  port.port.on("message", (message: Relayed) => {
    if (message.kind === "response") runner?.run(message.completion);
    if (message.kind !== "call" || (message.claim && !wins(message.claim))) return;
    runner = new FunctionRunner(port, functions, message, awaitProgram);
    runner.run();
  });
  port.port.unref();
}

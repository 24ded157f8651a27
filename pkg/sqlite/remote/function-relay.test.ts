import { receiveMessageOnPort } from "node:worker_threads";
import { expect, it, onTestFinished, vi } from "vitest";
import { VirtualTime } from "../../../test/support/index.ts";
import type { Transaction } from "../api/transactions.ts";
import { type BlockingPort, blockingChannel } from "../blocking-port.ts";
import { stringify } from "../values.ts";
import type { FromWriter } from "../writer/messages.ts";
import { relayFunctions, serveFunctions } from "./function-relay.ts";

const RETURNED = { kind: "return", completion: stringify("done") };

function drain({ port }: BlockingPort): unknown[] {
  const messages: unknown[] = [];
  for (let next = receiveMessageOnPort(port); next; next = receiveMessageOnPort(port))
    messages.push(next.message);
  return messages;
}

function deliver(receiver: BlockingPort): void {
  for (const message of drain(receiver)) receiver.port.emit("message", message);
}

/** A relay whose threads and timeout run only when the test says so. */
function open(body: (tx: Transaction) => unknown = () => "done") {
  const [writer, toWriter] = blockingChannel();
  const [application, toApplication] = blockingChannel();
  const timers = new VirtualTime();
  const after = vi.spyOn(timers, "after");
  const relay = relayFunctions(toWriter, toApplication, timers);
  const run = vi.fn(body);
  serveFunctions(application, { run }, () => undefined);
  onTestFinished(() => {
    for (const { port } of [writer, application]) port.close();
  });
  return {
    run,
    relay,
    call: (isOnlyRun: boolean) =>
      relay({ kind: "call", name: "run", args: stringify(null), isOnlyRun } as FromWriter),
    runApplication: () => deliver(application),
    expire: () => after.mock.lastCall?.[1](),
    receivedByWriter(): unknown[] {
      deliver(toApplication);
      return drain(writer);
    },
  };
}

it("never runs a call that it has refused because the application was blocked", () => {
  const node = open();
  node.call(true);
  node.expire();
  node.runApplication();
  expect(node.receivedByWriter()).toMatchObject([{ completion: { code: "OVERLOADED" } }]);
  expect(node.run).not.toHaveBeenCalled();
});

it("never refuses a call that has started", () => {
  const node = open();
  node.call(true);
  node.runApplication();
  node.expire();
  expect(node.receivedByWriter()).toEqual([RETURNED]);
});

it("never refuses a call that is in the log, and runs each call once", () => {
  const node = open();
  for (const _ of [1, 2]) {
    node.call(false);
    node.expire();
    node.runApplication();
    expect(node.receivedByWriter()).toEqual([RETURNED]);
  }
});

it("resumes a logged call with the response to its slow statement", () => {
  const node = open((tx) => tx.execute("DELETE FROM t"));
  node.call(false);
  node.runApplication();
  expect(node.receivedByWriter()).toMatchObject([{ kind: "statement" }]);
  const completion = { code: "TOO_LARGE", message: "too many rows" } as const;
  node.relay({ kind: "response", completion });
  node.runApplication();
  expect(node.receivedByWriter()).toEqual([{ kind: "return", completion }]);
});

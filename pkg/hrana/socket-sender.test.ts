import { expect, it } from "vitest";
import { nextTurn, systemTimers } from "../runtime/node/time.ts";
import { SocketSender } from "./socket-sender.ts";

it("responses of consecutive turns share a system call, in order and up to a limit", async () => {
  const writes: string[][] = [];
  const stream = { cork: () => writes.push([]), uncork: () => {} };
  const send = (message, _, done) => {
    writes.at(-1).push(String(message));
    done?.();
  };
  const context = { timers: systemTimers, limits: { chunkBytes: 1_000, streamStallMs: 60_000 } };
  const sender = new SocketSender(context, { OPEN: 1, readyState: 1, send }, stream);
  const texts = Array.from({ length: 20 }, (_, at) => String(at));
  const sent = [];
  for (const text of texts) {
    sent.push(sender.send(text));
    await nextTurn();
  }
  await Promise.all(sent);
  expect(writes.flat()).toEqual(texts);
  expect(writes).toHaveLength(2);
});

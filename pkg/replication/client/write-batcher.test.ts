import { describe, expect, it } from "vitest";
import { VirtualTime } from "../../../test/support/index.ts";
import type { RequestId } from "../../base/index.ts";
import { DEFAULT_LIMITS } from "../limits.ts";
import type { ToNode } from "./channel.ts";
import { WriteBatcher } from "./write-batcher.ts";

const TWO_IN_FLIGHT = { ...DEFAULT_LIMITS, messagesUnderWayMax: 2 };

/**
 * Returns a batcher, a function that adds writes in one turn, and the calls of each sent message.
 */
function open(limits = TWO_IN_FLIGHT) {
  const time = new VirtualTime();
  const sent: number[][] = [];
  const onMessage = (message: ToNode) => {
    if (message.kind !== "propose") return;
    sent.push(Array.from(message.packed.ends, (_, at) => message.firstCall + at));
  };
  const writes = new WriteBatcher(time, time, limits, onMessage);
  let call = 0;
  const write = async (count = 1, data = new Uint8Array()) => {
    for (let left = count; left > 0; left -= 1) {
      call += 1;
      const requestId = `r${call}` as RequestId;
      writes.add(call, { type: 7, data, requestId, timestamp: "", durability: undefined });
    }
    await time.advance(0);
  };
  return { time, sent, writes, write };
}

describe("WriteBatcher", () => {
  it("sends the writes of one event loop turn in one message", async () => {
    const { sent, write } = open();
    await write(3);
    expect(sent).toEqual([[1, 2, 3]]);
  });

  it("batches writes while two messages are in flight, until the next response", async () => {
    const { time, sent, writes, write } = open();
    await write();
    await write();
    await write();
    await write(2);
    expect(sent).toEqual([[1], [2]]);
    writes.onResponse();
    await time.advance(0);
    expect(sent).toEqual([[1], [2], [3, 4, 5]]);
    expect(time.pending()).toBe(0);
  });

  it("adds writes triggered by a response to the waiting batch", async () => {
    const { sent, writes, write } = open();
    await write();
    await write();
    await write();
    writes.onResponse();
    await write(2);
    expect(sent).toEqual([[1], [2], [3, 4, 5]]);
  });

  it("never delays a sequential client", async () => {
    const { time, sent, writes, write } = open();
    for (let round = 1; round <= 10; round += 1) {
      await write();
      expect(sent).toHaveLength(round);
      writes.onResponse();
    }
    expect(time.monotonicMs()).toBe(0);
  });

  it("without a response, sends a batch 5 ms after its first write", async () => {
    const { time, sent, write } = open();
    await write();
    await write();
    await write();
    await time.advance(4);
    await write();
    await time.advance(0.9);
    expect(sent).toEqual([[1], [2]]);
    await time.advance(0.1);
    expect(sent).toEqual([[1], [2], [3, 4]]);
    await write();
    await time.advance(4.9);
    expect(sent).toHaveLength(3);
    await time.advance(0.1);
    expect(sent.at(-1)).toEqual([5]);
  });

  it("sends a batch immediately at the count or byte limit", async () => {
    const { sent, write } = open({ ...TWO_IN_FLIGHT, gatheredWritesMax: 4 });
    await write();
    await write();
    await write(3);
    expect(sent).toHaveLength(2);
    await write();
    expect(sent.at(-1)).toEqual([3, 4, 5, 6]);
    const large = open({ ...TWO_IN_FLIGHT, gatheredBytesMax: 1_000 });
    await large.write();
    await large.write();
    await large.write();
    expect(large.sent).toHaveLength(2);
    await large.write(1, new Uint8Array(1_000));
    expect(large.sent.at(-1)).toEqual([3, 4]);
  });

  it("flush and discard cancel the timer", async () => {
    const { time, sent, writes, write } = open();
    await write();
    await write();
    await write();
    writes.flush();
    expect(sent.at(-1)).toEqual([3]);
    expect(time.pending()).toBe(0);
    const turn = write();
    writes.flush();
    await turn;
    expect(sent.at(-1)).toEqual([4]);
    expect(time.pending()).toBe(0);
    await write(2);
    expect(writes.discard()).toEqual([5, 6]);
    expect(time.pending()).toBe(0);
    expect(sent).toHaveLength(4);
  });
});

import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import type { LogIndex, Term } from "../../base/index.ts";
import { ReplicationError } from "../errors.ts";
import { MessageType, type PeerPayload } from "../ports/index.ts";
import { DURABILITIES } from "../replicator.ts";
import {
  decodeForwardResponse,
  encodeForwardResponse,
  forwardedWrites,
  forwardMessage,
} from "./forward-wire.ts";

const write = fc.record(
  {
    payload: fc.uint8Array({ minLength: 1, maxLength: 200 }),
    durability: fc.constantFrom(...DURABILITIES),
  },
  { requiredKeys: ["payload"] },
);

describe("forwarded write encoding", () => {
  it("FW-1 round-trips payloads and requested durabilities", async () => {
    await fc.assert(
      fc.property(fc.array(write, { maxLength: 40 }), (writes) => {
        const message = forwardMessage(writes);
        expect(message.type).toBe(MessageType.forward);
        const arrived = forwardedWrites(message.payload);
        const plain = (list: typeof writes) =>
          list.map(({ payload, durability }) => [Buffer.from(payload).toString("hex"), durability]);
        expect(plain(arrived as typeof writes)).toEqual(plain(writes));
      }),
    );
  });

  it("FW-1 omits the durability list if no write requests one", () => {
    const { payload } = forwardMessage([{ payload: new Uint8Array([1]) }]);
    expect(payload).not.toHaveProperty("wants");
  });

  it("FW-1 round-trips results and errors", () => {
    const index = 7 as LogIndex;
    const results = [
      {
        result: { index, replayed: true, ok: true as const, value: [{ id: "a" }] },
        term: 3 as Term,
        durability: "persisted" as const,
      },
      { refused: new ReplicationError("NO_STANDBY", "none is there") },
    ];
    const arrived = decodeForwardResponse(encodeForwardResponse(results));
    expect(arrived[0]).toEqual(results[0]);
    expect(arrived[1]).toMatchObject({ refused: { code: "NO_STANDBY", message: "none is there" } });
  });

  const good = { ends: [1, 3], data: new Uint8Array(3) };
  it.each<[string, PeerPayload, RegExp]>([
    ["ends that go back", { ...good, ends: [2, 1] }, /ends/],
    ["ends short of the data", { ...good, ends: [1, 2] }, /ends/],
    ["wants of no write", { ...good, wants: [[2, "local"]] }, /wants/],
    ["wants of no place", { ...good, wants: [["0", "local"]] }, /wants/],
    ["wants of no durability", { ...good, wants: [[0, "everywhere"]] }, /wants/],
    ["wants that are no pairs", { ...good, wants: ["local"] }, /wants/],
    ["more wants than writes", { ...good, wants: Array(3).fill([0, "local"]) }, /wants/],
  ])("FW-2 rejects %s and names the field", (_, payload, field) => {
    expect(() => forwardedWrites(payload)).toThrow(field);
    expect(() => forwardedWrites(payload)).toThrow(ReplicationError);
  });
});

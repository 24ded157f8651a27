import { describe, expect, it } from "vitest";
import { settle } from "../../../test/support/index.ts";
import { resultOf } from "../../../test/support/router-fixture.ts";
import type { NodeId } from "../../base/index.ts";
import { ReplicationError } from "../errors.ts";
import type { Write } from "../mode/tickets.ts";
import { MessageType } from "../ports/index.ts";
import {
  decodeForwardResponse,
  encodeForwardResponse,
  forwardedWrites,
  forwardMessage,
} from "./forward-wire.ts";
import { RemoteWrites } from "./remote-writes.ts";

const WRITE = { payload: Uint8Array.of(1) };

/** A leader whose `receive` takes a message of one write, with further wire fields. */
function openLeader() {
  const proposed: Write[] = [];
  const leader = new RemoteWrites(
    (writes) => {
      for (const write of writes) proposed.push(write);
    },
    { monotonicMs: () => 1_000 },
  );
  const receive = (fields: object) => {
    const payload = { ends: [1], data: WRITE.payload, ...fields };
    return leader.take("a" as NodeId, { type: MessageType.forward, payload });
  };
  return { leader, proposed, receive };
}

describe("forwarded writes on the leader", () => {
  it("DR-51 a message has a deadline only if it has `hold_ms`", () => {
    const { proposed, receive } = openLeader();
    const limited = forwardMessage([WRITE], undefined, 600).payload;
    expect(limited).toMatchObject({ hold_ms: 600 });
    for (const fields of [limited, {}]) void receive(fields);
    expect(proposed.map(({ deadlineMs }) => deadlineMs)).toEqual([1_600, undefined]);
  });

  it.each([
    ["a refusal", {}, 1],
    ["a lock conflict", { verdict: "locked" }, 2],
    ["an error after the commit", { committed: { index: 1, term: 1 } }, 2],
  ])("DR-40 only a refusal stops the following messages: %s", (_, details, count) => {
    const { proposed, receive } = openLeader();
    void receive({ seq: 1 });
    proposed[0]?.onResult({ refused: new ReplicationError("OVERLOADED", "refused", details) });
    void receive({ seq: 2, after: 1 });
    expect(proposed).toHaveLength(count);
  });

  it("DR-40 a message without a predecessor starts a new chain after a refusal", () => {
    const { proposed, receive } = openLeader();
    void receive({ seq: 1 });
    proposed[0]?.onResult(resultOf("NO_LEADER"));
    void receive({ seq: 2 });
    void receive({ seq: 3, after: 2 });
    expect(proposed).toHaveLength(3);
  });

  it("FW-1 responds when every write has a result, also to an empty message", async () => {
    const { leader, proposed } = openLeader();
    const responses: unknown[] = [];
    for (const writes of [[], [WRITE, WRITE]])
      void leader.append(writes).then((results) => responses.push([...results]));
    proposed[1]?.onResult(resultOf("READ_ONLY"));
    await settle();
    proposed[0]?.onResult(resultOf("ok"));
    await settle();
    expect(responses).toEqual([[], [resultOf("ok"), resultOf("READ_ONLY")]]);
  });

  it("refuses writes while 50,000 are in flight", async () => {
    const { leader, proposed } = openLeader();
    void leader.append(new Array(50_000).fill(WRITE));
    const excess = leader.append([WRITE]);
    expect(proposed.length).toBe(50_000);
    expect(await excess).toMatchObject([{ refused: { code: "OVERLOADED" } }]);
    proposed[0]?.onResult(resultOf("ok"));
    void leader.append([WRITE]);
    expect(proposed.length).toBe(50_001);
  });

  it.each([
    [{ seq: -1 }, "seq"],
    [{ seq: 2, after: "1" }, "after"],
    [{ ends: [0.5, 1] }, "ends must be ascending"],
    [{ ends: [1, 1] }, "ends must be ascending"],
    [{ ends: [2] }, "ends must be ascending"],
    [{ wants: [0] }, "wants"],
    [{ claims: [0] }, "claims"],
    [{ claims: [[-1, {}, false]] }, "claims"],
    [{ claims: [[1, {}, false]] }, "claims"],
    [{ claims: [[0, {}, "no"]] }, "claims"],
  ])("FW-2 rejects a message with %j", async (fields, text) => {
    const { proposed, receive } = openLeader();
    const error = receive(fields).catch((cause) => cause);
    expect(proposed).toEqual([]);
    expect(await error).toMatchObject({ code: "INVALID", message: expect.stringContaining(text) });
  });
});

describe("optional wire fields", () => {
  it("FW-1 carries a claim and its retry flag, and omits unused fields", () => {
    const writes = [WRITE, { ...WRITE, claim: { key: "k" }, isRetry: true }];
    expect(forwardedWrites(forwardMessage(writes).payload)).toEqual(writes);
    expect(Object.keys(Object(forwardMessage([WRITE]).payload))).toEqual(["ends", "data"]);
  });

  it.each([{}, { applied: true }])("FW-1 carries a rejection with %j", (fields) => {
    const result = { index: 1, replayed: false, ok: false, code: "INVALID", message: "no" };
    const results = [{ ...resultOf("ok"), result: { ...result, ...fields } }];
    expect(decodeForwardResponse(encodeForwardResponse(results as never))).toEqual(results);
  });

  it("FW-2 rejects a response of another type", () => {
    const response = { ...encodeForwardResponse([]), type: MessageType.forward };
    expect(() => decodeForwardResponse(response)).toThrow("type must be forwardResponse");
  });
});

import { describe, expect, it } from "vitest";
import type { NodeId } from "../../base/index.ts";
import { EMPTY_ACK, PendingPeerRequests } from "./pending-requests.ts";

const n1 = "n1" as NodeId;
const message = (type: number) => ({ type, payload: null });

function setup() {
  let nowMs = 0;
  const clock = { monotonicMs: () => nowMs, wallMs: () => nowMs };
  const open = new PendingPeerRequests(clock, 1_000);
  const pass = (ms: number) => {
    nowMs += ms;
    open.sweep();
  };
  return { open, pass };
}

describe("PendingPeerRequests", () => {
  it("a response completes the oldest request and acknowledges the others it covers", async () => {
    const { open } = setup();
    const responses = [5, 9, 12].map((upTo) => open.add(n1, "append_response", upTo));
    expect(open.respond(n1, "append_response", message(4), 9)).toBe(true);
    expect(await Promise.all(responses.slice(0, 2))).toEqual([message(4), EMPTY_ACK]);
    expect(open.respond(n1, "append_response", message(4), 12)).toBe(true);
    expect(await responses[2]).toEqual(message(4));
    expect(open.respond(n1, "append_response", message(4), 12)).toBe(false);
  });

  it("a rejection completes one request, and only of the same kind and peer", async () => {
    const { open } = setup();
    const first = open.add(n1, "append_response", 5);
    const second = open.add(n1, "append_response", 9);
    expect(open.respond(n1, "heartbeat_response", message(4), 9)).toBe(false);
    expect(open.respond("n2" as NodeId, "append_response", message(4), 9)).toBe(false);
    expect(open.respond(n1, "append_response", message(7), 0)).toBe(true);
    expect(await first).toEqual(message(7));
    open.respond(n1, "append_response", message(8), 0);
    expect(await second).toEqual(message(8));
  });

  it("fails requests on timeout and on close", async () => {
    const { open, pass } = setup();
    const old = open.add(n1, "vote_response", 0);
    const oldResult = old.catch((error: { code: string }) => error.code);
    pass(600);
    const young = open.add(n1, "vote_response", 0);
    const youngResult = young.catch((error: { code: string }) => error.code);
    pass(600);
    expect(await oldResult).toBe("NO_LEADER");
    open.close();
    expect(await youngResult).toBe("NO_LEADER");
  });
});

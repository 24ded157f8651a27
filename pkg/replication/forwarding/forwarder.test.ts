import { describe, expect, it } from "vitest";
import { settle, VirtualTime } from "../../../test/support/index.ts";
import type { NodeId } from "../../base/index.ts";
import { type ErrorCode, ReplicationError } from "../errors.ts";
import type { WriteResult } from "../mode/tickets.ts";
import { TransportError } from "../ports/index.ts";
import { Forwarder } from "./forwarder.ts";

const LEADER_WAIT_MS = 1_000;

/**
 * Returns the final error code of a write whose forwarding attempts fail with these errors in turn.
 */
async function outcomeOf(...refusals: readonly (ErrorCode | TransportError)[]): Promise<string> {
  const time = new VirtualTime();
  const results: WriteResult[] = [];
  const left = [...refusals];
  const forwarder = new Forwarder({
    clock: time,
    leaderWaitMs: LEADER_WAIT_MS,
    retryMs: LEADER_WAIT_MS,
    self: "n1" as NodeId,
    leader: () => "n2" as NodeId,
    append: () => expect.unreachable(),
    forward: async (): Promise<readonly WriteResult[]> => {
      const code = left.shift();
      if (code === undefined) throw new Error("the link broke");
      if (code instanceof TransportError) throw code;
      return [{ refused: new ReplicationError(code, "said the leader") }];
    },
    noLeader: () => new ReplicationError("NO_LEADER", "nobody was found"),
  });
  forwarder.submit([{ payload: new Uint8Array([1]), onResult: (last) => results.push(last) }]);
  for (let tries = 0; tries < 20 && results.length === 0; tries += 1) {
    await settle();
    await time.advance(LEADER_WAIT_MS / 10);
    forwarder.retry();
  }
  const [result] = results;
  return result !== undefined && "refused" in result ? result.refused.code : "no refusal";
}

describe("forwarded writes", () => {
  it("RB-3 a refusal after an indeterminate attempt is reported as COMMIT_UNKNOWN", async () => {
    expect(await outcomeOf("COMMIT_UNKNOWN", "READ_ONLY")).toBe("COMMIT_UNKNOWN");
    expect(await outcomeOf("COMMIT_UNKNOWN", "OVERLOADED")).toBe("COMMIT_UNKNOWN");
    expect(await outcomeOf("NOT_LEADER", "COMMIT_UNKNOWN", "NOT_LEADER", "READ_ONLY")).toBe(
      "COMMIT_UNKNOWN",
    );
  });

  it("RB-3 a timeout after a broken connection is reported as COMMIT_UNKNOWN", async () => {
    const refusals = new Array<ErrorCode>(20).fill("NO_LEADER");
    expect(await outcomeOf("COMMIT_UNKNOWN", ...refusals)).toBe("COMMIT_UNKNOWN");
    expect(await outcomeOf()).toBe("COMMIT_UNKNOWN");
  });

  it("RB-3 reports a definite failure if every attempt was refused", async () => {
    expect(await outcomeOf("TOO_LARGE")).toBe("TOO_LARGE");
    expect(await outcomeOf(...new Array<ErrorCode>(20).fill("NOT_LEADER"))).toBe("NOT_LEADER");
  });

  it("RB-3 reports a definite failure if no attempt was sent", async () => {
    const unsent = new TransportError("DISCONNECTED", "connection refused", { isUnsent: true });
    const cut = new TransportError("DISCONNECTED", "the link broke");
    expect(await outcomeOf(...new Array(20).fill(unsent))).toBe("NO_LEADER");
    expect(await outcomeOf(unsent, cut, ...new Array(20).fill(unsent))).toBe("COMMIT_UNKNOWN");
  });

  it("RB-9 retries a write that a stopping leader refused", async () => {
    expect(await outcomeOf("SHUTTING_DOWN", "NOT_LEADER", "TOO_LARGE")).toBe("TOO_LARGE");
  });

  it("RB-7 retries KEY_BLOCKED until the write times out", async () => {
    expect(await outcomeOf("KEY_BLOCKED", "TOO_LARGE")).toBe("TOO_LARGE");
    const blocked = new Array<ErrorCode>(20).fill("KEY_BLOCKED");
    expect(await outcomeOf(...blocked)).toBe("KEY_BLOCKED");
    expect(await outcomeOf("COMMIT_UNKNOWN", ...blocked)).toBe("COMMIT_UNKNOWN");
  });
});

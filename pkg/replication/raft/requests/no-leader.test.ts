import { describe, expect, it } from "vitest";
import type { NodeId } from "../../../base/index.ts";
import type { Membership } from "../core/membership.ts";
import { noLeader } from "./no-leader.ts";

const member = (id: string) => ({ id: id as NodeId, address: `${id}:1`, disk: id });

function codeFor(voters: string, connected: string, outgoing = ""): string {
  const list = (ids: string) => [...ids].map(member);
  const membership = {
    voters: list(voters),
    outgoing: list(outgoing),
    learners: [],
  } as unknown as Membership;
  return noLeader({
    membership,
    self: "a" as NodeId,
    retryAfterMs: 10,
    isConnected: (id) => connected.includes(id),
  }).code;
}

describe("the error after waiting for a leader times out", () => {
  it("RB-5 is NO_QUORUM if the node cannot reach a majority of the voters", () => {
    expect(codeFor("abc", "")).toBe("NO_QUORUM");
    expect(codeFor("abcd", "b")).toBe("NO_QUORUM");
    expect(codeFor("bcd", "b")).toBe("NO_QUORUM");
  });

  it("RB-5 is NO_LEADER if the node can reach a majority", () => {
    expect(codeFor("abc", "b")).toBe("NO_LEADER");
    expect(codeFor("a", "")).toBe("NO_LEADER");
    expect(codeFor("bcd", "bd")).toBe("NO_LEADER");
    expect(codeFor("", "")).toBe("NO_LEADER");
  });

  it("RB-5 considers both voter sets during joint consensus", () => {
    expect(codeFor("ab", "b", "acd")).toBe("NO_QUORUM");
    expect(codeFor("acd", "b", "ab")).toBe("NO_QUORUM");
    expect(codeFor("ab", "bc", "acd")).toBe("NO_LEADER");
  });
});

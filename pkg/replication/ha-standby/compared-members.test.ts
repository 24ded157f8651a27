import { describe, expect, it } from "vitest";
import type { NodeId } from "../../base/index.ts";
import { comparedMembers } from "./mode.ts";

const ids = ["a", "b", "c"] as NodeId[];
const [a, b, c] = ids as [NodeId, NodeId, NodeId];

function membersAt(self: NodeId, primary: NodeId | null) {
  const peers = ids.filter((id) => id !== self).map((id) => ({ id }));
  return comparedMembers(self, peers, primary);
}

describe("the only voter in verification", () => {
  it("HB-12 is the primary on every node", () => {
    for (const self of ids) {
      const { voters, learners, joint } = membersAt(self, b);
      expect([voters, [...learners].sort(), joint]).toEqual([[b], [a, c], false]);
    }
  });

  it("HB-12 is the node itself when there is no primary", () => {
    expect(membersAt(a, null)).toMatchObject({ voters: [a], learners: [b, c], joint: false });
  });
});

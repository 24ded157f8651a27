import { expect, it } from "vitest";
import { wasSoleMember } from "./sole-member.ts";

it.each([
  { primary: undefined, isSole: true },
  { primary: "eu", isSole: false },
])(
  "other regions are members only with a primary region: $primary",
  async ({ primary, isSole }) => {
    const copies = [{ history: { timelines: [{ writer: "eu1" }] } }];
    const backup = { copies, lastConfig: async () => undefined };
    const inventory = { self: "eu1", node: { isEmpty: true }, backup };
    const config = { raft: { bootstrap: true }, region: { primary, remotes: [{ id: "us" }] } };
    expect(await wasSoleMember(inventory, config)).toBe(isSole);
  },
);

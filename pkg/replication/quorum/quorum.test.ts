import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { countVotes, hasQuorum, majority, quorumReached } from "./quorum.ts";

const values = fc.array(fc.nat(20), { minLength: 1, maxLength: 9 });
const members = fc.uniqueArray(fc.nat(9), { minLength: 1, maxLength: 7 });
const chosen = fc.uniqueArray(fc.nat(9), { maxLength: 10 });

describe("quorum", () => {
  it("RA-17 returns the highest value that a majority has reached", async () => {
    await fc.assert(
      fc.property(values, (list) => {
        const electorate = { voters: list.map((_, at) => at), outgoing: [] };
        const reached = quorumReached(electorate, (at) => list[at] as number);
        const count = (limit: number) => list.filter((value) => value >= limit).length;
        expect(count(reached)).toBeGreaterThanOrEqual(majority(list.length));
        expect(count(reached + 1)).toBeLessThan(majority(list.length));
      }),
    );
  });

  it("RA-17 any two quorums of a configuration intersect, joint or not", async () => {
    await fc.assert(
      fc.property(members, members, chosen, chosen, (voters, outgoing, a, b) => {
        const electorate = { voters, outgoing };
        const both = [a, b].every((set) => hasQuorum(electorate, (member) => set.includes(member)));
        if (both) expect(a.some((member) => b.includes(member))).toBe(true);
      }),
    );
  });

  it("RA-17 a joint quorum intersects every quorum of the old and the new voters", async () => {
    await fc.assert(
      fc.property(members, members, chosen, chosen, (voters, outgoing, a, b) => {
        if (!hasQuorum({ voters, outgoing }, (member) => a.includes(member))) return;
        for (const list of [voters, outgoing]) {
          if (!hasQuorum({ voters: list, outgoing: [] }, (member) => b.includes(member))) continue;
          expect(a.some((member) => b.includes(member))).toBe(true);
        }
      }),
    );
  });

  it("RA-17 an election is pending exactly while it can still be won", async () => {
    const vote = fc.constantFrom(true, false, undefined);
    await fc.assert(
      fc.property(members, fc.array(vote, { minLength: 10, maxLength: 10 }), (voters, votes) => {
        const electorate = { voters, outgoing: [] };
        const yes = voters.filter((member) => votes[member] === true).length;
        const no = voters.filter((member) => votes[member] === false).length;
        const need = majority(voters.length);
        const expected = yes >= need ? "won" : voters.length - no >= need ? "pending" : "lost";
        expect(countVotes(electorate, (member) => votes[member])).toBe(expected);
      }),
    );
  });

  it("RA-17 an empty voter set has no quorum", () => {
    expect(hasQuorum({ voters: [], outgoing: [] }, () => true)).toBe(false);
    expect(countVotes({ voters: [], outgoing: [] }, () => true)).toBe("lost");
  });
});

/** Under `run`, seeded call sequences give the same values and errors as on the real drivers. */

import { expect, it } from "vitest";
import { requires } from "../../harness/prerequisites.js";
import { repeated } from "../../support/lane-sampling.js";
import { SEED } from "../../support/sqlite/driver-steps.js";
import { tracedMembers } from "../../support/sqlite/traced-cluster.js";

it(
  "each driver equals its original on a leader and a follower, with and without pipes",
  requires("linux", "node-sqlite3"),
  async () => {
    const [piped, , plain] = await tracedMembers();
    let seed = SEED;
    for (const leader of [piped, plain]) {
      await leader.lead();
      for (const member of [piped, plain]) {
        const place = `${member === leader ? "leader" : "follower"} ${member.hasPipes ? "with" : "without"} pipes`;
        const pipes = await member.compare(
          "better-sqlite3",
          seed++,
          `better-sqlite3 on a ${place}`,
        );
        expect(pipes, place).toBe(member.hasPipes ? 2 : 0);
        // It never uses a pipe.
        if (repeated(member.hasPipes, true))
          await member.compare("sqlite3", seed++, `sqlite3 on a ${place}`);
      }
    }
  },
);

/** Under `run`, seeded call sequences give the same values and errors as on the real drivers. */

import { expect, it } from "vitest";
import { requires } from "../../harness/prerequisites.ts";
import { repeated } from "../../support/lane-sampling.ts";
import { type DriverName, SEED } from "../../support/sqlite/driver-steps.ts";
import { type TracedMember, tracedMembers } from "../../support/sqlite/traced-cluster.ts";

/** Compares a driver on a leader and on a follower, with a new seed for each. */
async function compare(driver: DriverName, leader: TracedMember, follower: TracedMember) {
  await leader.lead();
  for (const [role, member] of Object.entries({ leader, follower })) {
    const label = `${driver} on a ${role} ${member.hasPipes ? "with" : "without"} pipes`;
    const seed = SEED + (role === "leader" ? 0 : 1) + (member.hasPipes ? 0 : 2);
    const hasPipes = member.hasPipes && driver !== "sqlite3";
    expect(await member.compare(driver, seed, label), label).toBe(hasPipes ? 2 : 0);
  }
}

it(
  "better-sqlite3, sqlite3 and libsql equal their originals, with and without pipes",
  requires("linux", "node-sqlite3"),
  async () => {
    const [piped, , plain] = await tracedMembers();
    const drivers = ["better-sqlite3", "sqlite3", "libsql"] as const;
    for (const driver of drivers) await compare(driver, piped, plain);
    // The others send the same calls, or never use a pipe.
    for (const driver of repeated(drivers.slice(0, 1), drivers))
      await compare(driver, plain, piped);
  },
);

it("node:sqlite equals its original", requires("linux"), async () => {
  const [piped, other, plain] = await tracedMembers();
  await compare("node:sqlite", piped, other);
  if (repeated(false, true)) await compare("node:sqlite", plain, other);
});

import assert from "node:assert/strict";
import { expect, it } from "vitest";
import { type SimulationRandom, simulate } from "../../cmd/testing/index.ts";
import type { CommandContext, StateMachineDefinition } from "../../pkg/state-machine/index.ts";
import { runsOf, scaled } from "../support/lane-sampling.ts";

interface Queue {
  waiting: Map<string, unknown>;
  leased: Map<string, { lease: number; untilMs: number }>;
  done: Set<string>;
  attempts?: Map<string, number>;
}
type Release = StateMachineDefinition<Queue, object, unknown, unknown, CommandContext>;

/** Without `commands`, so that a test can wrap `apply`. */
async function load(version: number): Promise<Release> {
  const url = new URL(`../../examples/job-queue/version-${version}.mjs`, import.meta.url);
  const { commands: _commands, ...release } = (await import(url.href)).queue;
  return release;
}
const first = await load(1);
const second = await load(2);

/** Clients that complete the leases which they last saw on any replica. */
function workload() {
  const completedAt = new Set<number>();
  let seen: Readonly<Queue> | undefined;
  const options = {
    previous: first,
    command(random: SimulationRandom): object {
      const leases = [...(seen?.leased ?? [])].map(([id, { lease }]) => ({
        op: "complete",
        id,
        lease,
      }));
      if (leases.length > 0 && random.chance(1, 4)) return random.pick(leases);
      if (random.chance(1, 4))
        return random.pick([{ op: "expire" }, { op: "expire" }, { op: "add", id: 5 }]);
      return random.pick([
        { op: "add", id: `job-${random.between(1, 99)}` },
        { op: "take", leaseMs: random.between(1, 2_000) },
      ]);
    },
    invariant(state: Readonly<Queue>, version: number): void {
      seen = state;
      const ids = [...state.waiting.keys(), ...state.leased.keys(), ...state.done];
      assert.equal(new Set(ids).size, ids.length, "a job is in two places");
      if (state.done.size > 0) completedAt.add(version);
      for (const id of state.attempts ? state.leased.keys() : [])
        assert.ok(state.attempts?.has(id), "a lease has no attempt");
    },
  };
  return { options, completedAt };
}

it.each([
  ["raft", runsOf(scaled(24, 200))],
  ["ha_standby", runsOf(16)],
  ["standalone", runsOf(8)],
] as const)("the job queue goes from version 1 to 2 in %s on %i seeds", async (mode, seeds) => {
  for (let seed = 1; seed <= seeds; seed += 1) {
    const { options, completedAt } = workload();
    const { applied, rejected } = await simulate({ ...options, machine: second, mode, seed });
    expect(applied + rejected).toBe(100);
    expect(completedAt).toContain(2);
  }
});

const longerLeases = (release: Release): Release => ({
  ...release,
  apply: (state, command, context) => release.apply(state, { ...command, leaseMs: 5_000 }, context),
});
const { migrate: _migrate, ...unmigrated } = second;
const initial = (): Queue => ({ ...first.initial(), attempts: new Map() });
let migrations = 0;
const SHORT = { seeds: 3, commands: 45 };

it.each<[string, Release, string, string]>([
  ["a changed rule without a new version", longerLeases(first), "upgrade", "without a new version"],
  ["a changed rule that ignores the version", longerLeases(second), "upgrade", "context.version"],
  ["a missing migration", unmigrated, "exception", "apply() threw"],
  [
    "a field that only initial() adds",
    { ...unmigrated, initial },
    "upgrade",
    "migration is missing",
  ],
  [
    "a migration that reads an outside variable",
    {
      ...second,
      migrate: (state, version) => {
        second.migrate?.(state, version);
        state.attempts?.set("migrated", migrations++);
      },
    },
    "nondeterminism",
    "not deterministic",
  ],
])("catches %s", async (_name, machine, kind, text) => {
  const run = simulate({ ...workload().options, ...SHORT, machine });
  await expect(run).rejects.toMatchObject({ kind, message: expect.stringContaining(text) });
});

it("accepts a field that both initial() and the migration add", async () => {
  const { previous, command } = workload().options;
  const report = await simulate({
    ...SHORT,
    seeds: runsOf(1),
    previous,
    command,
    machine: { ...second, initial },
  });
  expect(report.applied).toBeGreaterThan(0);
});

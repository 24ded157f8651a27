import assert from "node:assert/strict";
import { describe, expect, it } from "vitest";
import { SimulationError, type SimulationRandom, simulate } from "../../cmd/testing/index.js";
import { type Command, keyValue } from "../../examples/key-value/key-value.js";
import { defineStateMachine } from "../../pkg/index.js";
import { runsOf } from "../support/quick-share.js";

type State = ReturnType<typeof keyValue.initial>;

function command(random: SimulationRandom): Command {
  const key = random.pick(["a", "b", "c", "d"]);
  if (random.chance(1, 5)) return { op: "delete", key };
  return {
    op: "put",
    key,
    value: `${random.between(0, 99)}`,
    ...(random.chance(1, 4) && { version: 0 }),
  };
}

function invariant({ items, revision }: State): void {
  const versions = [...items.values()].map(({ version }) => version);
  assert.equal(new Set(versions).size, versions.length);
  assert.ok(versions.every((version) => version <= revision));
}

const example = { machine: keyValue, command, invariant };

async function failureOf(run: Promise<unknown>): Promise<SimulationError> {
  const error = await run.catch((thrown: unknown) => thrown);
  expect(error).toBeInstanceOf(SimulationError);
  return error as SimulationError;
}

describe("the key-value example", () => {
  it.each([
    ["raft", runsOf(200)],
    ["ha_standby", runsOf(24)],
    ["standalone", runsOf(24)],
  ] as const)("passes in %s on %i seeds", { timeout: 1_800_000 }, async (mode, seeds) => {
    const report = await simulate({ ...example, mode, seeds });
    expect(report.applied + report.rejected).toBe(100 * seeds);
    expect(Math.min(report.rejected, report.crashes, report.snapshotsSaved)).toBeGreaterThan(0);
    if (mode !== "standalone") expect(report.partitions).toBeGreaterThan(0);
    if (mode === "raft") expect(report.snapshotsTransferred).toBeGreaterThan(0);
  });

  it("repeats a run from its seed", async () => {
    const run = async (seed: number) => {
      const lines: string[] = [];
      const { trace } = await simulate({
        ...example,
        seed,
        commands: 30,
        log: (line) => lines.push(line),
      });
      return { trace, lines };
    };
    const first = await run(7);
    expect(await run(7)).toEqual(first);
    expect((await run(8)).trace).not.toBe(first.trace);
  });
});

describe.each(["raft", "standalone"] as const)("planted mistakes in %s", (mode) => {
  let outside = 0;

  it.each([
    ["Date.now", () => Date.now()],
    ["the day of a Date", () => new Date().toISOString().slice(0, 10)],
    ["performance.now", () => performance.now()],
    ["Math.random", () => Math.random()],
  ])("catches an apply that reads %s, again from the seed", async (_name, read) => {
    const machine: typeof keyValue = {
      ...keyValue,
      apply: (state, { key }, context) =>
        keyValue.apply(state, { op: "put", key, value: `${read()}` }, context),
    };
    const { kind, seed, message } = await failureOf(
      simulate({ ...example, mode, machine, commands: 10 }),
    );
    expect(kind).toBe("nondeterminism");
    const again = await failureOf(simulate({ ...example, mode, machine, commands: 10, seed }));
    expect(again.message).toBe(message);
  });

  it("catches a result that depends on an outside variable", async () => {
    const machine: typeof keyValue = { ...keyValue, apply: () => ({ revision: outside++ }) };
    const { kind } = await failureOf(simulate({ ...example, mode, machine, commands: 10 }));
    expect(kind).toBe("nondeterminism");
  });

  it("catches a snapshot that omits a field", async () => {
    const machine: typeof keyValue = {
      ...keyValue,
      snapshot: ({ items }) => ({ items: [...items], revision: 0 }),
    };
    expect(await failureOf(simulate({ ...example, mode, machine }))).toMatchObject({
      kind: "snapshot",
      message: expect.stringContaining("state.revision differs"),
    });
  });

  it("catches a snapshot that omits a private field", async () => {
    class Sequence {
      #last = 0;
      next(): number {
        return ++this.#last;
      }
    }
    const machine = defineStateMachine({
      initial: () => new Sequence(),
      apply: (state, _command: null) => state.next(),
      snapshot: () => null,
      restore: () => new Sequence(),
    });
    const { kind } = await failureOf(
      simulate({ mode, machine, command: () => null, commands: 20 }),
    );
    expect(kind).toBe("snapshot");
  });

  it("reports a violated invariant and an exception with their cause", async () => {
    const small = ({ items }: State) => assert.ok(items.size < 3, "too many keys");
    expect(await failureOf(simulate({ ...example, mode, invariant: small }))).toMatchObject({
      kind: "invariant",
      cause: { message: "too many keys" },
    });
    const machine: typeof keyValue = { ...keyValue, apply: () => JSON.parse("{") };
    expect(await failureOf(simulate({ ...example, mode, machine }))).toMatchObject({
      kind: "exception",
      cause: { name: "SyntaxError" },
    });
  });
});

it("refuses invalid options, and restores the globals", async () => {
  const globals = () => [Date, Math.random, performance.now];
  const before = globals();
  await simulate({ ...example, mode: "standalone", seeds: 1, commands: 3 });
  expect(globals()).toEqual(before);
  await expect(simulate({ ...example, seeds: 0 })).rejects.toThrow("seeds must be a positive");
  await expect(simulate({ ...example, mode: "multi_region" as never })).rejects.toThrow(
    "mode must",
  );
  await expect(simulate({ ...example, runs: 3 } as never)).rejects.toThrow("unknown option runs");
});

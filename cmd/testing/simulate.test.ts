import assert from "node:assert/strict";
import { describe, expect, it } from "vitest";
import { keyValue } from "../../examples/key-value/key-value.ts";
import { defineStateMachine, reject } from "../../pkg/state-machine/definition.ts";
import { example, type State } from "../../test/support/key-value-workload.ts";
import { SimulationError, simulate } from "./index.ts";

async function failureOf(run: Promise<unknown>): Promise<SimulationError> {
  const error = await run.catch((thrown: unknown) => thrown);
  expect(error).toBeInstanceOf(SimulationError);
  return error as SimulationError;
}

describe.each(["raft", "standalone"] as const)("planted bugs in %s", (mode) => {
  let outside = 0;

  it.each([
    ["Date.now", () => Date.now()],
    ["the day of a Date", () => new Date().toISOString().slice(0, 10)],
    ["performance.now", () => performance.now()],
    ["Math.random", () => Math.random()],
  ])("catches an apply that reads %s, reproducibly from the seed", async (_name, read) => {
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

describe("SM-17 mistakes that leave all replicas equal", () => {
  type Queue = { jobs: number[] };
  class SoldOut extends Error {}
  const errors = [SoldOut];
  const fail = (error: Error): never => {
    throw error;
  };
  const initial = (): Queue => ({ jobs: [3, 1, 2] });
  const run = { mode: "standalone", seeds: 1, commands: 3, command: () => null } as const;

  it.each<[string, (state: Queue) => unknown]>([
    ["changed the state and then rejected", ({ jobs }) => jobs.pop() && reject("CONFLICT", "no")],
    [
      "throw a declared error before the first change",
      ({ jobs }) => jobs.pop() && fail(new SoldOut()),
    ],
    ["declare its class in errors", () => fail(new Error("sold out"))],
    ["looks like a new state", (state) => ({ ...state, jobs: [...state.jobs, 4] })],
  ])("fails an apply: %s", async (message, apply) => {
    const failure = await failureOf(simulate({ ...run, machine: { initial, apply, errors } }));
    expect(failure.message).toContain(message);
  });

  it.each([() => fail(new SoldOut()), () => reject("SOLD_OUT", "no")])(
    "accepts the application's own error %#",
    async (apply) => {
      const report = await simulate({ ...run, machine: { initial, apply, errors } });
      expect(report.rejected).toBe(3);
    },
  );

  it("fails a query in the invariant that changes the state", async () => {
    const machine = { initial, apply: () => {} };
    const invariant = ({ jobs }: Queue) => jobs.sort();
    const failure = await failureOf(simulate({ ...run, machine, invariant }));
    expect(failure.message).toContain("the invariant changed the state");
  });
});

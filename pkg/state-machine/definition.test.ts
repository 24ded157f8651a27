import { expect, it } from "vitest";
import { type ApplyContext, defineStateMachine, reject, withChecks } from "./definition.ts";

const context: ApplyContext = {
  index: 1,
  timestampMs: 0,
  requestId: "r",
  reject,
  reportProgress: () => {},
};

const counters = defineStateMachine({
  initial: () => ({ counts: new Map<string, number>() }),
  commands: {
    set(state, { key, count }: { key: string; count: number }, { version }) {
      state.counts.set(key, count);
      return { version };
    },
    get(state, { key }: { key: string }) {
      const count = state.counts.get(key);
      if (count === undefined) reject("NOT_FOUND", key);
      return count;
    },
    keys: (state) => [...state.counts.keys()],
  },
  snapshot: (state) => [...state.counts],
  restore: (pairs) => ({ counts: new Map(pairs) }),
});

it("dispatches a command by its op", () => {
  const state = counters.initial();
  counters.apply(state, { op: "set", key: "a", count: 2 }, context);
  expect(defineStateMachine(counters).apply(state, { op: "get", key: "a" }, context)).toBe(2);
  for (const command of [null, { op: "toString" }])
    expect(() => counters.apply(state, command as never, context)).toThrow("unknown op");
});

it.each([
  [{ version: 0 }, "version must be an integer"],
  [{ version: "2" }, "version must be an integer"],
  [{ migrate() {} }, "migrate needs version 2"],
  [{ version: 2, async migrate() {} }, "migrate must be synchronous"],
  [{ validate: {} }, "a function or a Standard Schema"],
  [{ apply() {} }, "either apply or commands"],
  [{ commands: { async set() {} } }, "commands.set must be synchronous"],
])("refuses an invalid definition: %#", (members, message) => {
  expect(() => defineStateMachine({ ...counters, ...members } as never)).toThrow(message);
});

it("withChecks keeps the methods of a definition that is a class instance", () => {
  class Definition {
    readonly #step = 2;
    initial() {
      return { count: 0 };
    }
    apply(state: { count: number }) {
      return state.count + this.#step;
    }
  }
  const checked = defineStateMachine(withChecks(new Definition()));
  expect(checked.apply(checked.initial(), null, context)).toBe(2);
});

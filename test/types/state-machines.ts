import { expectTypeOf } from "vitest";
import { keyValue } from "../../examples/key-value/key-value.ts";
import {
  defineStateMachine,
  openStateMachine,
  type ReplicationError,
  reject,
} from "../../pkg/api/index.ts";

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

// The op of a command selects the types of its arguments and of its result.
const node = await openStateMachine(counters, {});
const set = await node.apply({ op: "set", key: "a", count: 1 });
expectTypeOf(set.result).toEqualTypeOf<{ version: number }>();
expectTypeOf((await node.apply({ op: "get", key: "a" })).result).toEqualTypeOf<number>();
expectTypeOf((await node.apply({ op: "keys" })).result).toEqualTypeOf<string[]>();
// @ts-expect-error The key is missing.
await node.apply({ op: "get" });

for await (const event of node.watch()) {
  if (event.kind === "command" && event.op === "get")
    expectTypeOf(event.result).toEqualTypeOf<number>();
}

// A definition with one `apply` function has that function's result.
const store = await openStateMachine(keyValue, {});
const put = await store.apply({ op: "put", key: "a", value: "v" });
expectTypeOf(put.result).toEqualTypeOf<{ revision: number }>();

class NoFunds extends Error {
  readonly missing: number;

  constructor(missing: number) {
    super("insufficient funds");
    this.missing = missing;
  }
}

defineStateMachine({
  errors: [NoFunds],
  initial: () => ({}),
  apply: () => reject("SOLD_OUT", "none left", { item: "bolt" }),
});
declare const refusal: ReplicationError;
if (refusal.rejection instanceof NoFunds) expectTypeOf(refusal.rejection.missing).toBeNumber();

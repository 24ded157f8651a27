import { defineStateMachine } from "nornic-replication";

export type Command =
  | { readonly op: "put"; readonly key: string; readonly value: string; readonly version?: number }
  | { readonly op: "delete"; readonly key: string };

export interface Item {
  readonly value: string;
  readonly version: number;
}

/** A key-value store with compare-and-set: a `put` that names a version requires it; 0 means absent. */
export const keyValue = defineStateMachine({
  initial: () => ({ items: new Map<string, Item>(), revision: 0 }),

  apply(state, command: Command, context) {
    const version = state.items.get(command.key)?.version ?? 0;
    if (command.op === "delete") {
      if (version === 0) context.reject("NOT_FOUND", "no such key");
      state.items.delete(command.key);
    } else {
      if ((command.version ?? version) !== version) {
        context.reject("VERSION_MISMATCH", `the key has version ${version}`);
      }
      state.items.set(command.key, { value: command.value, version: state.revision + 1 });
    }
    state.revision += 1;
    return { revision: state.revision };
  },

  snapshot: ({ items, revision }) => ({ items: [...items], revision }),
  restore: ({ items, revision }) => ({ items: new Map(items), revision }),
});

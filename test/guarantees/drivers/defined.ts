import { type ApplicationHandle, defineStateMachine, reject } from "../../../pkg/api/index.ts";
import { DefinedStateMachine } from "../../../pkg/state-machine/defined-state-machine.ts";
import { DEFINED_KIND } from "../../../pkg/wiring/kinds/defined.ts";
import { type Driver, stallApply } from "./driver.ts";

type State = Map<string, string>;
type Command =
  | { readonly op: "put" | "insert"; readonly key: string; readonly value: string }
  | { readonly op: "remove"; readonly key: string };

const definitionOf = (suffix: string) =>
  defineStateMachine({
    initial: (): State => new Map(),
    apply(state: State, command: Command, { index }): number {
      if (command.op === "insert" && state.has(command.key)) reject("CONFLICT", "the key exists");
      if (command.op === "remove") state.delete(command.key);
      else state.set(command.key, command.value + suffix);
      return index;
    },
  });

const releaseOf = (suffix: string): Driver<ApplicationHandle<State, Command, number>> => ({
  name: "defined",
  kind: DEFINED_KIND,
  duplicateCode: "CONFLICT",
  open: (library, source, options) =>
    library.openStateMachine(definitionOf(suffix), source, options),
  upgraded: () => releaseOf(`${suffix}+`),
  stored: (value) => value + suffix,
  async put(writer, key, value, options) {
    const receipt = await writer.apply({ op: "put", key, value }, options);
    return { receipt, response: receipt };
  },
  insert: (node, key, value, options) => node.apply({ op: "insert", key, value }, options),
  remove: (node, key) => node.apply({ op: "remove", key }),
  read: (node, options) => node.read((state) => Object.fromEntries(state), options),
  checksItself: true,
  corrupt: (node, _, key) => node.read((state) => (state as State).delete(key)),
  // A loop in `apply` would also block the other nodes of this process.
  async stall(node) {
    const own = await node.read((state) => state);
    return stallApply(DefinedStateMachine.prototype, ({ state }) => state === own);
  },
});

export const defined = releaseOf("");

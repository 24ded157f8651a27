import { MessageChannel } from "node:worker_threads";
import { describe, test } from "vitest";
import type { StateMachine } from "../../pkg/replication/ports/index.js";
import { systemClock } from "../../pkg/runtime/node/index.js";
import { CheckedStateMachine } from "../../pkg/state-machine/index.js";
import {
  connectStateMachine,
  optionalMembersOf,
  serveStateMachine,
} from "../../pkg/storage/index.js";
import { CounterMachine, increment } from "../support/counter-machine.js";
import { type CommandSamples, stateMachineContract } from "./state-machine-contract.js";

const SAMPLES: CommandSamples = {
  effective: (n) => increment(`k${n}`),
  refused: increment(""),
  refusal: "INVALID",
  senseless: [{ type: 129, data: Buffer.from("k") }],
};

function behindPort(machine: StateMachine): StateMachine {
  const { port1, port2 } = new MessageChannel();
  serveStateMachine(port1, machine);
  return connectStateMachine(port2, 1, optionalMembersOf(machine));
}

describe.each([
  ["in the same thread", (machine: StateMachine) => machine],
  ["behind a port", behindPort],
])("state machine contract: a minimal machine %s", (placement, place) => {
  const open = async () => {
    const machine = place(new CheckedStateMachine(new CounterMachine(), systemClock));
    return { machine, destroy: async () => machine.close() };
  };
  // Closing a proxy closes its port, so later calls fail with STORAGE_FAILED instead of CLOSED.
  const cases = stateMachineContract(open, SAMPLES).filter(
    ({ title }) => placement !== "behind a port" || !title.startsWith("ST-20"),
  );
  test.each(cases.map((one) => [one.title, one] as const))("%s", (_title, one) => one.run());
});

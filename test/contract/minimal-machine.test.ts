import { MessageChannel } from "node:worker_threads";
import { describe, expect, onTestFinished, test } from "vitest";
import { type Awaitable, NO_POSITION } from "../../pkg/base/index.ts";
import { ApplyWatchdog } from "../../pkg/replication/driver/apply-watchdog.ts";
import type { StateMachine } from "../../pkg/replication/ports/index.ts";
import { OPTIONAL_METHODS } from "../../pkg/replication/ports/state-machine.ts";
import type { SetAside } from "../../pkg/replication/set-aside/index.ts";
import { ReplaceableState } from "../../pkg/replication/verification/replaceable-state.ts";
import { silentLogger } from "../../pkg/runtime/index.ts";
import { systemClock } from "../../pkg/runtime/node/index.ts";
import { VirtualTime } from "../../pkg/simulation/index.ts";
import { CheckedStateMachine } from "../../pkg/state-machine/index.ts";
import {
  connectStateMachine,
  optionalMembersOf,
  serveStateMachine,
} from "../../pkg/state-machine/state-machine-port.ts";
import {
  callsOver,
  serveApplicationStateMachine,
} from "../../pkg/wiring/application-state-machine.ts";
import { CounterMachine, increment } from "../support/counter-machine.ts";
import { type CommandSamples, stateMachineContract } from "./state-machine-contract.ts";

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

/** The calls share a port with the replicator's channel, as in the application's thread. */
function behindSharedPort(machine: StateMachine): StateMachine {
  const { port1, port2 } = new MessageChannel();
  onTestFinished(() => port1.close());
  serveApplicationStateMachine(port1, machine, () => {});
  return connectStateMachine(callsOver(port2), 1, optionalMembersOf(machine));
}

/** Adds the decorators of a replicated node. */
function replicated(machine: StateMachine): Promise<StateMachine> {
  const time = new VirtualTime();
  const deps = { clock: systemClock, timers: time, logger: silentLogger, timeoutMs: 1_000 };
  const setAside = { onRestored() {} } as SetAside;
  return ReplaceableState.open(
    new ApplyWatchdog(machine, deps),
    NO_POSITION,
    silentLogger,
    setAside,
  );
}

describe.each<[string, (machine: StateMachine) => Awaitable<StateMachine>]>([
  ["in the same thread", (machine) => machine],
  ["behind a port", behindPort],
  ["behind the replicator's port", behindSharedPort],
  ["replicated in the same thread", replicated],
  ["replicated behind the replicator's port", (machine) => replicated(behindSharedPort(machine))],
])("state machine contract: a minimal machine %s", (placement, place) => {
  const open = async (inner: StateMachine = new CounterMachine()) => {
    const machine = await place(new CheckedStateMachine(inner, systemClock));
    return { machine, destroy: async () => machine.close() };
  };
  // Closing a proxy closes its port, so later calls fail with STORAGE_FAILED instead of CLOSED.
  const cases = stateMachineContract(open, SAMPLES).filter(
    ({ title }) => !placement.endsWith("port") || !title.startsWith("ST-20"),
  );
  test.each(cases.map((one) => [one.title, one] as const))("%s", (_title, one) => one.run());

  test.each(Object.entries(OPTIONAL_METHODS))(
    "forwards %s, or returns its default",
    async (method, absent) => {
      for (const [members, expected] of [
        [{}, absent],
        [{ [method]: () => 42 }, 42],
      ]) {
        const { machine, destroy } = await open(Object.assign(new CounterMachine(), members));
        onTestFinished(destroy);
        expect(await Reflect.get(machine, method).call(machine)).toEqual(expected);
      }
    },
  );
});

/** An application's files and further databases during a rolling upgrade. */

import path from "node:path";
import { expect, it } from "vitest";
import { LAUNCHER, NORNICCTL } from "../harness/nornicd.ts";
import { requires } from "../harness/prerequisites.ts";
import { buildReleased } from "../harness/released.ts";
import { PREVIOUS_RELEASE } from "../harness/released-files.ts";
import { STORES, Stores } from "../harness/stores.ts";
import type { Machine } from "../harness/supervised.ts";

const STYLES = ["WAL", "rollback", "replaced file"];

async function nornicctl(machine: Machine, ...args: string[]): Promise<void> {
  const program = machine.node([NORNICCTL, ...args]);
  expect(await program.exited, program.err + program.lines.join("\n")).toBe(0);
}

it(
  `UP-1 a successor on ${PREVIOUS_RELEASE} gets every cut, and the level rises under the application`,
  requires("history", "linux"),
  async () => {
    const released = path.join(await buildReleased(), "../../nornic-replication/main.js");
    const stores = await Stores.create("raft", STYLES);
    const { machines } = stores;
    const start = (machine: Machine, program: string) =>
      machine.runs.push(machine.node([program, "run", "--", ...STORES]));
    const upgrade = async (machine: Machine) => {
      expect(await machine.current.signal("SIGTERM"), machine.current.err).toBe(0);
      start(machine, LAUNCHER);
      await machine.current.prints("[application_standby]");
      await nornicctl(machine, "wait");
    };
    const moveTo = (machine: Machine) =>
      nornicctl(machine, "transfer-leader", machine.settings.NORNICDB_CLUSTER_NODE_ID);

    for (const machine of machines) start(machine, released);
    const first = await stores.next();
    const upgraded = machines.find((one) => one !== first.machine) as Machine;
    const others = machines.filter((one) => one !== upgraded);
    await upgrade(upgraded);
    await moveTo(upgraded);
    const second = await stores.next();
    expect(second.machine).toBe(upgraded);

    await second.killMember();
    const third = await stores.next();
    start(upgraded, LAUNCHER);
    await nornicctl(upgraded, "wait");

    await upgrade(others.find((one) => one !== third.machine) as Machine);
    await upgrade(third.machine);
    const fourth = await stores.next();
    await nornicctl(fourth.machine, "upgrade", "finish");
    await fourth.advance(STYLES, 20);
    await fourth.killMember();
    await stores.next();
  },
);

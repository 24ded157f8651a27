/** An application's files and further databases during a rolling upgrade. */

import { readFileSync } from "node:fs";
import path from "node:path";
import Database from "better-sqlite3";
import { expect, it } from "vitest";
import { LAUNCHER, NORNICCTL } from "../harness/nornicd.js";
import { requires } from "../harness/prerequisites.js";
import { buildReleased } from "../harness/released.js";
import { PREVIOUS_RELEASE } from "../harness/released-files.js";
import { missingFrom, type Serials, STORES, Stores } from "../harness/stores.js";
import { type Machine, POLLS } from "../harness/supervised.js";
import { until } from "../harness/until.js";

const STYLES = ["WAL", "rollback", "replaced file"];

async function nornicctl(machine: Machine, ...args: string[]): Promise<void> {
  const program = machine.node([NORNICCTL, ...args]);
  expect(await program.exited, program.err + program.lines.join("\n")).toBe(0);
}

/** Reads an idle member's copies without opening them with SQLite, which would add side files. */
function serialsOn(machine: Machine): Serials {
  const serialOf = (style: string): number => {
    // Bytes 18 and 19 select WAL mode, which a database in memory lacks.
    const db = new Database(readFileSync(machine.at(`stores/${style}/db`)).fill(1, 18, 20));
    const serial = db.prepare("SELECT n FROM serial").pluck().get();
    db.close();
    return serial;
  };
  return {
    WAL: serialOf("WAL"),
    rollback: serialOf("rollback"),
    "replaced file": readFileSync(machine.at("stores/replaced file/file")).readUInt32LE(20),
  };
}

it(
  `UP-1 a successor on ${PREVIOUS_RELEASE} gets whole files, and the level rises under the application`,
  requires("history", "linux"),
  async () => {
    const released = path.join(await buildReleased(), "../../nornic-replication/main.js");
    // The release copies a database through SQLite, so its writers need a busy timeout and pauses.
    const settings = { BUSY_TIMEOUT_MS: "60000", PAUSE_MS_MAX: "20" };
    const stores = await Stores.create("raft", STYLES, settings);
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

    // Below level 14, a commit need not wait for another database.
    const { acknowledged } = second;
    const arrived = async () =>
      others.every((one) => missingFrom(serialsOn(one), acknowledged).length === 0);
    await until("the members on the release have the writes", arrived, POLLS);
    await second.killMember();
    const third = await stores.next(acknowledged);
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

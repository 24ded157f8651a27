/** With `NORNICDB_FILES` alone, no fault loses a record that a response has acknowledged or shown. */

import { mkdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, it, onTestFinished } from "vitest";
import { mountAt } from "../harness/faults/volumes.ts";
import { requires } from "../harness/prerequisites.ts";
import { RECORDS, RecordClients } from "../harness/record-clients.ts";
import type { Machine } from "../harness/supervised.ts";
import { labMachines } from "./support/lab-machines.ts";

const ROUNDS = Number(process.env.CHAOS_ROUNDS ?? 3);
const PORT = 8080;
const VOLUME_MIB = 256;
/** A full disk need not move the application, so it lasts for a fixed time. */
const FULL_MS = 4_000;

interface Fault {
  /** Starts it on the active machine, and returns the function that ends it. */
  inject(active: Machine, isolate: (machine: Machine) => () => void): () => unknown;
  readonly durationMs?: number;
}

function suspend(...pids: number[]): () => void {
  for (const pid of pids) process.kill(pid, "SIGSTOP");
  return () => {
    for (const pid of pids) process.kill(pid, "SIGCONT");
  };
}

function fill(directory: string): () => void {
  const file = `${directory}/filler`;
  expect(() => writeFileSync(file, Buffer.alloc(VOLUME_MIB * 2 ** 20))).toThrow(/ENOSPC/);
  return () => rmSync(file);
}

const FAULTS: Record<string, Fault> = {
  kill: {
    inject(active) {
      active.current.child.kill("SIGKILL");
      return () => active.run(RECORDS.command);
    },
  },
  "suspension of the machine": {
    inject: ({ instance, current }) => suspend(instance.pid, Number(current.child.pid)),
  },
  "suspension of the node alone": { inject: ({ current }) => suspend(Number(current.child.pid)) },
  partition: { inject: (active, isolate) => isolate(active) },
  "full data directory": { inject: (active) => fill(active.at("node")), durationMs: FULL_MS },
  "full listed directory": { inject: (active) => fill(active.at("volume")), durationMs: FULL_MS },
};

it.for(["raft", "ha_standby", "multi_region"])("%s", requires("namespaces"), async (mode) => {
  const settings = { ...RECORDS.settings, NORNICDB_DATA_DIR: "node/data", PORT: `${PORT}` };
  const { lab, machines, healthy, isolate } = await labMachines(mode, settings, RECORDS.files);
  for (const machine of machines) {
    for (const name of ["node", "volume"]) {
      mkdirSync(machine.at(name));
      const size = `size=${VOLUME_MIB}m`;
      onTestFinished(mountAt(machine.at(name), "-t", "tmpfs", "-o", size, "tmpfs"));
    }
    mkdirSync(machine.at("volume/data"));
    symlinkSync("volume/data", machine.at("data"));
    machine.run(RECORDS.command);
  }
  const ports = await Promise.all(machines.map((_, at) => lab.forward(at, PORT)));
  const clients = new RecordClients(ports);
  for (let round = 1; round <= ROUNDS; round += 1) {
    for (const [name, { inject, durationMs }] of Object.entries(FAULTS)) {
      // A pair promises nothing while its standby is not in sync.
      await clients.serving();
      await healthy();
      const active = await clients.serving();
      console.log(`${mode}, round ${round}: ${name} on member ${active}`);
      const heal = inject(machines[active], isolate);
      await (durationMs === undefined ? clients.serving(active) : sleep(durationMs));
      heal();
    }
  }
  await clients.serving();
  await healthy();
  console.log(`${mode}: ${await clients.check()} records`);
});

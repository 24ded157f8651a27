import { mkdirSync, readdirSync, rmSync, statfsSync, symlinkSync, writeFileSync } from "node:fs";
import path from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { clusterEnvironments } from "../harness/embedded-cluster.ts";
import { memoryVolume } from "../harness/faults/volumes.ts";
import { NORNICCTL } from "../harness/nornicd.ts";
import { requires } from "../harness/prerequisites.ts";
import { LEDGER, Machine, nextWriter, POLLS } from "../harness/supervised.ts";
import { until } from "../harness/until.ts";
import { checkUploads, UPLOADS } from "../harness/uploads.ts";

function fill(directory: string): () => void {
  const file = path.join(directory, "filler");
  expect(() => writeFileSync(file, Buffer.alloc(512 * 1024 * 1024))).toThrow(/ENOSPC/);
  return () => rmSync(file);
}

/** Leaves half of the disk reserve, so that small writes still fit. */
function fillIntoReserve(directory: string): () => void {
  const file = path.join(directory, "filler");
  const { bavail, bsize } = statfsSync(directory);
  writeFileSync(file, Buffer.alloc(bavail * bsize - 8 * 1024 * 1024));
  return () => rmSync(file);
}

/** Each member has one volume for its data directory, and one for its uploads. */
async function deploy() {
  const environments = await clusterEnvironments("raft", { ...UPLOADS.settings, PAUSE_MS: "100" });
  const members = environments.map((env) => {
    const [data, uploads] = [memoryVolume(400), memoryVolume(400)];
    for (const volume of [data, uploads]) onTestFinished(() => volume.destroy());
    const machine = new Machine(
      { ...env, NORNICDB_DATA_DIR: `${data.directory}/node` },
      UPLOADS.files,
    );
    mkdirSync(`${uploads.directory}/uploads`);
    symlinkSync(`${uploads.directory}/uploads`, machine.at("uploads"));
    machine.run(LEDGER);
    return { machine, data: data.directory, uploads: uploads.directory };
  });
  const machines = members.map(({ machine }) => machine);
  const active = await nextWriter(machines);
  const ordered = members.toSorted(
    (a, b) => Number(b.machine === active) - Number(a.machine === active),
  );
  return { machines, members: ordered };
}

async function writes(machines: readonly Machine[], count: number): Promise<void> {
  for (let at = 0; at < count; at += 1) await nextWriter(machines);
}

/** Lets the member run the application, which compares each row with its file. */
async function checkOn(machine: Machine, machines: readonly Machine[]): Promise<void> {
  const { NORNICDB_CLUSTER_NODE_ID: id } = machine.settings;
  await until(
    "the member leads",
    async () => (await machine.node([NORNICCTL, "transfer-leader", id]).exited) === 0,
    POLLS,
  );
  await nextWriter([machine]);
  await checkUploads(machines, machine);
}

it.for([
  ["full", "leader"],
  ["nearly full", "leader"],
  ["full", "follower"],
])("a %s data directory on the %s loses no file", requires("namespaces"), async ([state, role]) => {
  const { machines, members } = await deploy();
  const full = members[role === "leader" ? 0 : 1];
  const free = (state === "full" ? fill : fillIntoReserve)(full.data);
  await writes(
    machines.filter((one) => one !== full.machine),
    25,
  );
  free();
  await writes(machines, 5);
  await checkOn(full.machine, machines);
});

it(
  "a follower whose listed directory is full starts no instance, and then catches up",
  requires("namespaces"),
  async () => {
    const { machines, members } = await deploy();
    const { machine, uploads } = members[1];
    const free = fill(uploads);
    await writes(machines, 25);
    await machine.current.prints("cannot be written");
    await machine.node([NORNICCTL, "transfer-leader", machine.settings.NORNICDB_CLUSTER_NODE_ID])
      .exited;
    await machine.current.prints("its files are not ready");
    await nextWriter(machines.filter((one) => one !== machine));
    expect(machine.current.printed("started")).toEqual([]);
    free();
    await checkOn(machine, machines);
    expect(readdirSync(`${uploads}/uploads`, { recursive: true }).join()).not.toContain(
      ".nornic-part",
    );
  },
);

import { describe, expect, it } from "vitest";
import { SimDisk, seededRandom, VirtualTime } from "../../../test/support/index.ts";
import { type LogIndex, type NodeId, toLogIndex, toTerm } from "../../base/index.ts";
import { createMemoryStorage } from "../../storage/index.ts";
import type { Entry } from "../ports/index.ts";
import { decodeSnapshot } from "../snapshot/index.ts";
import { SalvageFiles } from "./salvage-files.ts";
import { SalvageSnapshots } from "./salvage-snapshots.ts";

const DIRECTORY = "/data/salvage";
const noop = (index: number): Entry => ({
  index: toLogIndex(index),
  term: toTerm(3),
  kind: "noop",
  payload: new Uint8Array(0),
});

/** A node at entry 7, whose log begins after entry 5. */
async function open() {
  const time = new VirtualTime();
  const disk = new SimDisk({ time, random: seededRandom(3) });
  const stateMachine = createMemoryStorage();
  await stateMachine.applyBatch([1, 2, 3, 4, 5, 6, 7].map(noop));
  const ports = { fileSystem: disk, directory: DIRECTORY, clock: time, timers: time };
  const nodeId = "n1" as NodeId;
  const salvageSnapshots = new SalvageSnapshots({ ...ports, stateMachine, clusterId: "c", nodeId });
  const files = new SalvageFiles(ports);
  const first = { index: toLogIndex(6), term: toTerm(3) };
  const save = (primary: string, term = 3) => {
    const origin = { node: nodeId, primary: primary as NodeId, epoch: toTerm(4), first };
    const read = (from: LogIndex) => [{ ...noop(from), term: toTerm(term) }];
    return files.write({ ...origin, last: toLogIndex(7) }, read, () => salvageSnapshots.keep());
  };
  return { disk, time, files, stateMachine, save };
}

async function* bytesOf(disk: SimDisk, path: string): AsyncGenerator<Uint8Array> {
  const file = disk.open(path, "read");
  const bytes = new Uint8Array(file.sizeBytes());
  file.read(bytes, 0);
  file.close();
  yield bytes;
}

describe("salvage snapshots", () => {
  it("LW-4 use the snapshot file format, and survive a power loss with their salvage file", async () => {
    const { disk, files, stateMachine, save } = await open();
    const id = await save("n2");
    disk.crash({ keepPercent: 0 });
    const { state } = files.summary(id);
    const { manifest, chunks } = await decodeSnapshot(bytesOf(disk, state ?? ""));
    const position = { index: 7, term: 3 };
    expect(manifest).toMatchObject({ clusterId: "c", nodeId: "n1", position, storage: "own" });
    const restored = createMemoryStorage();
    expect(await restored.restore(chunks())).toEqual(position);
    expect(await restored.digest()).toEqual(await stateMachine.digest());
    expect([...files.entries(id)]).toHaveLength(2);
  });

  it("LW-4 are shared between salvage files, and deleted with the last of them", async () => {
    const { disk, time, files, save } = await open();
    const snapshots = () => disk.list(DIRECTORY).filter((name) => name.startsWith("state-"));
    const both = [save("n2")];
    await time.advance(5);
    both.push(save("n3", 4));
    const [one, other] = await Promise.all(both);
    expect(snapshots()).toEqual(["state-7-3.snapshot"]);
    await files.discard(one ?? "");
    expect(files.summary(other ?? "").state).toBe(`${DIRECTORY}/state-7-3.snapshot`);
    await files.discard(other ?? "");
    expect(disk.list(DIRECTORY)).toEqual([]);
  });

  it("LW-4 a tail that is salvaged again gets no second file, unless the first is corrupt", async () => {
    const { disk, time, files, save } = await open();
    const id = await save("n2");
    await time.advance(5);
    expect(await save("n3")).toBe(id);
    expect(disk.list(DIRECTORY)).toEqual([`${id}.salvage`, "state-7-3.snapshot"]);
    disk.corrupt(`${DIRECTORY}/${id}.salvage`, 120, 1);
    expect([...files.entries(await save("n3"))]).toHaveLength(2);
  });

  it("LW-4 fail on a full disk, with an error that names the writes at risk", async () => {
    const { disk, files, save } = await open();
    disk.capacityBytes = 400;
    await expect(save("n2")).rejects.toMatchObject({
      code: "STORAGE_FAILED",
      message: expect.stringMatching(
        /writes that no other node has.* needs 1 MiB of free disk space/,
      ),
      details: { hint: expect.stringContaining("free disk space") },
    });
    expect(files.list()).toEqual([]);
    disk.capacityBytes = 1_000_000;
    await save("n2");
    expect(disk.list(DIRECTORY).filter((name) => name.startsWith("state-"))).toHaveLength(1);
  });
});

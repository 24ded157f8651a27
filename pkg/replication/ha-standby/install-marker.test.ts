import { describe, expect, it } from "vitest";
import { SimDisk, seededRandom, VirtualTime } from "../../../test/support/index.ts";
import { toLogIndex, toTerm } from "../../base/index.ts";
import { InstallMarker } from "./install-marker.ts";

const POSITION = { index: toLogIndex(70), term: toTerm(4) };

async function open() {
  const disk = new SimDisk({ time: new VirtualTime(), random: seededRandom(5) });
  await disk.makeDirectory("/data");
  return { disk, file: new InstallMarker(disk, "/data") };
}

describe("the snapshot install marker", () => {
  it("HB-11 survives a power loss, and is cleared after the install", async () => {
    const { disk, file } = await open();
    expect(file.read()).toBeNull();
    await file.write(POSITION);
    disk.crash({ keepPercent: 0 });
    expect(file.read()).toEqual(POSITION);
    await file.clear();
    disk.crash({ keepPercent: 0 });
    expect(file.read()).toBeNull();
  });

  it("HB-11 fails with a hint if the file has no position", async () => {
    const { disk, file } = await open();
    disk.open("/data/installing.json", "create").write(Buffer.from("{}"), 0);
    expect(() => file.read()).toThrow(/installing.json cannot be read/);
  });
});

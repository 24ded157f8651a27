/** 0.10.0 could respond while a file was not in the log. An upgrade must not destroy that only copy. */

import fs from "node:fs";
import { describe, expect, it, onTestFinished } from "vitest";
import { FileMember } from "../../pkg/files/thread/member.ts";
import { requires } from "../harness/prerequisites.ts";
import { importFromReleased } from "../harness/released.ts";
import type * as Released from "../harness/released-member.ts";
import { override } from "../simulation/accidents/override.ts";
import { Disk, FileLog } from "../support/sqlite/file-members.ts";

const STORE = "rows ".repeat(1_000);

/** Each lets the leader merge `journal` into `store`, and respond without logging the result. */
const MERGES = {
  async deferred(leader: Disk, limits: object) {
    onTestFinished(override(limits, { openBehindBytesMax: 100 }));
    const descriptor = fs.openSync(leader.at("data/store"), "w");
    fs.writeSync(descriptor, STORE);
    fs.rmSync(leader.at("data/journal"));
    await leader.open().barrier("response");
    fs.closeSync(descriptor);
  },
  async excused(leader: Disk, limits: object) {
    onTestFinished(override(limits, { spaceFactor: 1e15 }));
    leader.write("data/store", STORE);
    fs.rmSync(leader.at("data/journal"));
    await expect(leader.open().barrier("response")).rejects.toThrow(/free space/);
    await leader.lead();
    await leader.open().barrier("response");
  },
};

describe.each(["deferred", "excused"] as const)("a file that 0.10.0 has %s", (kind) => {
  async function clusterWithUnloggedFile() {
    const released = await importFromReleased<typeof Released>("test/harness/released-member.ts");
    const log = new FileLog();
    const leader = new Disk(log, { "data/journal": "rows", "data/store": "" });
    leader.Member = released.FileMember;
    await leader.lead();
    const follower = await new Disk(log).follow();
    await MERGES[kind](leader, released.FILE_LIMITS);
    return { leader, follower };
  }

  function upgrade(disk: Disk, hasInstance: boolean): Disk {
    disk.stop(hasInstance);
    disk.Member = FileMember;
    return disk;
  }

  const options = requires("history", "linux");

  it.for([
    ["stop", false],
    ["kill", true],
  ] as const)(
    "FS-1 is published if its member leads again after a %s",
    options,
    async ([, isKill]) => {
      const { leader, follower } = await clusterWithUnloggedFile();
      upgrade(leader, isKill);
      expect((await follower.follow()).tree()).toEqual({ "data/store": "" });
      await leader.lead();
      expect([leader.tree(), (await follower.follow()).tree()]).toEqual(
        Array(2).fill({ "data/store": STORE }),
      );
    },
  );

  it.for([
    ["stop", false],
    ["kill", true],
  ] as const)(
    "FS-1 is set aside if another member leads after a %s",
    options,
    async ([, isKill]) => {
      const { leader, follower } = await clusterWithUnloggedFile();
      upgrade(leader, isKill);
      await follower.lead();
      await leader.follow();
      expect(leader.setAside()).toEqual([`data/store: ${STORE}`]);
      const { setAside } = await leader.open().status();
      expect(await leader.open().publish(setAside[0], [])).toEqual(["data/store"]);
      await follower.commit();
      expect(follower.tree()).toEqual({ "data/store": STORE });
    },
  );
});

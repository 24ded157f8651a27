import { execFileSync } from "node:child_process";
import { tmpdir } from "node:os";
import { describe, expect, test } from "vitest";
import { freeBytes, obstacleAmong, volumeBytes } from "./volume.ts";

const MOUNTS = `22 1 8:1 / / rw,relatime shared:1 - ext4 /dev/sda1 rw
30 22 0:40 / /mnt/shared rw - nfs4 server:/export rw,vers=4.2,local_lock=none,addr=127.0.0.1
31 22 0:41 / /mnt/own rw - nfs server:/export rw,nolock,vers=3
32 22 0:42 / /mnt/my\\040files rw - fuse.sshfs me@host: rw
33 32 0:43 / /mnt/my\\040files/disk rw - xfs /dev/sdb rw
34 22 0:44 / /gluster rw - fuse.glusterfs host:/vol rw`;

describe("volumes", () => {
  test("space is counted in the unit that df uses", () => {
    const folder = tmpdir();
    const [, size, , available] = execFileSync("df", ["-kP", folder], { encoding: "utf8" })
      .split("\n")[1]!
      .split(/\s+/)
      .map(Number);
    const free = freeBytes(folder) / 1024;
    expect(Math.abs(free - available!) / available!).toBeLessThan(0.2);
    expect(volumeBytes(folder) / 1024).toBeCloseTo(size!, -2);
  });

  test.each([
    ["/data", undefined],
    ["/mnt/shared/data", undefined],
    ["/mnt/own", "nfs with nolock"],
    ["/mnt/owner", undefined],
    ["/mnt/my files/a", "fuse.sshfs"],
    ["/mnt/my files/disk/a", undefined],
    ["/gluster/a", undefined],
  ])("derives from the mount whether other machines see a lock in %s", (path, obstacle) => {
    expect(obstacleAmong(MOUNTS, path)).toBe(obstacle);
  });
});

import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";

/** A private file system for one test, on a loop device or tmpfs. Needs Linux and root. */
export interface Volume {
  readonly directory: string;
  unmount(): void;
  remount(): void;
  makeReadOnly(): void;
  /** Blocks all writes until `thaw`. Not supported on tmpfs. */
  freeze(): void;
  thaw(): void;
  destroy(): void;
}

const run = (program: string, ...args: string[]) =>
  execFileSync(program, args, { stdio: ["ignore", "pipe", "pipe"] });

function mounted(directory: string, home: string, mount: () => unknown): Volume {
  mount();
  return {
    directory,
    unmount: () => run("umount", directory),
    remount: mount,
    makeReadOnly: () => run("mount", "-o", "remount,ro", directory),
    freeze: () => run("fsfreeze", "--freeze", directory),
    thaw: () => run("fsfreeze", "--unfreeze", directory),
    destroy: () => {
      run("umount", "--lazy", directory);
      rmSync(home, { recursive: true, force: true });
    },
  };
}

export function loopVolume(type: "ext4" | "xfs", mebibytes: number): Volume {
  const home = mkdtempSync(path.join(tmpdir(), "nornic-volume-"));
  const image = path.join(home, "image");
  const directory = path.join(home, "mount");
  mkdirSync(directory);
  writeFileSync(image, "");
  truncateSync(image, mebibytes * 1024 * 1024);
  run(`mkfs.${type}`, "-q", ...(type === "ext4" ? ["-F"] : ["-f"]), image);
  return mounted(directory, home, () => run("mount", "-o", "loop", image, directory));
}

export function memoryVolume(mebibytes: number): Volume {
  const directory = mkdtempSync(path.join(tmpdir(), "nornic-volume-"));
  const size = `size=${mebibytes}m`;
  return mounted(directory, directory, () =>
    run("mount", "-t", "tmpfs", "-o", size, "tmpfs", directory),
  );
}

/** `_IOR('X', 125, u32)` is the shutdown ioctl of ext4 and xfs. Flag 2 discards unflushed data. */
const CUT_POWER = `
import fcntl, os, struct, sys
fcntl.ioctl(os.open(sys.argv[1], os.O_RDONLY), 0x8004587D, struct.pack("I", 2))
`;

/** Simulates a power failure: shuts the file system down without flushing its journal. */
export function cutPower(volume: Volume): void {
  run("python3", "-c", CUT_POWER, volume.directory);
}

/**
 * Mounts at a path below a test's own directory, with the arguments of `mount` that precede it.
 * @returns a function that unmounts lazily, and may be called again
 */
export function mountAt(target: string, ...args: string[]): () => void {
  run("mount", ...args, target);
  let isMounted = true;
  return () => {
    if (isMounted) run("umount", "--lazy", target);
    isMounted = false;
  };
}

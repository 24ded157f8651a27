import { type ChildProcess, execFile, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { promisify } from "node:util";
import { ROOT } from "../nornicd.ts";
import { until, untilSucceeds } from "../until.ts";

/** `$1` is a scratch directory for the overlay, `$2` the checkout, `$3` the Node.js binary. */
const BOOT = `
groups=$(awk '$3 == "cgroup2" {print $2; exit}' /proc/mounts)/$(basename "$1")
mkdir "$groups"
echo $$ > "$groups/cgroup.procs"
exec unshare --fork --kill-child --pid --mount --uts --ipc --net --cgroup bash -ec "$0" machine "$@"
`;

/**
 * Boots systemd on an in-memory overlay of the host's root, with read-only kernel settings. The
 * checkout and Node.js are mounted under /opt, which the unit's sandbox does not hide.
 */
const INSIDE = `
mount --make-rprivate /
mount -t tmpfs tmpfs "$1"
root=$1/root
mkdir "$1/upper" "$1/work" "$root"
mount -t overlay overlay -o "lowerdir=/,upperdir=$1/upper,workdir=$1/work" "$root"
mount -t proc proc "$root/proc"
mount --bind "$root/proc/sys" "$root/proc/sys"
mount -o remount,bind,ro "$root/proc/sys"
mount -t sysfs -o ro sysfs "$root/sys"
mount -t cgroup2 cgroup2 "$root/sys/fs/cgroup"
for folder in dev run tmp; do mount -t tmpfs tmpfs "$root/$folder"; done
for device in null zero full random urandom tty; do
  touch "$root/dev/$device"
  mount --bind "/dev/$device" "$root/dev/$device"
done
mkdir "$root/dev/pts" "$root/dev/shm"
mount -t devpts -o newinstance,ptmxmode=0666 devpts "$root/dev/pts"
ln -s pts/ptmx "$root/dev/ptmx"
mkdir -p "$root/opt/checkout" "$root/opt/nornicdb/node_modules/.bin"
mount --bind "$2" "$root/opt/checkout"
touch "$root/opt/node"
mount --bind "$3" "$root/opt/node"
for program in nornicd nornicctl; do
  command="$root/opt/nornicdb/node_modules/.bin/$program"
  printf '#!/bin/sh\\nexec /opt/node /opt/checkout/dist/cmd/%s/main.js "$@"\\n' $program > "$command"
  chmod 755 "$command"
done
ip link set lo up
cd "$root"
mkdir outside
pivot_root . outside
umount --lazy outside
exec setpriv --bounding-set=-sys_time,-sys_module env --ignore-environment \\
  container=test PATH=/usr/sbin:/usr/bin:/sbin:/bin \\
  /usr/lib/systemd/systemd --system --unit=basic.target
`;

/** A container with its own systemd, network and file system. Disposal discards all changes. */
export class SystemdMachine {
  readonly #folder: string;
  readonly #process: ChildProcess;

  private constructor(folder: string, child: ChildProcess) {
    this.#folder = folder;
    this.#process = child;
  }

  static async boot(): Promise<SystemdMachine> {
    const folder = mkdtempSync(path.join(tmpdir(), "systemd-machine-"));
    const args = ["-ec", BOOT, INSIDE, folder, ROOT, process.execPath];
    const machine = new SystemdMachine(
      folder,
      spawn("bash", args, { stdio: ["ignore", "inherit", "inherit"] }),
    );
    try {
      await untilSucceeds("systemd runs", () => machine.run("systemctl is-system-running"));
      return machine;
    } catch (error) {
      await machine[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** Runs shell commands in the container as root. @throws Error with their output if one fails */
  async run(commands: string): Promise<string> {
    const { pid } = this.#process;
    const first = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").trim();
    const inside = ["--target", first, "--all", "--root", "--wd=/"];
    const shell = ["bash", "-euo", "pipefail", "-c", commands];
    const { stdout } = await promisify(execFile)("nsenter", [...inside, ...shell], { cwd: "/" });
    return stdout;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#process.exitCode === null) {
      this.#process.kill("SIGKILL");
      await once(this.#process, "close");
    }
    const groups = `find /sys/fs/cgroup -depth -type d -path '*/${path.basename(this.#folder)}*'`;
    await until("the container's cgroups are removed", async () => {
      return spawnSync("sh", ["-c", `${groups} -exec rmdir {} +`]).status === 0;
    });
    rmSync(this.#folder, { recursive: true });
  }
}

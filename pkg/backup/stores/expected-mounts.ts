/** The volumes that the machine's configuration mounts above a directory. */

import { readdir, readFile, readlink } from "node:fs/promises";
import { basename, dirname, join, resolve, sep } from "node:path";
import { unescape as percentDecode } from "node:querystring";

/** Linux's limit, which also ends a cycle. */
const LINKS_MAX = 40;

/** Returns the mount points at or above a path, from `/etc/fstab` and systemd's mount units. */
export async function expectedMounts(path: string): Promise<string[]> {
  // Only Linux tells what is mounted.
  if (!(await readFile("/proc/self/mountinfo", "utf8").catch(() => ""))) return [];
  const points = [...(await ofTable()), ...(await ofUnits())];
  const real = (await resolveLinks(path)) + sep;
  const above: string[] = [];
  // A path of another volume is not resolved, because that volume may hang.
  for (const point of points.map((one) => resolve(one))) {
    if (real.startsWith(point + sep)) above.push(point);
    else if (`${path}${sep}`.startsWith(point + sep)) above.push(await resolveLinks(point));
  }
  return above;
}

async function ofTable(): Promise<string[]> {
  const text = await readFile("/etc/fstab", "utf8").catch(() => "");
  return [...text.matchAll(/^[ \t]*[^#\s]\S*[ \t]+(\/\S*)/gm)].map(([, point = ""]) =>
    point.replace(/\\([0-7]{3})/g, (_, code) => String.fromCharCode(Number.parseInt(code, 8))),
  );
}

/** The name of a mount unit is its escaped mount point. */
async function ofUnits(): Promise<string[]> {
  const names = await readdir("/etc/systemd/system").catch(() => []);
  return names
    .filter((name) => /^[^%]+\.mount$/.test(name))
    .map((name) => basename(name, ".mount").replaceAll("-", "/").replaceAll("\\x", "%"))
    .map((escaped) => `/${percentDecode(escaped)}`);
}

/** Also follows a link whose target does not exist, as on a volume that is not mounted. */
async function resolveLinks(path: string, links = 0): Promise<string> {
  if (dirname(path) === path) return path;
  const directory = await resolveLinks(dirname(path), links);
  const own = join(directory, basename(path));
  const target = links < LINKS_MAX ? await readlink(own).catch(() => undefined) : undefined;
  return target === undefined ? own : resolveLinks(resolve(directory, target), links + 1);
}

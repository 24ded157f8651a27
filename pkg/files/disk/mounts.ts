import { readFileSync } from "node:fs";
import { isInside } from "../path-rules.ts";

/** What is mounted on each mount point. Empty without `/proc`. */
export function readMounts(): Map<string, string> {
  return new Map(mountTable().map(({ point, source }) => [point, source]));
}

/** Identifies the mount that has a path. The kernel can give a new mount the id of a former one. */
export function mountIdOf(file: string): string | undefined {
  const above = mountTable().filter(({ point }) => isInside(file, point));
  const mount = above.sort((a, b) => a.point.length - b.point.length).at(-1);
  return mount && `${mount.id} ${mount.source}`;
}

/** The mount points whose topmost mount has the option `ro`. */
export function readOnlyMounts(): string[] {
  const topmost = new Map(mountTable().map(({ point, options }) => [point, options]));
  return [...topmost].flatMap(([point, options]) => (/^ro\b/.test(options) ? point : []));
}

function mountTable(): Readonly<Record<"id" | "point" | "source" | "options", string>>[] {
  let text = "";
  try {
    text = readFileSync("/proc/self/mountinfo", "utf8");
  } catch {
    // Only the listed directories themselves are then identified.
  }
  const decode = (code: string): string => String.fromCharCode(Number.parseInt(code.slice(1), 8));
  return text
    .split("\n")
    .filter(Boolean)
    .map((line) => {
      const [id = "", , device, root, point = "", options = ""] = line.split(" ");
      return { id, point: point.replace(/\\\d{3}/g, decode), source: `${device} ${root}`, options };
    });
}

import { readFileSync } from "node:fs";

/** What is mounted on each mount point. Empty without `/proc`. */
export function readMounts(): Map<string, string> {
  let text = "";
  try {
    text = readFileSync("/proc/self/mountinfo", "utf8");
  } catch {
    // Only the listed directories themselves are then identified.
  }
  const mounts = text.split("\n").map((line): [string, string] => {
    const [, , device, root, point = ""] = line.split(" ");
    const decode = (code: string): string => String.fromCharCode(Number.parseInt(code.slice(1), 8));
    return [point.replace(/\\\d{3}/g, decode), `${device} ${root}`];
  });
  return new Map(mounts);
}

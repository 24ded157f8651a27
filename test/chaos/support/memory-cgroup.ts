import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import path from "node:path";
import { until } from "../../harness/until.ts";

export interface MemoryCgroup {
  /** A command prefix that runs a program in the cgroup. */
  readonly wrapper: readonly string[];
  /** Call once the program has ended. Rejects if its child processes do not follow it. */
  remove(): Promise<void>;
}

/**
 * Creates a child of this process's cgroup, with a memory limit.
 * @returns undefined if the system does not allow it
 */
export function createMemoryCgroup(limitBytes: number): MemoryCgroup | undefined {
  const own = readFileSync("/proc/self/cgroup", "utf8");
  const version1 = /^\d+:memory:(.*)$/m.exec(own)?.[1];
  const parent = version1 === undefined ? (/^0::(.*)$/m.exec(own)?.[1] ?? "") : `memory${version1}`;
  const directory = path.join("/sys/fs/cgroup", parent, `nornic-test-${process.pid}`);
  const remove = async (): Promise<void> => {
    const processes = path.join(directory, "cgroup.procs");
    await until("the cgroup is empty", async () => readFileSync(processes, "utf8") === "");
    rmdirSync(directory);
  };
  try {
    mkdirSync(directory);
    const file = version1 === undefined ? "memory.max" : "memory.limit_in_bytes";
    // Without the memory controller, the file does not exist.
    writeFileSync(path.join(directory, file), String(limitBytes), { flag: "r+" });
  } catch {
    if (existsSync(directory)) rmdirSync(directory);
    return undefined;
  }
  return { wrapper: ["sh", "-c", 'echo $$ > "$0/cgroup.procs" && exec "$@"', directory], remove };
}

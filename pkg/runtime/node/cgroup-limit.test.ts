import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { cgroupLimitBytes } from "./process-memory.ts";

it.each([
  ["0::/pod/app/task\n", "sys/fs/cgroup", "memory.max", "max"],
  ["4:memory:/pod/app/task\n0::/\n", "sys/fs/cgroup/memory", "memory.limit_in_bytes", 2 ** 63],
])("takes the lowest limit among the ancestors of %j", (groups, mount, file, unlimited) => {
  const root = mkdtempSync(join(tmpdir(), "cgroup-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  expect(cgroupLimitBytes(root)).toBe(Infinity);
  for (const [name, content] of Object.entries({
    "proc/self/cgroup": groups,
    [`${mount}/pod/${file}`]: 512,
    [`${mount}/pod/app/${file}`]: 1_024,
    [`${mount}/pod/app/task/${file}`]: unlimited,
  })) {
    mkdirSync(dirname(join(root, name)), { recursive: true });
    writeFileSync(join(root, name), `${content}\n`);
  }
  expect(cgroupLimitBytes(root)).toBe(512);
});

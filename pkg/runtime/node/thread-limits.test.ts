import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { transformSync } from "esbuild";
import { expect, it } from "vitest";

const source = readFileSync(new URL("./thread-limits.ts", import.meta.url), "utf8");
const input = `${transformSync(source, { loader: "ts" }).code} console.log(heapLimitBytes() / 2 ** 20)`;

it.each([
  ["--max-old-space-size=128", "--max-semi-space-size=64", 176],
  ["--max-old-space-size=128 --max-semi-space-size=64", "--max_old_space_size=256", 304],
  ["--max-old-space-size=128", "--max-semi-space-size=1", 131],
])("with NODE_OPTIONS=%s and %s, the heap limit is %i MiB", (NODE_OPTIONS, flag, mib) => {
  const options = { input, env: { NODE_OPTIONS } };
  expect(Number(execFileSync(process.execPath, [flag, "--input-type=module"], options))).toBe(mib);
});

import { expect, it } from "vitest";
import { withoutPreloads } from "./without-preloads.ts";

it("changes nothing in a process without preloads", () => {
  expect(withoutPreloads(["--expose-gc"], { NODE_OPTIONS: "--no-warnings" })).toEqual({});
});

it.each([
  [["-r", "./a.cjs", "--import=b", "--loader", "c"], "", []],
  [["--max-old-space-size=99", "--title", "x"], '--require "/a b/c.cjs"', []],
  [["-C", "own", "--import", "a"], "--no-warnings", ["--no-warnings", "-C", "own"]],
  [
    ["--import", "a", "--allow-fs-read", "/app"],
    '--require "/a \\"b/.pnp.cjs" --experimental-loader file:///a/.pnp.loader.mjs',
    [
      '--require=/a "b/.pnp.cjs',
      "--experimental-loader=file:///a/.pnp.loader.mjs",
      "--allow-fs-read=/app",
    ],
  ],
])("of %j and NODE_OPTIONS=%s, a thread gets %j", (execArgv, NODE_OPTIONS, expected) => {
  expect(withoutPreloads(execArgv, { NODE_OPTIONS, TZ: "UTC" })).toEqual({
    execArgv: expected,
    env: { TZ: "UTC" },
  });
});

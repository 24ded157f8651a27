import { expect, it } from "vitest";
import { FILE_RULES } from "../../../pkg/files/core/rules.ts";
import { runsOf } from "../../support/lane-sampling.ts";
import { runModel } from "./model.ts";

const FIRST = Number(process.env.SIM_SEED ?? 1);
const seeds = (count: number) => Array.from({ length: count }, (_, at) => FIRST + at);

it("FS-1 FS-2 FS-3 no content is lost, and all disks converge, after crashes, failovers and edits", () => {
  for (const seed of seeds(runsOf(8_000))) expect(runModel(seed), `seed ${seed}`).toEqual([]);
});

it.each([
  [
    "an overwritten file whose entry a failover has dropped",
    "lost content",
    { isObsolete: ({ disk, recorded }) => disk?.data === recorded?.content?.data },
  ],
  ["an overwritten local change", "lost content", { isObsolete: () => true }],
  ["a replaced version that is not kept", "lost content", { keepsReplaced: () => false }],
  ["an edit that replaces a newer version", "stale edit", { isLogUnchanged: () => true }],
  ["a log that always counts as changed", "unpublished edit", { isLogUnchanged: () => false }],
  [
    "the publication of a new container's files",
    "foreign content",
    { mayPublishAtStart: ({ phase, disk }) => phase === "starting" && disk !== undefined },
  ],
  [
    "a missing file that is published as a deletion",
    "deletion at a start",
    { mayPublishAtStart: ({ phase, isTrusted }) => phase === "starting" && isTrusted },
  ],
])("the model exposes %s", (_title, violation, bug) => {
  const isExposed = (seed: number) => runModel(seed, { ...FILE_RULES, ...bug }).includes(violation);
  expect(seeds(300).some(isExposed)).toBe(true);
});

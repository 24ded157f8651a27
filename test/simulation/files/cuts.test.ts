import { expect, it } from "vitest";
import { runsOf } from "../../support/lane-sampling.ts";
import { type Bug, runCuts } from "./cut-model.ts";

const FIRST = Number(process.env.SIM_SEED ?? 1);
const seeds = (count: number) => Array.from({ length: count }, (_, at) => FIRST + at);

it("FS-4 FS-10 FS-11 the log always has a state of the leader's disk, and every barrier ends", () => {
  const counts = new Map<string, number>();
  const all = seeds(runsOf(2_000));
  const failures = all.flatMap((seed) => runCuts(seed, {}, counts).map((one) => `${seed}: ${one}`));
  expect(failures).toEqual([]);
  const cuts = ["applied", "full", "unloggable"].map((result) => `cut ${result}`);
  const starts = ["disk", "log", "each path"].map((plan) => `start with ${plan}`);
  for (const what of all.length < 50 ? [] : [...cuts, ...starts, "suspension"])
    expect(counts.get(what), what).toBeGreaterThan(10);
});

it.each<[string, string, Bug]>([
  [
    "readings that need no quiet round",
    "no state of the disk",
    { rules: { isOneMoment: () => true } },
  ],
  [
    "any one path that counts as followed",
    "no state of the disk",
    { rules: { isOneMoment: ({ size }) => size <= 1 } },
  ],
  [
    "a file that stays excused after the outside program has ended",
    "unprotected without a cause",
    { rules: { isExcused: (isRestless) => isRestless } },
  ],
  [
    "a cut that waits for an outside program",
    "endless suspension",
    { rules: { mayRepeat: () => true, isExcused: () => false } },
  ],
  [
    "a start on a disk that the log has overtaken",
    "mixed start",
    { rules: { continuesOnDisk: (view) => view.isSameBoot && view.hasSameDirectories } },
  ],
  [
    "a start on the disk after a power failure",
    "mixed start",
    { rules: { continuesOnDisk: (view) => view.hasLastCut && view.hasSameDirectories } },
  ],
  [
    "a start on a volume that was mounted again",
    "mixed start",
    {
      rules: {
        continuesOnDisk: (view) => view.hasLastCut && view.isSameBoot && view.hasSameDirectories,
      },
    },
  ],
  [
    "a start on another directory",
    "mixed start",
    { rules: { continuesOnDisk: (view) => view.hasLastCut && view.isSameBoot } },
  ],
  [
    "a start that publishes single files after a crash",
    "mixed start",
    { rules: { mayPublishAtStart: ({ phase, disk }) => phase === "starting" && !!disk } },
  ],
  [
    "an unlogged change that is overwritten",
    "overwritten content",
    { rules: { isObsolete: () => true } },
  ],
  ["lost events without a scan", "acknowledged change missing", { omitted: "scan" }],
  [
    "lost events that count as an outside program",
    "unprotected without a cause",
    { omitted: "stamps" },
  ],
  [
    "a cut that leaves out a file past a limit",
    "acknowledged change missing",
    { omitted: "whole cut" },
  ],
])("the model of cuts exposes %s", (_title, violation, bug) => {
  const seed = seeds(100).find((one) => runCuts(one, bug).includes(violation));
  expect(seed).toBeDefined();
});

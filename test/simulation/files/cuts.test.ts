import { expect, it, onTestFinished } from "vitest";
import { runsOf } from "../../support/lane-sampling.ts";
import { findSeed } from "../support/find-seed.ts";
import { PLANTED_BUGS } from "./planted-bugs.ts";
import { runMembers } from "./world.ts";

const FIRST = Number(process.env.SIM_SEED ?? 1);
const COUNT = runsOf(120);
const SEARCHED_MAX = 60;

it("FS-4 FS-5 FS-10 FS-11 FS-12 FS-13 every instance starts on one moment of a disk, with all that clients were told", async () => {
  const counts = new Map<string, number>();
  const trace = process.env.SIM_SEED !== undefined && COUNT === 1 ? console.log : undefined;
  for (let seed = FIRST; seed < FIRST + COUNT; seed += 1)
    expect(await runMembers(seed, { counts, trace }), `seed ${seed}`).toEqual([]);
  const kinds = ["response", "suspension", "lost event", "crash", "unmount"];
  const rare = ["unloggable", "corrupt disk", "repair"];
  for (const what of [...(COUNT < 15 ? [] : kinds), ...(COUNT < 100 ? [] : rare)])
    expect(counts.get(what), what).toBeGreaterThan(0);
});

it("the same seed gives the same run", async () => {
  const traceOf = async () => {
    const lines: string[] = [];
    await runMembers(6, { trace: (line) => lines.push(line.replace(/files-\w+/g, "")) });
    return lines;
  };
  expect(await traceOf()).toEqual(await traceOf());
});

it.each(PLANTED_BUGS)(
  "the simulation exposes $name",
  async ({ plant, violation, faults, seed }) => {
    const restore = plant();
    onTestFinished(restore);
    const exposes = async (one: number) =>
      (await runMembers(one, { faults })).some((found) => violation.test(found));
    const found = await findSeed(seed, SEARCHED_MAX, exposes);
    restore();
    expect(await runMembers(found, { faults })).toEqual([]);
  },
);

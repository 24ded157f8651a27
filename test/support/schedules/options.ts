import { parseArgs } from "node:util";
import { MODES } from "./cluster.ts";
import { familiesOf, generateSchedule } from "./generate.ts";
import { LANGUAGES, type Language, type Schedule, TOPOLOGIES, type Topology } from "./schedule.ts";

export const USAGE = `usage: npm run schedules -- [options]
  --seed N        the first seed (default 1)
  --count N       schedules per language, topology and mode (default 25)
  --language L    ${LANGUAGES.join(", ")}
  --topology T    ${TOPOLOGIES.join(", ")}
  --mode M        ${MODES.join(", ")}
  --family F      skips the seeds of other families
  --aborts        also prints the schedules with an avoidable abort
L, T, M and F are comma-separated lists, and default to all values.`;

export type Options = ReturnType<typeof parseOptions>;

/** @throws Error for an unknown option or an invalid value */
export function parseOptions(args: string[]) {
  const string = { type: "string" } as const;
  const lists = { language: string, topology: string, mode: string, family: string };
  const options = { seed: string, count: string, ...lists, aborts: { type: "boolean" } } as const;
  const { values } = parseArgs({ args, options });
  const languages = choose("language", values.language, LANGUAGES);
  const topologies = choose("topology", values.topology, TOPOLOGIES);
  const families = languages.flatMap((language) =>
    topologies.flatMap((topology) => familiesOf(language, topology).map(({ name }) => name)),
  );
  return {
    seed: integer("seed", values.seed ?? "1", 0),
    count: integer("count", values.count ?? "25", 1),
    languages,
    topologies,
    modes: choose("mode", values.mode, MODES),
    families: choose("family", values.family, [...new Set(families)]),
    printsAborts: values.aborts === true,
  };
}

function integer(option: string, text: string, minimum: number): number {
  if (/^\d{1,15}$/.test(text) && Number(text) >= minimum) return Number(text);
  throw new Error(`--${option}: expected an integer of at least ${minimum}; got ${text}`);
}

function choose<T extends string>(option: string, text: string | undefined, all: readonly T[]) {
  const chosen = (text?.split(",") ?? all) as readonly T[];
  const unknown = chosen.find((value) => !all.includes(value));
  if (unknown === undefined) return chosen;
  throw new Error(`--${option}: expected one of ${all.join(", ")}; got ${unknown}`);
}

/** The first `count` schedules of the given families, from `seed` on. */
export function selectSchedules(
  language: Language,
  topology: Topology,
  { seed, count, families }: { seed: number; count: number; families?: readonly string[] },
): Schedule[] {
  const isSelected = (name: string) => families?.includes(name) ?? true;
  if (!familiesOf(language, topology).some(({ name }) => isSelected(name))) return [];
  const schedules: Schedule[] = [];
  for (let next = seed; schedules.length < count; next += 1) {
    const schedule = generateSchedule(next, language, topology);
    if (isSelected(schedule.family)) schedules.push(schedule);
  }
  return schedules;
}

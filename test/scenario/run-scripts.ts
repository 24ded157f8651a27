import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { Arguments } from "./arguments.ts";
import { COMMANDS } from "./commands/index.ts";
import { ScenarioContext } from "./context.ts";
import { IS_SINGLE_THREADED } from "./program.ts";
import { resolveRole } from "./roles.ts";
import {
  parseScript,
  renderScript,
  type Script,
  type Step,
  scenariosOf,
  setUpOf,
} from "./script.ts";

const SCRIPTS = path.join(path.dirname(fileURLToPath(import.meta.url)), "scripts");
const FOLDERS = readdirSync(SCRIPTS);

/** Detects hangs only: every wait has its own timeout, and a loaded machine is slow. */
const SCENARIO_MS_MAX = 180_000;
/** `UPDATE=1` replaces the expected outputs with the actual ones. */
const UPDATES = process.env.UPDATE === "1";
/**
 * The filters given to `npm run scenario`: suite letters, folders, or substrings of suite names.
 */
const FILTERS = (process.env.SCENARIO ?? "").split(" ").filter((word) => word !== "");

interface ScriptFile {
  readonly folder: string;
  readonly name: string;
  readonly script: Script;
}

/**
 * Registers a suite for each script in the folder that matches the filters. Only suites A to D
 * also run on the default threads.
 */
export function runScripts(folder: string): void {
  const expected = findScripts().filter((one) => FILTERS.every((word) => matchesFilter(word, one)));
  if (expected.length === 0) throw new Error(`no suite matches "${FILTERS.join(" ")}"`);
  for (const { name, script } of expected.filter((one) => one.folder === folder)) {
    if (!IS_SINGLE_THREADED && !/_[A-D]_/.test(script.suite)) continue;
    describe(script.suite, () => {
      const seen = new Map<Step, string>();
      const context = new ScenarioContext();
      beforeAll(() => runSteps(context, setUpOf(script), seen), SCENARIO_MS_MAX);
      afterAll(async () => {
        await context.close();
        if (UPDATES && IS_SINGLE_THREADED) writeFileSync(name, renderScript(script, seen));
      });
      for (const scenario of scenariosOf(script)) {
        it(scenario.name, () => runSteps(context, scenario.steps, seen), SCENARIO_MS_MAX);
      }
    });
  }
}

function findScripts(): readonly ScriptFile[] {
  return FOLDERS.flatMap((folder) =>
    readdirSync(path.join(SCRIPTS, folder))
      .sort()
      .map((file) => {
        const name = path.join(SCRIPTS, folder, file);
        return { folder, name, script: parseScript(readFileSync(name, "utf8")) };
      }),
  );
}

/** A single letter selects that suite in every mode and role; a mode name selects its folder. */
function matchesFilter(word: string, { folder, script: { suite } }: ScriptFile): boolean {
  if (/^[A-Da-d]$/.test(word)) return suite.includes(`_${word.toUpperCase()}_`);
  const lower = word.toLowerCase();
  const named = lower.replace("_", "-");
  return FOLDERS.includes(named) ? folder === named : suite.toLowerCase().includes(lower);
}

async function runSteps(
  context: ScenarioContext,
  steps: readonly Step[],
  seen: Map<Step, string>,
): Promise<void> {
  for (const step of steps) {
    const [name = ""] = step.command.split(/\s+/, 1);
    const command = COMMANDS.get(name);
    if (command === undefined) {
      throw new Error(`unknown command "${name}"; available: ${[...COMMANDS.keys()].join(", ")}`);
    }
    const args = new Arguments(await resolveRole(context, step.command.slice(name.length)));
    const output = await command.run(context, args).catch((error: unknown) => {
      const reason = error instanceof Error ? error.message : String(error);
      throw new Error(`${step.command}: ${reason} (usage: ${command.usage})`, { cause: error });
    });
    args.finish();
    seen.set(step, output);
    if (!UPDATES)
      expect(`${step.command} -> ${output}`).toBe(`${step.command} -> ${step.expected}`);
  }
}

/** Compiles the programs in this folder, which assert types and never run. */

import { readdirSync } from "node:fs";
import path from "node:path";
import ts from "typescript";
import { beforeAll, expect, it } from "vitest";
import { ROOT } from "../harness/nornicd.ts";

const PROGRAMS = readdirSync(path.join(ROOT, "test/types"))
  .filter((name) => !name.endsWith(".test.ts"))
  .map((name) => `test/types/${name}`);
/** These implement callbacks of the source without its wiring, and must follow their changes. */
const HARNESSES = ["test/simulation/rot-cluster.ts", "test/simulation/verification-simulation.ts"];
const FALSE_ASSERTIONS = "test/types/false-assertions.ts";
const FILES = [...PROGRAMS, ...HARNESSES];

let program: ts.Program;

beforeAll(() => {
  const { config } = ts.readConfigFile(path.join(ROOT, "tsconfig.json"), ts.sys.readFile);
  const { options } = ts.convertCompilerOptionsFromJson(config.compilerOptions, ROOT);
  const roots = FILES.map((file) => path.join(ROOT, file));
  program = ts.createProgram(roots, options);
});

/** Checks one file, but not the sources that it imports: `npm run lint` does that. */
function errorsIn(file: string): string[] {
  const source = program.getSourceFile(path.join(ROOT, file));
  const host = ts.createCompilerHost({});
  return ts.getPreEmitDiagnostics(program, source).map((one) => ts.formatDiagnostic(one, host));
}

it.each(FILES.filter((file) => file !== FALSE_ASSERTIONS))("%s compiles", (file) => {
  expect(errorsIn(file)).toEqual([]);
});

it("a false assertion is an error", () => {
  expect(errorsIn(FALSE_ASSERTIONS)).toEqual([
    expect.stringContaining("Expected: string, Actual: number"),
    expect.stringContaining("Unused '@ts-expect-error'"),
  ]);
});

import { execFile } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { promisify } from "node:util";
import { expect, it, onTestFinished } from "vitest";
import { ROOT } from "../harness/nornicd.ts";
import { codeBlocks } from "../harness/runbooks/markdown.ts";

it("the search guide's program prints the output shown, also on a second run", async () => {
  const page = readFileSync(path.join(ROOT, "docs/database/search.md"), "utf8");
  const [program, output] = codeBlocks(page).map(({ text }) => text);
  // Inside the package, so that the program can import it by name.
  const cwd = mkdtempSync(path.join(ROOT, "dist/page-"));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  writeFileSync(path.join(cwd, "search.mjs"), program as string);
  for (const run of ["first", "second"]) {
    const { stdout } = await promisify(execFile)(process.execPath, ["search.mjs"], { cwd });
    expect(stdout.trim(), run).toBe(output);
  }
});

import { readFileSync } from "node:fs";
import path from "node:path";
import { expect, it } from "vitest";
import { ROOT } from "../../harness/nornicd.ts";
import { BUGS } from "./planted-bugs.ts";

it.each(BUGS)("each edit matches the sources exactly once: $name", ({ edits }) => {
  for (const [file, text] of edits)
    expect(readFileSync(path.join(ROOT, file), "utf8").split(text).length - 1, text).toBe(1);
});

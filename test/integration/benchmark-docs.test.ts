import { readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { generatedFiles } from "../bench/page.js";

it("the benchmark page shows the saved results: run `npm run bench -- page`", () => {
  for (const [file, text] of Object.entries(generatedFiles()))
    expect(readFileSync(file, "utf8"), file).toBe(text);
});

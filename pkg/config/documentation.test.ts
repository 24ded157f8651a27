import { readFileSync, writeFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { renderReference, renderSchema } from "./render.ts";

const OPEN = "<!-- settings: generated, do not edit -->";
const CLOSE = "<!-- end of settings -->";
const PAGE = new URL("../../docs/reference/configuration.md", import.meta.url);
const SCHEMA = new URL("../../schema/nornicd.schema.json", import.meta.url);

function between(page: string): { before: string; inside: string; after: string } {
  const start = page.indexOf(OPEN) + OPEN.length;
  const end = page.indexOf(CLOSE);
  return { before: page.slice(0, start), inside: page.slice(start, end), after: page.slice(end) };
}

describe("generated files", () => {
  it("the reference page matches the settings table", () => {
    const { before, inside, after } = between(readFileSync(PAGE, "utf8"));
    const table = `\n\n${renderReference()}\n\n`;
    if (process.env.UPDATE === "1") writeFileSync(PAGE, `${before}${table}${after}`);
    else expect(inside).toBe(table);
  });

  it("the JSON schema matches the settings table", () => {
    const schema = renderSchema();
    if (process.env.UPDATE === "1") writeFileSync(SCHEMA, `${JSON.stringify(schema, null, 2)}\n`);
    else expect(JSON.parse(readFileSync(SCHEMA, "utf8"))).toEqual(schema);
  });
});

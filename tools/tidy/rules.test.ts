import { describe, expect, it } from "vitest";
import { readSources } from "./sources.ts";

/** A rule is a list item `- **LG-4** …` in the SPEC.md beside a package. */
const DEFINITION = /(?<=^- \*\*)[A-Z]{2}-\d+(?=\*\*)/gm;
/** The title of a rule's test begins with one or more ids. */
const TITLE = /(?<=[`"'])[A-Z]{2}-\d+\b[^`"'\n]*/g;
/**
 * A rule id, or a decision number (a `D` and digits), which no page defines. Failure cases (`FC-`)
 * have their own check in the documentation tests.
 */
const CITATION = /\b(?:(?!FC-)[A-Z]{2}-\d+|D\d{1,2})\b/g;

const idsIn = (text: string): string[] => text.match(CITATION) ?? [];

const rules = readSources(["pkg", "cmd", "test"], /SPEC\.md$/).flatMap(
  ({ text }): string[] => text.match(DEFINITION) ?? [],
);
const defined = new Set(rules);
const tested = new Set(
  readSources(["pkg", "cmd", "test"], /\.test\.ts$|-contract[\w-]*\.ts$/).flatMap(({ text }) =>
    [...text.matchAll(TITLE)].flatMap(([title]) => idsIn(title)),
  ),
);

describe("numbered rules", () => {
  it("every rule is named by a test", () => {
    expect(rules.length).toBeGreaterThan(0);
    expect(rules.filter((id) => !tested.has(id))).toEqual([]);
  });

  it("every id in a test title is defined", () => {
    expect([...tested].filter((id) => !defined.has(id))).toEqual([]);
  });

  it("no id is defined twice", () => {
    expect(rules.filter((id, index) => rules.indexOf(id) !== index)).toEqual([]);
  });

  it("every id cited in the source or the manual is defined", () => {
    const sources = readSources(["pkg", "cmd", "test", "docs", "examples"], /\.(ts|m?js|md)$/);
    const unknown = sources.flatMap(({ path, text }) =>
      idsIn(text)
        .filter((id) => !defined.has(id))
        .map((id) => `${path}: ${id}`),
    );
    expect(unknown).toEqual([]);
  });
});

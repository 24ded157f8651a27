import { expect, it } from "vitest";
import { PROBLEM_KINDS } from "../../pkg/replication/catalogue.js";
import { readSources } from "./sources.js";
import { findWarnings, type WarningSite } from "./warning-sites.js";
import { CHOSEN, HARMLESS, KNOWN_GAPS } from "./warnings-list.js";

const KEYS = [HARMLESS, CHOSEN, KNOWN_GAPS].flatMap(Object.keys);

const SITES: WarningSite[] = [
  ...readSources(["pkg", "cmd"], /(?<!\.test)\.ts$/).flatMap(findWarnings),
  ...Object.entries(PROBLEM_KINDS)
    .filter(([, { severity }]) => severity === "warning")
    .map(([code]) => ({ place: "PROBLEM_KINDS", name: `problem ${code}`, text: "" })),
];

const describes = (key: string, { name, text }: WarningSite): boolean =>
  name === undefined ? /\W/.test(key) && text.includes(key) : name === key;

it("every warning has one entry, which says why it is no refusal", () => {
  const unlisted = SITES.filter((site) => KEYS.filter((key) => describes(key, site)).length !== 1);
  expect(unlisted, "see tools/tidy/warnings-list.ts").toEqual([]);
});

it("every entry describes one warning", () => {
  const warningsOf = (key: string) =>
    new Set(SITES.filter((site) => describes(key, site)).map(({ name, place }) => name ?? place));
  expect(KEYS.filter((key) => warningsOf(key).size !== 1)).toEqual([]);
});

it.each([
  ["pkg/a.ts", 'logger.log("warn", "lost", text)', "lost"],
  ["pkg/a.ts", 'logger.log(isLost ? "warn" : "info", "lost", text)', "lost"],
  ["pkg/a.ts", 'warnOnce(logger, "lost", text)', "lost"],
  ["pkg/a.ts", 'process.emitWarning(text, { code: "lost" })', "lost"],
  ["pkg/a.ts", 'problem("lost", cause, { severity: "warning" })', "problem lost"],
  ["pkg/a.ts", 'const warn = () => logger.log("warn", "lost", text)', "lost"],
  ["pkg/a/notes.ts", 'const NOTES = { lost: warn("Lost") }', "lost"],
  ["pkg/a.ts", 'logger.log("warn", "configuration_doubtful", text)', undefined],
  ["pkg/config/a.ts", "report(setting, sentence, true)", undefined],
  ["cmd/nornicctl/doctor/a.ts", 'findings.push({ name, status: "warn" })', undefined],
  ["pkg/database/transfer/a.ts", 'note("is rounded")', undefined],
])("finds the warning in %s: %s", (path, text, name) => {
  expect(findWarnings({ path, text })).toMatchObject([{ name }]);
});

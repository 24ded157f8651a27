import { readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { PROBLEM_KINDS } from "../../pkg/replication/catalogue.ts";
import { readSources } from "./sources.ts";
import { findWarnings, type WarningSite } from "./warning-sites.ts";
import { CHOSEN, HARMLESS, KNOWN_GAPS, REFUSALS } from "./warnings-list.ts";

const KEYS = [
  ...[HARMLESS, CHOSEN, KNOWN_GAPS].flatMap(Object.keys),
  ...REFUSALS.flatMap(({ warnings }) => warnings),
];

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

it("an entry that claims a refusal names the test that shows it", () => {
  const claim = /refus|reject|serves nothing|does not s(tart|erve)|g[eo]ts? (an|the) error/;
  const unproven = Object.entries({ ...HARMLESS, ...CHOSEN }).filter(([, why]) => claim.test(why));
  expect(unproven, "move them to REFUSALS").toEqual([]);
  const missing = REFUSALS.filter(({ file, test }) => !readFileSync(file, "utf8").includes(test));
  expect(missing).toEqual([]);
});

it("no explicit choice is an omission", () => {
  const omissions = Object.entries(CHOSEN).filter(([, why]) => /\b(omits|omitted)\b/.test(why));
  expect(omissions, "change the default, or move them to KNOWN_GAPS").toEqual([]);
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

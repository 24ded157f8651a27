import { expect, it } from "vitest";
import { readSources } from "./sources.ts";

/** A test of a feature, or a comparison with a named format level. */
const COMPARISON =
  /\bisFeatureEnabled\(|[<>]=? (?:[A-Z_]+_LEVEL|LEVEL_[A-Z]+)\b|\bformat(?:\(\))?\??\.level [<>]=? \d/;
/** These levels are above the floor, or limit what an application's own state machine can use. */
const CURRENT = /\b(?:ATTEMPTS_LEVEL|CHECKSUMS_LEVEL|GUARD_DIRECTORY_LEVEL|LEVEL_NEWEST)\b/;

const MAY_COMPARE: readonly RegExp[] = [
  /\/migrations\//,
  // `explicitResolutions` is above the floor.
  /^pkg\/database\/service\/conflict-actions\.ts$/,
  // `keptFloats` is above the floor.
  /^pkg\/database\/service\/kept-types-mark\.ts$/,
  // Replay: a log holds commands that the rules of their level applied or refused.
  /^pkg\/storage\/(apply|crdt|graph|index|tables|users)\//,
  /^pkg\/storage\/(limits|sqlite\/schema|sqlite\/graph\/index-entries)\.ts$/,
  /^pkg\/sqlite\/(sql\/|writer\/|replica\/machine\.ts$)/,
  /^pkg\/state-machine\/(machine-state|defined-state-machine)\.ts$/,
  // What runs until the raise, or for an application's state machine with a lower level.
  /^pkg\/replication\/(upgrade\/|history\/node-history\.ts$|multi-region\/mode\.ts$)/,
];

const comparing = readSources(["pkg", "cmd"], /(?<!\.test)\.ts$/)
  .filter(({ text }) =>
    text.split("\n").some((line) => COMPARISON.test(line) && !CURRENT.test(line)),
  )
  .map(({ path }) => path);

it("only replay and migrations compare format levels below the floor", () => {
  expect(comparing).toContain("pkg/storage/graph/validate.ts");
  expect(comparing.filter((path) => !MAY_COMPARE.some((one) => one.test(path)))).toEqual([]);
});

import { expect, it } from "vitest";
import { damageText, nameOfKey } from "../../replication/ports/content.ts";
import { contractError, userCodeError } from "../../state-machine/user-error.ts";
import { corruptionError } from "../../storage/integrity/corruption.ts";
import { redactJson, redactText } from "./redaction.ts";

const DATA = 'Elm: "Elm"\n\\ Elm';
const damage = {
  damaged: [`n:${DATA}`, `t:${DATA}`, DATA],
  damagedCount: 3,
  shards: [1],
  lookUps: 0,
  other: [],
};

it.each([
  ["threw at entry 7", userCodeError("apply() threw at entry 7", new Error(DATA)).message],
  [
    "snapshot is incomplete",
    contractError(`snapshot is incomplete: state.${DATA} differs`).message,
  ],
  ["stale in 1 of 1024 shards", damageText(damage)],
  ["is corrupt on this node's disk", corruptionError(nameOfKey(`n:${DATA}`)).message],
])("keeps '%s', without data and source paths", (kept, message) => {
  const text = redactText(`node "n1" has failed: ${message}`);
  expect(text).toMatch(new RegExp(`^node "n1" has failed: .*${kept}`));
  expect(text).not.toMatch(/Elm|redaction/);
});

it("omits the keys of differing records", () => {
  const report = (key: string) =>
    JSON.stringify({ mismatches: [{ key, command: key, version: 1 }] });
  expect(redactJson(report(DATA))).toBe(report("…"));
});

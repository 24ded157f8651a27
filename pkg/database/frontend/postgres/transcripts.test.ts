import { expect, it, onTestFinished } from "vitest";
import { openSqlFixture } from "../../../../test/support/sql/sql-fixture.ts";
import {
  dialFixture,
  readTranscript,
  replay,
  TRANSCRIPTS,
} from "../../../../test/support/sql/wire-client.ts";

async function dial() {
  const fixture = await openSqlFixture();
  onTestFinished(() => fixture.close());
  return dialFixture(fixture);
}

/** `test/integration/sql/transcripts.test.ts` checks and records the answers with PostgreSQL. */
it.each(TRANSCRIPTS)("SQ-1 a session gives PostgreSQL's recorded answers: %s", async (name) => {
  const recorded = readTranscript(name);
  const steps = recorded.map(({ step }) => step);
  expect(await replay(await dial(), steps)).toEqual(recorded);
});

it.each([
  "standard_conforming_strings=off",
  "array_nulls=off",
  "transform_null_equals=on",
  "quote_all_identifiers=on",
  "session_replication_role=replica",
  "timezone_abbreviations=India",
  "lc_time=de_DE",
  "role=other",
])("%s, which is not implemented, is rejected however it is given", async (setting) => {
  const [name = "", value] = setting.split("=");
  const steps = [
    `connect ${JSON.stringify({ [name]: value })}`,
    `connect ${JSON.stringify({ options: `-c ${setting}` })}`,
    "connect {}",
    `set ${name} = '${value}'`,
    `select set_config('${name}', '${value}', false)`,
    `begin; set local ${name} = '${value}'`,
  ];
  const answers = (await replay(await dial(), steps)).map(({ answer }) => answer);
  expect(answers.toSpliced(2, 1)).toEqual(Array(5).fill("ERROR 0A000"));
});

it("an untyped literal that ends in a unit is an interval beside a date or timestamp", async () => {
  const query = "select timestamp '2024-03-02' - '1 day', date '2024-03-02' + '2 hours'";
  const [, result] = await replay(await dial(), ["connect {}", query]);
  expect(result?.answer).toBe("2024-03-01 00:00:00|2024-03-02 02:00:00");
});

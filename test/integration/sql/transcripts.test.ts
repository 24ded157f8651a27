import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { PostgresProcess } from "../../harness/peers/postgres-process.ts";
import { requires } from "../../harness/prerequisites.ts";
import { openSqlFixture } from "../../support/sql/sql-fixture.ts";
import { temporalStatements } from "../../support/sql/temporal-statements.ts";
import {
  dialFixture,
  dialPostgres,
  readTranscript,
  replay,
  TRANSCRIPTS,
  writeTranscript,
} from "../../support/sql/wire-client.ts";

const SEED = Number(process.env.SQL_SEED ?? 1);
const COUNT = Number(process.env.SQL_COUNT ?? 1_000);

describe("beside PostgreSQL", requires("postgres"), () => {
  let server: PostgresProcess;
  beforeAll(async () => {
    server = await PostgresProcess.start();
    const create = "create database utf8 encoding 'UTF8' template template0";
    await replay(dialPostgres(server.port), ['connect {"database":"postgres"}', create]);
  });
  afterAll(() => server?.stop());

  it.each(TRANSCRIPTS)("the transcript %s has its answers; UPDATE=1 records them", async (name) => {
    const steps = readTranscript(name).map(({ step }) => step);
    const answered = await replay(dialPostgres(server.port), steps);
    if (process.env.UPDATE === "1") writeTranscript(name, answered);
    expect(readTranscript(name)).toEqual(answered);
  });

  it("SQ-1 generated date and time expressions give the same value, type or SQLSTATE", async () => {
    const fixture = await openSqlFixture();
    onTestFinished(() => fixture.close());
    const steps = ["connect {}", ...temporalStatements(SEED, COUNT)];
    const expected = await replay(dialPostgres(server.port), steps);
    const found = await replay(dialFixture(fixture), steps);
    const differences = found.flatMap(({ step, answer }, at) =>
      answer === expected[at]?.answer ? [] : [`${step}: ${answer}, not ${expected[at]?.answer}`],
    );
    expect(differences.slice(0, 40)).toEqual([]);
    expect(found.filter(({ answer }) => answer.startsWith("ERROR")).length).toBeLessThan(COUNT / 3);
  });
});

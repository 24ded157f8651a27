import { afterAll, beforeAll, expect, it } from "vitest";
import {
  allRows,
  openQueryFixture,
  type QueryFixture,
} from "../../../../test/support/query-fixture.ts";
import { systemClock } from "../../../runtime/node/index.ts";

let fixture: QueryFixture;
beforeAll(async () => {
  fixture = await openQueryFixture();
});
afterAll(() => fixture.close());

const TIMES = `WITH datetime.realtime() AS first CALL apoc.util.sleep(10)
  RETURN first.epochMillis, datetime.realtime().epochMillis, datetime().epochMillis`;

it("realtime() advances during a statement, and the statement's time does not", async () => {
  const [first, second, statement] = (await fixture.rows(TIMES))[0] as [number, number, number];
  expect(statement).toBeLessThanOrEqual(first);
  expect(first).toBeLessThan(second);
  expect(second).toBeLessThanOrEqual(systemClock.wallMs());
});

it("a replayed transaction keeps the times that its client has received", async () => {
  const transaction = await fixture.queries.begin({});
  const run = async (text: string) =>
    allRows(await transaction.run(text, {}, { kind: "json", jsonFormat: "readable" }));
  const shown = await run("CREATE (n {at: datetime.realtime().epochMillis}) RETURN n.at");
  await run(TIMES);
  let commits = 0;
  fixture.refuseIf(() => ++commits === 1);
  await transaction.commit();
  expect(commits).toBe(2);
  expect(await fixture.rows("MATCH (n) RETURN n.at")).toEqual(shown);
});

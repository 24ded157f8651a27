import { expect, it, onTestFinished } from "vitest";
import { openQueryFixture } from "../../../../test/support/query-fixture.ts";

async function open() {
  const fixture = await openQueryFixture();
  onTestFinished(() => fixture.close());
  return fixture.rows;
}

const COUNTS = "RETURN COUNT { () }, COUNT { ()-->() }";
const pairs = (count: number) => `UNWIND range(1, ${count}) AS i CREATE (:X {i: i})-[:Y]->(:Z)`;

it("a transaction creates 156,000 entities, which as a list would not fit in a command", async () => {
  const rows = await open();
  await rows(pairs(52_000));
  expect(await rows(COUNTS)).toEqual([[104_000, 52_000]]);
}, 120_000);

it("a first write of few entities is accepted too, if only their list is too large", async () => {
  const rows = await open();
  const labels = Array.from({ length: 16 }, (_, at) => `:L${at}${"x".repeat(120)}`).join("");
  await rows(`UNWIND range(1, 8300) AS i CREATE (${labels})`);
  expect(await rows(COUNTS)).toEqual([[8_300, 0]]);
}, 120_000);

it.each([
  [pairs(1_000_000), /cannot fit in one command.*IN TRANSACTIONS/],
  ["UNWIND range(1, 300) AS i CREATE ({s: $s})", /rolled back.*16777216 bytes.*IN TRANSACTIONS/],
])("%s is refused with a remedy", async (text, message) => {
  const rows = await open();
  await rows("CREATE ()");
  await expect(rows(text, { s: "s".repeat(60_000) })).rejects.toThrow(message);
  expect(await rows(COUNTS)).toEqual([[1, 0]]);
});

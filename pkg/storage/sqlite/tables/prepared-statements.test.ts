import Database from "better-sqlite3";
import { expect, it, onTestFinished } from "vitest";
import { PreparedStatements } from "./prepared-statements.ts";

function open() {
  const connection = new Database(":memory:");
  onTestFinished(() => void connection.close());
  return new PreparedStatements(connection);
}

const text = (number: number, chars: number) => `SELECT ${number}, '${"x".repeat(chars)}'`;

it("dropLarge evicts the large statements, and keeps the small ones", () => {
  const cache = open();
  const texts = [text(0, 10), text(0, 100_000)];
  const first = texts.map((sql) => cache.get(sql));
  const areCached = () => texts.map((sql, at) => cache.get(sql) === first[at]);
  expect(areCached()).toEqual([true, true]);
  cache.dropLarge();
  expect(areCached()).toEqual([true, false]);
});

it.each([
  [200, 10],
  [17, 60_000],
  [4, 100_000],
])("keeps %i statements of %i characters", (count, chars) => {
  const cache = open();
  const first = cache.get(text(0, chars));
  for (let number = 1; number <= count; number += 1) {
    cache.get(text(number, chars));
    expect(cache.get(text(0, chars)) === first).toBe(number < count);
  }
});

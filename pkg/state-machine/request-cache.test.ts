import { expect, it } from "vitest";
import { MACHINE_LIMITS } from "./limits.ts";
import { OutcomeKind, RequestCache } from "./request-cache.ts";

const WINDOW = MACHINE_LIMITS.rememberedRequestsMax;

function add(cache: RequestCache, index: number, text: string): void {
  cache.advance(index, index);
  cache.add(`id-${index}`, index, index, { kind: OutcomeKind.applied, text });
}

it("SM-1 remembers exactly the window, also after a restore", () => {
  const cache = new RequestCache();
  const last = WINDOW + 10;
  for (let index = 1; index <= last; index += 1) add(cache, index, `${index}`);
  for (const one of [cache, RequestCache.fromImage(cache.toImage(last), last)]) {
    one.advance(last + 1, last + 1);
    const found = [11, 12, last].map((index) => one.find(`id-${index}`, last + 1)?.text);
    expect(found).toEqual([undefined, "12", `${last}`]);
    expect(one.isExpired("00000000-0005-7000-8000-000000000000", last)).toBe(true);
  }
});

it("SM-1 evicts the oldest large results and keeps their ids, equally after a restore", () => {
  const large = "x".repeat(MACHINE_LIMITS.rememberedResultCharsMax / 4);
  const cache = new RequestCache();
  for (let index = 1; index <= 5; index += 1) add(cache, index, large);
  for (const one of [cache, RequestCache.fromImage(cache.toImage(5), 5)]) {
    add(one, 6, large);
    const { applied, evicted } = OutcomeKind;
    expect([1, 2, 3].map((at) => one.find(`id-${at}`, 7)?.kind)).toEqual([
      evicted,
      evicted,
      applied,
    ]);
  }
});

it("keeps its entries when its buffers grow", () => {
  const cache = new RequestCache();
  const indexes = Array.from({ length: 1_100 }, (_, at) => at + 1);
  const outcomeOf = (index: number) => ({ kind: index % 2, text: `result ${index}` });
  for (const index of indexes) {
    cache.advance(index, index);
    cache.add(`r${index}`, index, index, outcomeOf(index));
    expect(cache.find("r1", index + 1)?.index).toBe(1);
  }
  expect(indexes.map((index) => cache.find(`r${index}`, 1_101))).toEqual(
    indexes.map((index) => ({ index, checksum: index, ...outcomeOf(index) })),
  );
  expect([...cache.toImage(1_100).timestamps]).toEqual(indexes);
});

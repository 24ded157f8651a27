import { describe, expect, it } from "vitest";
import type { LogIndex } from "../../base/index.ts";
import { CommitTimes } from "./commit-times.ts";

const at = (index: number) => index as LogIndex;

describe("CommitTimes", () => {
  it("reports the age of the first commit after an index", () => {
    const times = new CommitTimes();
    expect(times.behindMs(at(0), 50)).toBe(0);
    times.record(at(10), 100);
    times.record(at(20), 200);
    times.record(at(20), 300);
    expect(times.behindMs(at(20), 1_000)).toBe(0);
    expect(times.behindMs(at(19), 1_000)).toBe(800);
    expect(times.behindMs(at(10), 1_000)).toBe(800);
    expect(times.behindMs(at(9), 1_000)).toBe(900);
  });

  it("covers an hour of commits in bounded memory, recent ones precisely", () => {
    const times = new CommitTimes();
    const last = 3_600 * 50;
    for (let index = 1; index <= last; index += 1) times.record(at(index), index * 20);
    const nowMs = last * 20;
    expect(times.behindMs(at(last - 10), nowMs)).toBeLessThanOrEqual(200);
    expect(times.behindMs(at(last - 10), nowMs)).toBeGreaterThan(0);
    expect(times.behindMs(at(0), nowMs)).toBeGreaterThan(nowMs * 0.9);
  });
});

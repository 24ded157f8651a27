import { expect, it } from "vitest";
import { toLogIndex } from "../base/index.ts";
import type { ApplyResult } from "../replication/ports/index.ts";
import { packResults, unpackResults } from "./packed-results.ts";

it.each([1, 2])("restores every kind of result and value, %i indexes apart", (step) => {
  const failure = { replayed: false, ok: false, code: "INVALID", message: "no" };
  const results = [
    { replayed: false, ok: true, value: 7 },
    { replayed: false, ok: true, value: [8, 9] },
    failure,
    { replayed: false, ok: true, value: failure },
    { replayed: true, ok: true, value: 7 },
    { replayed: false, ok: true, value: null },
    { ...failure, code: "COMMIT_UNKNOWN", applied: true },
  ].map((result, at) => ({ index: toLogIndex(step * at + 1), ...result }) as ApplyResult);
  expect(unpackResults(packResults(results))).toEqual(results);
});

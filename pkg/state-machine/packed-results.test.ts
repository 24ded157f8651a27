import { expect, it } from "vitest";
import { toLogIndex } from "../base/index.js";
import type { ApplyResult } from "../replication/ports/index.js";
import { packResults, unpackResults } from "./packed-results.js";

it("restores every kind of result, including values that look like indexes or results", () => {
  const failure = { replayed: false, ok: false, code: "INVALID", message: "no" };
  const results = [
    { replayed: false, ok: true, value: 7 },
    failure,
    { replayed: false, ok: true, value: failure },
    { replayed: true, ok: true, value: 7 },
    { replayed: false, ok: true, value: null },
    { ...failure, code: "COMMIT_UNKNOWN", applied: true },
  ].map((result, at) => ({ index: toLogIndex(2 * at + 1), ...result }) as ApplyResult);
  expect(unpackResults(packResults(results))).toEqual(results);
});

import { expect, it } from "vitest";
import { entry, newLogFixture, openLog } from "../../../test/simulation/log-fixture.ts";
import { toLogIndex } from "../../base/index.ts";
import { encodeAbort } from "./abort-entry.ts";
import { AbortIndex } from "./abort-index.ts";

it("ignores an abort that a later leader has truncated, and finds that leader's own", async () => {
  const log = await openLog(newLogFixture(1));
  const aborts = new AbortIndex(log);
  const appendAbort = (index: number, term: number, reason: string): void => {
    const payload = encodeAbort({ index: 1, reason });
    log.append([{ ...entry(index, term, ""), kind: "marker", payload }]);
    aborts.scan(1);
  };
  log.append([entry(1, 1, "throws")]);
  appendAbort(2, 1, "first");
  expect(aborts.find(1)?.reason).toBe("first");

  log.truncateSuffix(toLogIndex(2));
  expect(aborts.find(1)).toBeUndefined();
  log.append([entry(2, 2, "another command")]);
  expect(aborts.find(1)).toBeUndefined();

  appendAbort(3, 2, "second");
  expect(aborts.find(1)).toEqual({ index: 1, marker: { index: 3, term: 2 }, reason: "second" });
});

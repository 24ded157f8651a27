import { expect, it, vi } from "vitest";
import { VirtualTime } from "../../../test/support/index.ts";
import { ReaderPermit } from "./reader-permit.ts";

it("can be acquired only while it is issued and not in use", () => {
  const permit = new ReaderPermit();
  expect(permit.acquire()).toBeUndefined();
  permit.issue();
  expect([permit.acquire(), permit.acquire()]).toEqual([1n, undefined]);
});

it("cannot be acquired if the other thread revokes it at the same moment", () => {
  const permit = new ReaderPermit();
  permit.issue();
  vi.spyOn(Atomics, "load").mockImplementationOnce(() => {
    permit.release();
    return 1n;
  });
  expect(permit.acquire()).toBeUndefined();
});

it("is revoked from a blocked application after 500 ms, but never during a query", async () => {
  const time = new VirtualTime();
  const permit = new ReaderPermit();
  const events: string[] = [];
  permit.issue();
  void permit.recall(time, () => events.push("notified")).then(() => events.push("revoked"));
  await time.advance(499);
  expect(permit.acquire()).toBe(1n);
  await time.advance(100);
  expect(events).toEqual(["notified"]);
  permit.release(1n);
  await time.advance(2);
  expect([events, permit.acquire()]).toEqual([["notified", "revoked"], undefined]);
});

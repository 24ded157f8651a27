import { expect, test } from "vitest";
import { EU, US } from "../../../test/support/cores/multi-region.ts";
import { type LogIndex, toLogIndex } from "../../base/index.ts";
import { ReplicationError } from "../errors.ts";
import { RegionBootstrap } from "./bootstrap.ts";

test("MR-43 a settings proposal refused synchronously is retried at the next poll", () => {
  let asked = 0;
  let looks = 0;
  const bootstrap = new RegionBootstrap({
    settings: { self: EU, others: [US], strategy: "manual", driftMsMax: 0 },
    objection: async () => undefined,
    unconfirmed: () => [],
    propose: (_operation, done) => {
      asked += 1;
      done({ ok: false, error: new ReplicationError("NO_LEADER", "somebody else leads") });
    },
    applied: (): LogIndex => toLogIndex(1),
    invalidate: () => {
      looks += 1;
    },
    note: () => {},
  });
  const others = {
    self: EU,
    others: [],
    strategy: "manual",
    driftMsMax: 0,
    have: new Map(),
    floor: new Map(),
    known: new Map(),
    lost: new Set<typeof EU>(),
    clockMs: 0,
  };
  bootstrap.follow({ leads: true, serves: true });
  expect(looks).toBe(1);
  bootstrap.seen(others, toLogIndex(1));
  expect([asked, looks, bootstrap.isOpen]).toEqual([1, 1, false]);
  bootstrap.seen(others, toLogIndex(1));
  expect([asked, looks]).toEqual([2, 1]);
});

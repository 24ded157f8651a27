import { expect, it } from "vitest";
import type { Position } from "../../base/index.ts";
import { type GrantorDeps, ReadLease, ReadLeaseGrantor } from "./read-lease.ts";

function leader(level: "LEADER" | "ONE" = "LEADER") {
  const view = { term: 2, commitIndex: 5, lastIndex: 5 };
  const applied = { term: 2, index: 5 };
  const deps = {
    isReadable: () => true,
    isLocallyReadable: () => true,
    view: () => view,
    applied: () => ({ ...applied }),
  };
  const grantor = new ReadLeaseGrantor(deps as GrantorDeps);
  const lease = new ReadLease(grantor.memory);
  lease.accept(grantor.grant()!, level, 0);
  /** The indexes for a statement and for a point read, after a state transition. */
  const step = () => {
    grantor.check();
    return [false, true].map((hasKey) => lease.leaderPosition(0, hasKey)?.index);
  };
  return { view, applied, grantor, lease, step };
}

it("DR-18 serves no read between the commit of an entry and its apply", () => {
  const { view, applied, step } = leader();
  view.lastIndex = 6;
  expect(step()).toEqual([5, undefined]);
  view.commitIndex = 6;
  expect(step()).toEqual([undefined, undefined]);
  applied.index = 6;
  expect(step()).toEqual([6, 6]);
});

it("DR-18 grants nothing before an entry of the term is applied, and revives no old grant", () => {
  const { view, applied, grantor, step } = leader();
  view.term = 3;
  expect(step()).toEqual([undefined, undefined]);
  expect(grantor.grant()).toBeUndefined();
  applied.term = 3;
  expect(grantor.grant()).toBeDefined();
  expect(step()).toEqual([undefined, undefined]);
});

it("DR-18 a receipt of this term proves that its entry is applied, until the state is rolled back", () => {
  const { view, applied, grantor, lease, step } = leader();
  Object.assign(view, { commitIndex: 6, lastIndex: 7 });
  lease.publishAcknowledged({ index: 6, term: 1 } as Position);
  expect(step()).toEqual([undefined, undefined]);
  lease.publishAcknowledged({ index: 6, term: 2 } as Position);
  expect(step()).toEqual([6, undefined]);
  applied.index = 6;
  step();
  applied.index = 5;
  expect(step()).toEqual([undefined, undefined]);
  lease.accept(grantor.grant()!, "LEADER", 0);
  expect(step()).toEqual([undefined, undefined]);
});

it("DR-18 the grant of a read at ONE serves no read at LEADER", () => {
  const { lease, step } = leader("ONE");
  expect(step()).toEqual([undefined, undefined]);
  expect(lease.localPosition(0, false)).toEqual({ index: 5, term: 2 });
});

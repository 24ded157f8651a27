import { expect, it } from "vitest";
import type { Position } from "../../base/index.js";
import { type GrantorDeps, ReadLease, ReadLeaseGrantor } from "./read-lease.js";

function leader() {
  const view = { term: 2, commitIndex: 5, lastIndex: 5 };
  const applied = { term: 2, index: 5 };
  const deps = { isReadable: () => true, view: () => view, applied: () => applied };
  const grantor = new ReadLeaseGrantor(deps as GrantorDeps);
  const lease = new ReadLease(grantor.memory);
  lease.accept(applied as Position, grantor.grant() as number, 0);
  /** The indexes for a statement and for a point read, after a state transition. */
  const step = () => {
    grantor.check();
    return [true, false].map((isStatement) => lease.positionAt(0, isStatement)?.index);
  };
  return { view, applied, grantor, step };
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

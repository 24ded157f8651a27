import { expect, test } from "vitest";
import { EU, runOf, US, vector } from "../../../../test/support/cores/multi-region.ts";
import type { RegionInfo } from "../../ports/index.ts";
import type { ChangesMessage, ChangesResponse } from "../core/index.ts";
import { RegionGate } from "./gate.ts";
import { reportOf } from "./report.ts";

/** A region that has `last` changes of us, those from 3 on written under `nonce`. */
function infoOf(last: number, nonce: string): RegionInfo {
  const timelines = [
    [1, "0"],
    [3, nonce],
  ] as const;
  const streams = [
    { origin: US, id: "0", timelines: timelines.filter(([first]) => first <= last) },
  ];
  return {
    self: EU,
    others: [US],
    strategy: "manual",
    driftMsMax: 0,
    clockMs: 0,
    have: vector({ us: last }),
    floor: vector({}),
    known: new Map([[US, vector({})]]),
    lost: new Set(),
    history: { streams, collected: [], recovery: null, resolved: [] },
  };
}

test("MR-61 of two clones that send at once, only one reaches the core", async () => {
  let info = infoOf(2, "");
  const taken: ChangesMessage[] = [];
  const gate = new RegionGate({
    session: "e",
    info: () => info,
    call: () => Promise.reject(new Error("the link is cut")),
    holds: () => Promise.reject(new Error("the link is cut")),
    take: async (message) => {
      taken.push(message);
      return { kind: "accepted", have: message.contains, learned: true };
    },
    changed: () => {},
  });
  const send = (nonce: string, last: number): Promise<ChangesResponse> => {
    const report = reportOf(infoOf(last, nonce), nonce, 1);
    return gate.take({ from: US, contains: report.have, runs: [runOf(US, 3, last)] }, report);
  };
  const both = await Promise.all([send("a", 4), send("b", 6)]);
  expect(both).toMatchObject([{ kind: "accepted" }, { kind: "failed" }]);
  // The first clone's changes are applied, but not polled yet.
  expect(await send("b", 6)).toEqual({ kind: "failed" });
  info = infoOf(4, "a");
  expect(await send("b", 6)).toEqual({ kind: "refused", reason: "history" });
  expect(await send("a", 5)).toMatchObject({ kind: "accepted" });
  expect(taken.map(({ contains }) => contains.get(US))).toEqual([4, 5]);
});

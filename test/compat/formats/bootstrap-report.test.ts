import { expect, it } from "vitest";
import type { NodeId } from "../../../pkg/base/index.ts";
import {
  type BootstrapReport,
  decodeBootstrapReport,
  encodeBootstrapReport,
} from "../../../pkg/replication/raft/membership/bootstrap-report.ts";
import { expectFixture, readFixture } from "./fixture.ts";

const voters = [{ id: "n1" as NodeId, address: "n1:7688", disk: "d1" }];
const none = { disk: "d1", initialVoters: null, firstMembership: null, survivors: [] };
const REPORTS: readonly BootstrapReport[] = [
  { ...none, state: "empty", initialVoters: ["n1", "n2"], survivors: ["n4"] },
  { ...none, state: "data", firstMembership: { voters, outgoing: [], learners: [] } },
  { ...none, state: "rejoining" },
];

it("bootstrap reports keep their format", () => {
  const cases = REPORTS.map((one) => [one.state, JSON.stringify(encodeBootstrapReport(one))]);
  expectFixture("bootstrap-report", {
    action: "bootstrap report",
    ...Object.fromEntries(cases),
  });
  const stored = readFixture("bootstrap-report");
  for (const report of REPORTS)
    expect(decodeBootstrapReport(JSON.parse(String(stored.get(report.state))))).toEqual(report);
});

import { expect, it } from "vitest";
import { agreeOnSource } from "./source-agreement.ts";

const REPORTS = {
  "?": null,
  "-": { checksum: null, marker: null },
  A: { checksum: "a", marker: null },
  B: { checksum: "b", marker: null },
  M: { checksum: null, marker: "app.db.adopted" },
};
const LETTERS = Object.keys(REPORTS);
const CLUSTERS = LETTERS.flatMap((a) => LETTERS.flatMap((b) => LETTERS.map((c) => a + b + c)));

const decide = (cluster: string, order = [0, 1, 2]) =>
  agreeOnSource(new Map(order.map((at) => [`${at}`, REPORTS[cluster[at]]])));
const clustersThat = (kind: string) => CLUSTERS.filter((one) => decide(one).kind === kind);

it("AF-1 starts empty only without any file, and adopts only a file that no member contradicts", () => {
  expect(clustersThat("empty")).toEqual(["---"]);
  expect(clustersThat("adopt")).toEqual(CLUSTERS.filter((one) => /^-*([AB])(\1|-)*$/.test(one)));
  expect(decide("A-B")).toMatchObject({ kind: "refused", reason: expect.stringContaining("0, 2") });
  for (const cluster of clustersThat("adopt"))
    expect(decide(cluster, [2, 0, 1])).toMatchObject({ sender: `${cluster.search(/[AB]/)}` });
});

it("AF-1 compares the headers of the files, where both releases report them", () => {
  const withHeaders = (...headers: (string | undefined)[]) =>
    agreeOnSource(new Map(headers.map((header, at) => [`${at}`, { ...REPORTS.A, header }]))).kind;
  expect(withHeaders("7,0", "8,0")).toBe("refused");
  expect(withHeaders("7,0", undefined, "7,0")).toBe("adopt");
});

it("AF-2 refuses a new cluster if any member has a marker", () => {
  for (const cluster of CLUSTERS.filter((one) => one.includes("M")))
    expect(decide(cluster).kind).toBe("refused");
});

import { expect, it } from "vitest";
import { stubNode as node } from "../../../test/support/nornicctl.ts";

const ID = "n:a/b/property:x/eu:1,us:1";
const CONFLICT = {
  id: ID,
  key: "n:a/b",
  field: "property:x",
  kind: "value",
  winner: { origin: "us", seq: 1, clock: "2.us", value: { k: "v".repeat(50) } },
  losers: [{ origin: "eu", seq: 1, clock: "1.eu" }],
};

it("lists conflicts with their versions and the next page", async () => {
  const { requests, ctl } = await node({ conflicts: [CONFLICT], after: "n:a/b" });
  const { exit, out } = await ctl("conflicts", "list", "--limit", "1", "--after", "n:a");
  expect(exit).toBe(0);
  expect(out).toContain(`${ID}  n:a/b   property:x  value  us (see show)  eu (deleted)\n`);
  expect(out).toContain("next page: --after n:a/b\n");
  await ctl("conflicts", "list", "--ended");
  expect(requests.map(([, url]) => url)).toEqual([
    "/admin/conflicts?state=open&after=n%3Aa&limit=1",
    "/admin/conflicts?state=ended",
  ]);
  const none = await node({ conflicts: [] });
  expect((await none.ctl("conflicts", "list")).out).toBe("no conflicts\n");
});

it("shows a conflict with every version and its resolution", async () => {
  const ended = { ...CONFLICT, how: "resolved", endedBy: { origin: "eu", seq: 7 } };
  const { requests, ctl } = await node(ended);
  const { out } = await ctl("conflicts", "show", ID);
  expect(requests[0]?.[1]).toBe(`/admin/conflicts/${encodeURIComponent(ID)}`);
  expect(out).toMatch(/state +resolved by eu:7\n/);
  expect(out).toMatch(/winner +us:1 +2\.us +\{"k":"v{50}"\}\n/);
  expect(out).toMatch(/loser +eu:1 +1\.eu +deleted\n/);
});

it("resolve sends exactly one choice", async () => {
  const { requests, ctl } = await node({ id: ID, outcome: "resolved", receipt: { index: 9 } });
  const { out } = await ctl("conflicts", "resolve", ID, "--keep", "winner");
  expect(out).toBe("resolved at index 9\n");
  await ctl("conflicts", "resolve", ID, "--loser", "eu-1:12");
  await ctl("conflicts", "resolve", ID, "--value", "null");
  await ctl("conflicts", "resolve", ID, "--keep", "loser");
  expect(requests.map(([, , body]) => JSON.parse(body))).toEqual([
    { keep: "winner" },
    { keep: "loser", origin: "eu-1", seq: 12 },
    { value: null },
    { keep: "loser" },
  ]);
});

it("rejects an invalid choice before sending a request", async () => {
  const { requests, ctl } = await node({});
  for (const choice of [
    [],
    ["--keep", "both"],
    ["--keep", "winner", "--value", "1"],
    ["--loser", "eu"],
    ["--loser", "eu:-1"],
    ["--value", "text"],
  ]) {
    const { exit, err } = await ctl("conflicts", "resolve", ID, ...choice);
    expect([exit, err.startsWith("USAGE: ")]).toEqual([64, true]);
  }
  expect(requests).toEqual([]);
});

it.each([
  "conflicts show ID",
  "conflicts resolve ID --keep winner",
  "salvage show ID",
  "salvage script ID",
  "salvage replay ID",
  "salvage discard ID",
  "transactions terminate ID",
  "user remove ID",
  "user suspend ID",
])("%s sends no request for an id that would select another route", async (line) => {
  const { requests, ctl } = await node({ conflicts: [], files: [] });
  for (const id of ["", " ", ".", ".."]) {
    const { exit, err } = await ctl(...line.split(" ").map((word) => (word === "ID" ? id : word)));
    expect([exit, err]).toEqual([64, expect.stringMatching(/is empty|not a valid id/)]);
  }
  expect(requests).toEqual([]);
});

it.each([
  "member remove",
  "transfer-leader",
  "switchover",
  "region promote",
  "set-aside discard x",
])("%s rejects an empty argument", async (line) => {
  const { requests, ctl } = await node({});
  const { exit, err } = await ctl(...line.split(" "), "");
  expect([exit, err, requests]).toEqual([64, expect.stringContaining("is empty"), []]);
});

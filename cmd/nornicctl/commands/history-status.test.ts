import { expect, it } from "vitest";
import { stubNode } from "../../../test/support/nornicctl.js";

it.each(["status", "upgrade status"])("%s names the inactive protections", async (command) => {
  const replication = { history: { conflicts: [], inactive: ["history check of bookmarks"] } };
  const node = await stubNode({ status: "ok", replication, level: 7, newest: 8 });
  const { exit, out } = await node.ctl(...command.split(" "));
  expect(out).toMatch(/^not active +until nornicctl upgrade finish: history check of bookmarks$/m);
  expect(exit).toBe(0);
});

it.each(["forked", "foreign"])("status of a healthy node reports a %s region", async (history) => {
  const node = await stubNode({ status: "ok", region: "eu", regions: [{ region: "us", history }] });
  expect(await node.ctl("status")).toMatchObject({ exit: 2 });
});

it("status of a healthy node says why a region refuses it", async () => {
  const regions = [{ region: "us", state: "refused", reason: "another cluster id" }];
  const node = await stubNode({ status: "ok", region: "eu", regions });
  const out = expect.stringContaining("region us: another cluster id");
  expect(await node.ctl("status")).toMatchObject({ exit: 2, out });
});

it("status lists once a conflict that both the node and its leader report", async () => {
  const history = { conflicts: [{ peer: "a", relation: "forked", common_index: 7 }] };
  const replication = { node_id: "b", history };
  const node = await stubNode({ status: "ok", replication, as_seen_by: "b", history });
  const { exit, out } = await node.ctl("status");
  expect(out.match(/^conflict: .*/gm)).toEqual(["conflict: a and b forked after entry 7"]);
  expect(out).toContain("next: nornicctl rejoin");
  expect(exit).toBe(2);
});

import { expect, it } from "vitest";
import { regionProblems } from "../../../pkg/replication/health/region-problems.ts";
import { reportProblems } from "../../../pkg/replication/health/report-problems.ts";
import { conflictProblem } from "../../../pkg/replication/history/health.ts";
import { stubNode } from "../../../test/support/nornicctl.ts";

it.each(["status", "upgrade status"])("%s names the inactive protections", async (command) => {
  const history = { conflicts: [], inactive: ["history check of bookmarks"] };
  const replication = { history, problems: reportProblems({ history }) };
  const node = await stubNode({ status: "ok", replication, level: 7, newest: 8 });
  const { exit, out } = await node.ctl(...command.split(" "));
  expect(out).toMatch(/^not active +until nornicctl upgrade finish: history check of bookmarks$/m);
  expect(exit).toBe(0);
});

it.each(["forked", "foreign"])("status of a healthy node reports a %s region", async (history) => {
  const problems = regionProblems({ region: "us", history });
  const node = await stubNode({ status: "ok", region: "eu", problems });
  expect(await node.ctl("status")).toMatchObject({ exit: 2 });
});

it("status of a healthy node says why a region refuses it", async () => {
  const problems = regionProblems(
    { region: "us", state: "refused" },
    { cause: "another cluster id" },
  );
  const node = await stubNode({ status: "ok", region: "eu", problems });
  const out = expect.stringContaining("region us: another cluster id");
  expect(await node.ctl("status")).toMatchObject({ exit: 2, out });
});

it("status lists once a conflict that both the node and its leader report", async () => {
  const conflicts = [{ peer: "a", relation: "forked", commonIndex: 7 }];
  const history = { conflicts: [{ peer: "a", relation: "forked", common_index: 7 }] };
  const problems = [conflictProblem(conflicts, false)];
  const replication = { node_id: "b", history, problems };
  const node = await stubNode({ status: "ok", replication, as_seen_by: "b", history, problems });
  const { exit, out } = await node.ctl("status");
  expect(out.match(/^conflict: .*/gm)).toEqual(["conflict: a and b forked after entry 7"]);
  expect(out).toContain("next: nornicctl rejoin");
  expect(exit).toBe(2);
});

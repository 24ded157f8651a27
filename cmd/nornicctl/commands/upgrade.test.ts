import { expect, it } from "vitest";
import { stubNode } from "../../../test/support/nornicctl.ts";

const member = { state: "ready", newest: 9, newestVersion: 1, newestCommands: ["set"] };

it.each([
  [{}, {}, 0, "finished"],
  [{ newestVersion: 2 }, {}, 0, "next: deploy version 2 of the application on b"],
  [{ newestVersion: 2 }, { newestVersion: 2 }, 0, "next: wait for the leader"],
  [{}, { newestCommands: ["set", "tag"] }, 0, "next: deploy the command tag on a"],
  [{}, { state: "silent", newestVersion: undefined }, 2, "next: start b"],
])("upgrade status with the members %j and %j", async (a, b, exit, last) => {
  const members = [
    { node: "a", ...member, ...a },
    { node: "b", ...member, ...b },
  ];
  const node = await stubNode({ level: 9, newest: 9, version: 1, members });
  const result = await node.ctl("upgrade", "status");
  expect(result.out.trimEnd().split("\n").at(-1)).toContain(last);
  expect(result.exit).toBe(exit);
});

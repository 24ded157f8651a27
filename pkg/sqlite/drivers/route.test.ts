import { expect, it } from "vitest";
import { planOf } from "./plan.ts";
import { NEW_STATE } from "./protocol.ts";
import { mayCommit, routeOf } from "./route.ts";

it.each([
  ["VACUUM INTO 'copy.db'", "none", {}, "copy"],
  ["UPDATE sqlite_schema SET sql = sql", "none", { isDefensive: true }, "refuse"],
  ["PRAGMA writable_schema = ON", "none", { isDefensive: true }, "ignore"],
  ["PRAGMA writable_schema = ON", "none", {}, "node"],
  ["CREATE TABLE IF NOT EXISTS t (v)", "none", { isReadOnly: true }, "check"],
  ["COMMIT", "yieldable", { isPinned: true }, "end"],
  ["ROLLBACK", "reading", { isPinned: true }, "end"],
  ["COMMIT", "locked", { isPinned: true }, "node"],
  ["COMMIT", "yieldable", {}, "node"],
  ["SELECT 1", "none", {}, "file"],
  ["SELECT 1", "yieldable", {}, "snapshot"],
  ["SELECT 1", "reading", { isPinned: true }, "snapshot"],
  ["SELECT 1", "reading", {}, "node"],
  ["SELECT 1", "reading", { hasFunctions: true }, "snapshot"],
  ["SELECT 1", "reading", { isReadOnly: true }, "snapshot"],
  ["SELECT 1", "locked", {}, "node"],
  ["SELECT optimize(f) FROM f", "yieldable", {}, "node"],
  ["PRAGMA data_version", "yieldable", { isPinned: true }, "node"],
  ["DELETE FROM t", "yieldable", { isPinned: true }, "node"],
])("%s in the phase %s with %o takes the route %s", (sql, transaction, handle, route) => {
  const plan = planOf(sql);
  const state = { ...NEW_STATE, transaction };
  expect(routeOf(plan, plan.localSql !== undefined, { ...handle, state })).toBe(route);
});

it.each([
  ["DELETE FROM t", "none", undefined, true],
  ["SELECT 1", "none", undefined, false],
  ["COMMIT", "none", undefined, false],
  ["DELETE FROM t", "written", undefined, false],
  ["END", "written", undefined, true],
  ["RELEASE a", "written", undefined, false],
  ["RELEASE a", "written", ["a", "b"], true],
  ["RELEASE b", "written", ["a", "b"], false],
  ["RELEASE a", "written", ["a", "a"], false],
])("DL-1 whether %s commits in the phase %s, begun by %j", (sql, transaction, savepoints, may) => {
  expect(mayCommit(planOf(sql), { ...NEW_STATE, transaction, savepoints })).toBe(may);
});

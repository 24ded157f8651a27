import { isDeepStrictEqual, types } from "node:util";
import { expect, it, onTestFinished, vi } from "vitest";
import { codeIdOf } from "../../../pkg/state-machine/code-id.ts";
import { defineStateMachine, reject, withChecks } from "../../../pkg/state-machine/definition.ts";
import { RequestCache } from "../../../pkg/state-machine/request-cache.ts";
import { SnapshotStore } from "../../../pkg/state-machine/snapshot-store.ts";
import { ReleaseCluster } from "../../support/release-cluster.ts";

class Funds extends Error {
  code = "NO_FUNDS";
  missing = 7;
}
class Bug extends Error {
  code = "E_BUG";
}

function fail(error) {
  throw error;
}

const bank = defineStateMachine({
  version: 1,
  errors: [Funds],
  initial: () => ({ count: 0, approvals: new Set() }),
  validate: ({ early }) => !early || fail(new Funds("too early")),
  commands: {
    declared: () => fail(new Funds("insufficient funds")),
    rejected: () => reject("SOLD_OUT", "none left", { item: "b" }),
    unsendable: (_, { size }) => reject("CONFLICT", "no", size ? "x".repeat(size) : new Map()),
    bug: (state) => ++state.count && fail(new Bug("unknown receiver")),
    promise: (state) =>
      Promise.resolve(++state.count).then(() => fail(new Bug(`${++state.count}`))),
    reducer: (state) => ({ ...state, count: state.count + 1 }),
    approve: ({ approvals }) => void approvals.add("qa"),
    compare: ({ approvals }) => isDeepStrictEqual(approvals, new Set(["qa"])) || fail(new Bug()),
    inspect: ({ approvals }) => (types.isSet(approvals) && approvals.has("qa")) || fail(new Bug()),
  },
});

async function start(mode = "standalone", definition = bank) {
  const cluster = await ReleaseCluster.of(mode, definition);
  const rebuilds = vi.spyOn(SnapshotStore.prototype, "load");
  onTestFinished(() => rebuilds.mockRestore());
  cluster.lines.length = 0;
  const call = (op, fields) => cluster.apply({ op, ...fields }).catch((error) => error);
  return { cluster, rebuilds, call };
}

it.each(["standalone", "raft", "ha_standby"])(
  "SM-32 in %s, the caller gets the application's own error",
  async (mode) => {
    const { cluster, rebuilds, call } = await start(mode);
    for (const early of [false, true]) {
      const { code, outcome, rejection, exception } = await call("declared", { early });
      expect([code, outcome, exception]).toEqual(["INVALID", "not_applied", undefined]);
      expect(rejection).toBeInstanceOf(Funds);
      expect(rejection).toMatchObject({ name: "Funds", code: "NO_FUNDS", missing: 7 });
    }
    expect(await call("rejected")).toMatchObject({
      code: "INVALID",
      message: "SOLD_OUT: none left",
      rejection: { code: "SOLD_OUT", message: "none left", data: { item: "b" } },
    });
    expect([rebuilds.mock.calls, cluster.lines, (await cluster.health("a")).reason]).toEqual([
      [],
      [],
      null,
    ]);

    const bug = await call("bug");
    expect(bug.exception).toEqual({ name: "Bug", code: "E_BUG", message: "unknown receiver" });
    expect(bug.rejection).toBeUndefined();
    expect(JSON.stringify([bug.message, bug])).not.toContain("own-errors");
    expect((await call("promise")).exception.message).toContain("must be synchronous");
    expect(await cluster.read(({ count }) => count)).toEqual(cluster.each(0));
  },
);

it("SM-32 the message names data that cannot be sent, and the commands if the op is misspelt", async () => {
  const { call } = await start();
  expect((await call("unsendable")).message).toContain("omits data: data is an instance of Map");
  expect((await call("unsendable", { size: 70_000 })).message).toContain("the limit is 65536");
  expect((await call("aprove")).message).toMatch(
    /unknown op "aprove".*the commands are approve, bug/,
  );
});

it("SM-32 a snapshot keeps the newest errors for retries", () => {
  const cache = new RequestCache();
  const error = "x".repeat(60_000);
  for (let index = 1; index <= 50; index += 1) {
    cache.advance(index, 1);
    cache.add(`r${index}`, index, 0, { kind: 1, text: "INVALID:no", error });
  }
  const restored = RequestCache.fromImage(cache.toImage(50), 50);
  expect(["r1", "r50"].map((id) => restored.find(id, 51).error)).toEqual([undefined, error]);
});

it("a unit test sees the code and data of reject", () => {
  const expected = expect.objectContaining({ code: "SOLD_OUT", data: { item: "b" } });
  expect(() => bank.apply(bank.initial(), { op: "rejected" }, {})).toThrow(expected);
});

it.each([
  [Funds, "must be an array"],
  [[Map], "errors[0] must be a named class"],
  [[TypeError], "cannot list TypeError"],
  [[Funds, class Funds extends Error {}], "two classes named Funds"],
])("refuses invalid errors %#", (errors, message) => {
  expect(() => defineStateMachine({ ...bank, errors })).toThrow(message);
});

it("SM-24 the identity covers the version, the functions, the errors, the sources and the release id", () => {
  const sources = { hash: "a" };
  const changes = [
    {},
    { version: 2 },
    { errors: [] },
    { commands: { ...bank.commands, bug() {} } },
  ];
  const ids = [
    codeIdOf(bank, sources, "r2"),
    codeIdOf(bank, { hash: "b" }),
    ...changes.map((change) => codeIdOf({ ...bank, ...change }, sources)),
  ];
  expect(new Set(ids).size).toBe(ids.length);
  expect(codeIdOf(withChecks(bank), sources)).toBe(codeIdOf(bank, sources));
});

it("SM-17 the checks name a command that returns a new state", async () => {
  const { cluster, call } = await start("standalone", withChecks(bank));
  await call("reducer");
  expect(cluster.events("warn")).toEqual(["state_returned"]);
});

it("SM-27 an exception's message does not affect the trials", async () => {
  const { rebuilds, call } = await start();
  for (const _ of [1, 2, 3]) await call("bug");
  expect(rebuilds).toHaveBeenCalledTimes(1);
});

it.each([
  ["a deep comparison of a Set is not tried", "compare", 0],
  ["one contradiction ends the trials", "inspect", 3],
])("SM-27 %s", async (_, op, refusals) => {
  const { cluster, call } = await start("raft");
  expect((await call(op)).code).toBe("INVALID");
  await call("approve");
  for (let at = 0; at < 8; at += 1)
    expect((await call(op)).result).toBe(at < refusals ? undefined : true);
  expect(cluster.events("error").includes("trial_contradicted")).toBe(refusals > 0);
});

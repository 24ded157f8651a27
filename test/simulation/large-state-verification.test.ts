import { expect, it, onTestFinished, vi } from "vitest";
import { DefinedStateMachine } from "../../pkg/state-machine/defined-state-machine.ts";
import { type Release, ReleaseCluster, set, store } from "../support/release-cluster.ts";

const RECORDS = 60_000;
/** No simulated time passes in a step of the hash, so the test supplies the cost. */
const COST_MS = 100;

const large: Release = {
  ...store,
  apply(state, command, context) {
    for (let id = state.values.size; id < RECORDS; id += 1) state.values.set(`${id}`, "v");
    return store.apply(state, command, context);
  },
};

it("SM-36 a large state is compared under writes, at 100 times the cost of its hash", async () => {
  const settings = { NORNICDB_CLUSTER_VERIFY_INTERVAL: "1s" };
  const cluster = await ReleaseCluster.of("ha_standby", large, settings);
  await cluster.apply(set("k"));
  const primary = cluster.node(cluster.leader());
  const writes = Promise.all(["l", "m", "n"].map((key) => primary.apply(set(key))));
  expect(await cluster.verify()).toMatchObject({ rounds: [{ result: "equal" }] });
  await cluster.run(writes);

  const { digest } = DefinedStateMachine.prototype;
  const spy = vi.spyOn(DefinedStateMachine.prototype, "digest");
  onTestFinished(() => spy.mockRestore());
  spy.mockImplementation(async function (this: DefinedStateMachine<object>) {
    const result = await digest.call(this);
    return result.costMs === undefined ? result : { ...result, costMs: COST_MS };
  });
  await cluster.time.advance(25_000);
  // Three rounds on two nodes: at 1, 11 and 21 s.
  expect(spy).toHaveBeenCalledTimes(6);
  expect(cluster.events("error")).toEqual([]);
});

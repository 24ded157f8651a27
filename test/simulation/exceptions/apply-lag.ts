import { delay } from "../../../pkg/runtime/index.ts";
import { DefinedStateMachine } from "../../../pkg/state-machine/defined-state-machine.ts";
import type { Release, ReleaseCluster } from "../../support/release-cluster.ts";

const lags = new WeakMap<object, () => Promise<void>>();

/** Returns a release whose batches wait on that node, as they do for a busy application thread. */
export function lagging(
  release: Release,
  cluster: ReleaseCluster,
  name: string,
  ms: number,
): Release {
  const copy = { ...release };
  if (ms > 0) lags.set(copy, () => delay(cluster.host(name).process!.clock, ms));
  return copy;
}

/**
 * Makes `lagging` take effect. Without a lag, an abort reaches the followers with its command's commit.
 * @returns a function that undoes this
 */
export function enableLags(): () => void {
  const { prototype } = DefinedStateMachine;
  const { applyBatch } = prototype;
  prototype.applyBatch = function (...args) {
    const run = () => applyBatch.apply(this, args);
    return lags.get(this.definition)?.().then(run) ?? run();
  };
  return () => void Object.assign(prototype, { applyBatch });
}

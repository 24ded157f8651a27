import { invariant } from "../../../base/index.ts";
import type { RegionCoreOptions } from "./options.ts";
import { EMPTY_VECTOR, type RegionState } from "./state.ts";
import { seqOf } from "./vectors.ts";

/** @throws InvariantViolation when the state breaks a rule */
export function assertRegionInvariants(state: RegionState, options: RegionCoreOptions): void {
  const own = seqOf(state.view.have, options.self);
  if (!state.leading) {
    invariant(state.senders.size === 0, "only the leader sends");
    invariant(state.receivers.size === 0, "only the leader receives");
    invariant(state.waits.length === 0, "only the leader holds waits");
  }
  invariant(state.waits.length <= options.waitsMax, "waits are bounded");
  for (const sender of state.senders.values()) {
    invariant(sender.inFlight.length <= options.windowMax, "messages in flight are bounded");
    invariant(sender.next <= own, "nothing is sent that is not applied");
    const said = seqOf(sender.position ?? EMPTY_VECTOR, options.self);
    invariant(
      sender.position === null || said <= sender.next,
      "the acknowledged position does not exceed the send position",
    );
  }
  for (const { proposals } of state.receivers.values()) {
    invariant(proposals.length <= options.proposalsMax, "proposals in flight are bounded");
  }
}

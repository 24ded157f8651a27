import { invariant } from "../../../base/index.ts";
import { assertLogInvariants } from "../../core/invariants.ts";
import { assertProgress } from "../../progress/index.ts";
import type { RaftState } from "./state.ts";

/** @throws InvariantViolation if the state is inconsistent */
export function assertRaftInvariants(s: RaftState): void {
  assertLogInvariants(s);
  invariant(s.verified <= s.log.last, "the matched index must be within the log");
  invariant(
    (s.role === "leader") === (s.lead !== null),
    "leader state must exist exactly in the leader role",
  );
  assertConfigs(s);
  if (s.lead === null) return;
  invariant(s.lead.readyIndex <= s.log.last, "a leader must have an entry of its term");
  for (const peer of s.lead.peers.values()) {
    assertProgress(peer.progress);
    invariant(peer.progress.match <= s.log.last, "a match index must not exceed the leader's log");
  }
}

function assertConfigs(s: RaftState): void {
  let previous = -1;
  for (const config of s.configs) {
    invariant(config.index > previous, "configurations must ascend by index");
    invariant(config.index <= s.log.last, "a configuration index must be within the log");
    invariant(config.membership.voters.length > 0, "a configuration must have a voter");
    previous = config.index;
  }
}

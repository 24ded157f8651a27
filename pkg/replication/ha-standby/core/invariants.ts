import { invariant } from "../../../base/index.ts";
import { assertLogInvariants } from "../../core/invariants.ts";
import { assertProgress } from "../../progress/index.ts";
import type { HaState } from "./state.ts";

/** @throws InvariantViolation if the state is inconsistent */
export function assertHaInvariants(s: HaState): void {
  assertLogInvariants(s);
  invariant(s.hard.epoch === s.hard.term, "the fencing epoch is the term");
  invariant(s.lead === null || s.claim === null, "a primary seeks no promotion");
  invariant(s.lead === null || s.hard.votedFor !== null, "a primary's epoch has an owner");
  invariant(s.lead === null || s.rejoin === null, "a primary does not rejoin");
  invariant(s.lead !== null || s.waiting.length === 0, "only a primary has pending writes");
  invariant(!s.aligned || s.rejoin === null, "an aligned log needs no rejoin");
  if (s.lead === null) return;
  invariant(s.lead.readyIndex <= s.log.last, "a primary has an entry of its epoch");
  for (const peer of s.lead.peers.values()) {
    assertProgress(peer.progress);
    invariant(
      peer.progress.match <= s.log.last,
      "no standby's match index exceeds the primary's log",
    );
    invariant(peer.received <= s.log.last, "no standby's received index exceeds the primary's log");
  }
}

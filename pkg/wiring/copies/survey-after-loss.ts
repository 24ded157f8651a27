import type { Seed } from "../../replication/raft/membership/survey.ts";
import { delay } from "../../runtime/index.ts";
import type { NodeSystem } from "../node-system.ts";
import { type Surveyor, surveyAs } from "../survey-members.ts";
import { type PeerCopies, peerCopies } from "./peer-copies.ts";

const ROUND_MS = 250;
/** A follower forgets a silent leader within two election timeouts. */
const ELECTION_TIMEOUTS_MAX = 3;

export interface LossSurvey extends Surveyor {
  readonly seeds: readonly Seed[];
  readonly electionTimeoutMs: number;
}

/**
 * Surveys Raft members before a recovery. Those that respond are asked again after the others have
 * timed out, and until they have had time to notice that their leader is silent. A `leaderId` in
 * the result thus shows recent contact.
 */
export async function surveyAfterLoss(
  system: NodeSystem,
  { seeds, electionTimeoutMs, ...surveyor }: LossSurvey,
): Promise<PeerCopies[]> {
  const survey = async (some: readonly Seed[]): Promise<PeerCopies[]> =>
    (await surveyAs(system, surveyor, some)).map(peerCopies);
  const deadlineMs = system.clock.monotonicMs() + ELECTION_TIMEOUTS_MAX * electionTimeoutMs;
  const first = await survey(seeds);
  const silent = first.filter(({ state }) => state === "silent").map(({ id }) => id);
  if (silent.length === 0) return first;
  const isAnswered = (_: unknown, at: number): boolean =>
    first[at]?.state !== "silent" && first[at]?.state !== "refusing";
  for (;;) {
    const latest = await survey(seeds.filter(isAnswered));
    const isStale = latest.some(({ leaderId }) => silent.includes(leaderId ?? ""));
    if (!isStale || system.clock.monotonicMs() >= deadlineMs)
      return first.map((peer, at) => (isAnswered(peer, at) && latest.shift()) || peer);
    await delay(system.timers, ROUND_MS);
  }
}

import { type Clock, delay, type Timers } from "../../runtime/index.ts";
import { ReplicationError } from "../errors.ts";
import type { FailedRange } from "./apply-progress.ts";
import type { Skip } from "./skip-list.ts";
import { askMember, type MemberReport, type RemoteMember, type SkipMember } from "./skip-member.ts";

const POLL_MS = 100;
/** How long a decision is offered to the members. One that misses it asks at its next start. */
const DELIVERY_MS = 2_000;
/** How long a node that failed at an entry exchanges skips before it tries the entry again. */
const START_DELAY_MS = 3_000;

export interface SkipDeps {
  readonly self: string;
  readonly local: SkipMember;
  readonly others: readonly RemoteMember[];
  readonly clock: Clock;
  readonly timers: Timers;
}

export interface SkipOptions {
  /** Accept members whose progress is unknown. */
  readonly force: boolean;
  /** How long to wait for the members to respond. */
  readonly waitMs: number;
}

type Response = MemberReport | string;

/**
 * SM-13: skips an entry on every member, unless one has applied it.
 * @returns the members that have not confirmed the decision
 * @throws ReplicationError `CONFLICT` | `NO_QUORUM`: nothing was skipped
 */
export async function decideSkip(
  deps: SkipDeps,
  skip: Skip,
  { force, waitMs }: SkipOptions,
): Promise<string[]> {
  const { self, local, others } = deps;
  const { index, checksum } = skip;
  const responses = new Map<string, Response>();
  const hasSkip = (one: Response | undefined) =>
    typeof one === "object" &&
    one.skips.some((known) => known.index === index && known.checksum === checksum);
  const ask = async (member: RemoteMember, skips: readonly Skip[]) => {
    const response = await askMember(member, index, skips);
    // A member that restarts in a loop responds only now and then.
    if (typeof response === "object" || typeof responses.get(member.name) !== "object")
      responses.set(member.name, response);
  };
  await poll(deps, waitMs, async () => {
    await Promise.all(others.map((member) => ask(member, [])));
    responses.set(self, local.report(index));
    const all = [...responses.values()];
    return all.some((one) => hasSkip(one) || stateOf(one) === "applied") || all.every(stateOf);
  });
  if (![...responses.values()].some(hasSkip)) checkResponses(index, responses, force);
  await local.skips.add(skip);
  const missing = () => others.filter(({ name }) => !hasSkip(responses.get(name)));
  await poll(deps, DELIVERY_MS, async () => {
    await Promise.all(missing().map((member) => ask(member, [skip])));
    return missing().length === 0;
  });
  return missing().map(({ name }) => name);
}

const stateOf = (response: Response) => (typeof response === "object" ? response.state : undefined);

export function alreadyApplied(index: number, members: string): ReplicationError {
  return new ReplicationError(
    "CONFLICT",
    `nothing was skipped: ${members} applied entry ${index}, so it may have been acknowledged`,
    {
      hint: "start the release that applied it on the nodes that fail",
    },
  );
}

function checkResponses(
  index: number,
  responses: ReadonlyMap<string, Response>,
  force: boolean,
): void {
  const membersIn = (state: MemberReport["state"]) =>
    [...responses].flatMap(([name, one]) => (stateOf(one) === state ? [name] : []));
  if (membersIn("applied").length > 0) throw alreadyApplied(index, membersIn("applied").join(", "));
  if (force) return;
  const doubts = [
    ...[...responses.values()].filter((one) => typeof one === "string"),
    ...membersIn("unknown").map((name) => `${name} has no record of its progress`),
  ];
  if (doubts.length > 0) {
    throw new ReplicationError(
      "NO_QUORUM",
      `nothing was skipped: a member may have applied entry ${index}: ${doubts.join("; ")}`,
      {
        hint: "while this command waits, start those members or run it there too; if none of them applied the entry, add --force",
      },
    );
  }
  if (membersIn("failed").length > 0) return;
  throw new ReplicationError(
    "CONFLICT",
    `nothing was skipped: no member has failed at entry ${index}`,
    {
      hint: "name the index of the event node_failed or apply_stalled; if the entry ends the process, add --force",
    },
  );
}

export function isResolved(local: SkipMember, { from, to }: FailedRange): boolean {
  return local.report(from).skips.some(({ index }) => from <= index && index <= to);
}

/** Learns of a skip that was decided while this node was stopped, or is being decided now. */
export function awaitSkip(deps: SkipDeps, failed: FailedRange): Promise<void> {
  const { local, others } = deps;
  return poll(deps, START_DELAY_MS, async () => {
    const responses = await Promise.all(others.map((member) => askMember(member, failed.from)));
    for (const skip of responses.flatMap((one) => (typeof one === "object" ? one.skips : [])))
      await local.skips.add(skip);
    return isResolved(local, failed) || responses.some((one) => stateOf(one) === "applied");
  });
}

async function poll(
  { clock, timers }: SkipDeps,
  forMs: number,
  isDone: () => Promise<boolean>,
): Promise<void> {
  const deadlineMs = clock.monotonicMs() + forMs;
  while (!(await isDone()) && clock.monotonicMs() < deadlineMs) await delay(timers, POLL_MS);
}

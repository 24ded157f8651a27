import type { Position } from "../../base/index.ts";
import type { AnyReplicator } from "../../replication/client/index.ts";
import type { MemberResponse } from "../../replication/client/member-calls.ts";
import {
  type AcknowledgedEntry,
  type OutcomeFiles,
  type OutcomeKey,
  UNKNOWN_OUTCOME,
} from "../../replication/outcomes/outcome-files.ts";
import { outcomeKey } from "../../replication/outcomes/outcome-log.ts";
import type { Entry } from "../../replication/ports/index.ts";
import { type Clock, delay, type Timers } from "../../runtime/time.ts";
import { decodeEntry } from "../../state-machine/decode-entry.ts";
import { isCall, SQLITE_COMMAND } from "../format/command.ts";
import { SQLITE_LIMITS } from "../limits.ts";

/** The topic, the request and the response are a peer format. */
const TOPIC = "sqlite outcomes";

interface OutcomesRequest {
  readonly keys: readonly OutcomeKey[];
  readonly last: Position;
}

export interface PeerOutcomesDeps {
  readonly replicator: AnyReplicator;
  readonly clock: Clock;
  readonly timers: Timers;
}

/**
 * Exchanges the outcomes of function calls below format level 9, so that a follower commits only
 * what the leader did.
 */
export class PeerOutcomes {
  readonly #deps: PeerOutcomesDeps;
  #isStopping = false;

  constructor(deps: PeerOutcomesDeps, files: OutcomeFiles, applied: () => Position) {
    const { replicator } = deps;
    this.#deps = deps;
    replicator.memberCalls.serve(TOPIC, async ({ keys, last }: OutcomesRequest) => {
      if (replicator.isLeader() && applied().index < last.index)
        await replicator.read("ONE", {
          after: last,
          maxLagEntries: Number.MAX_SAFE_INTEGER,
          timeoutMs: SQLITE_LIMITS.outcomeRequestMs,
        });
      return files.lookUp(keys);
    });
    replicator.onEvent((event) => {
      if (event.kind === "state" && event.state === "stopping") this.#isStopping = true;
    });
  }

  /** Adds the acknowledged outcome to each call that another node has led. Never rejects. */
  async attach(entries: readonly AcknowledgedEntry[]): Promise<readonly AcknowledgedEntry[]> {
    if (this.#deps.replicator.isLeader()) return entries;
    const calls = entries.filter((entry) => entry.outcome === undefined && holdsCall(entry));
    if (calls.length === 0) return entries;
    const { index, term } = calls.at(-1) as Entry;
    // A node that is starting or has stopped cannot send requests.
    const responses = await this.#fetch({
      keys: calls.map(outcomeKey),
      last: { index, term },
    }).catch(() => []);
    const lists = responses.flatMap((response) => ("value" in response ? [response.value] : []));
    const attached = new Map<Entry, AcknowledgedEntry>();
    for (const [at, entry] of calls.entries()) {
      const outcome = lists.find((list) => list[at] !== UNKNOWN_OUTCOME)?.[at] ?? UNKNOWN_OUTCOME;
      attached.set(entry, { ...entry, outcome });
    }
    return entries.map((entry) => attached.get(entry) ?? entry);
  }

  /** Without a leader's response, it uses the records of the other members. */
  async #fetch(request: OutcomesRequest): Promise<readonly MemberResponse<number[]>[]> {
    const { replicator, clock, timers } = this.#deps;
    const { outcomeRequestMs, outcomeWaitMs, retryMs } = SQLITE_LIMITS;
    const call = (node: string | null): Promise<readonly MemberResponse<number[]>[]> =>
      replicator.memberCalls.call(node, TOPIC, request, outcomeRequestMs);
    const deadlineMs = clock.monotonicMs() + outcomeWaitMs;
    while (!this.#isStopping && clock.monotonicMs() < deadlineMs) {
      const leader = replicator.leaderId();
      if (leader === null || leader === replicator.nodeId()) break;
      const [response] = await call(leader);
      if (response === undefined) break;
      if ("value" in response || response.failure === "unsupported") return [response];
      await delay(timers, retryMs);
    }
    return call(null);
  }
}

function holdsCall(entry: Entry): boolean {
  const command = decodeEntry(entry);
  return command?.type === SQLITE_COMMAND && isCall(command.data);
}

import type { JsonValue } from "../../../base/index.ts";
import { ReplicationError } from "../../../replication/errors.ts";
import type { GatedWrite, GateHost, WriteGate, WriteResult } from "../../../replication/index.ts";
import type { Clock } from "../../../runtime/index.ts";
import type { Lock } from "../locks/lock-modes.ts";
import {
  type CommitClaim,
  type CoordinatorRequest,
  type CoordinatorResponse,
  UNLOCKED_CLAIM,
  type Verdict,
} from "../protocol.ts";
import { type CommitOutcome, Coordinator } from "./coordinator.ts";
import { type Footprint, WriteHistory } from "./write-history.ts";

/** What the gate needs to know about the state machine's commands. */
export interface CommandRules {
  readonly footprint: Footprint;
  /** The locks that a write without a transaction must not pass. */
  locksOf(payload: Uint8Array): readonly Lock[];
  /** A command with the same request id that has no effect, and fails with `VERSION_MISMATCH`. */
  probeOf(payload: Uint8Array): Uint8Array;
}

/** Runs a `Coordinator` for each term in which this node leads, on the thread that appends to the log. */
export class LeaderGate implements WriteGate {
  readonly #host: GateHost;
  readonly #rules: CommandRules;
  readonly #clock: Clock;
  /** The end of the log when this process started. */
  readonly #recoveredIndex: number;
  #coordinator: Coordinator | undefined;
  /** The latest run of entries, above `after` up to `last`, that are all admitted commits. */
  #commits = { after: 0, last: -1 };
  #awaitingApply: { readonly index: number; readonly run: () => void }[] = [];

  constructor(host: GateHost, rules: CommandRules, clock: Clock) {
    this.#host = host;
    this.#rules = rules;
    this.#clock = clock;
    this.#recoveredIndex = host.log.last.index;
  }

  stepped(): void {
    this.#current();
    if (this.#awaitingApply.length === 0) return;
    const applied = this.#host.appliedIndex();
    const due = this.#awaitingApply.filter(({ index }) => index <= applied);
    if (due.length === 0) return;
    this.#awaitingApply = this.#awaitingApply.filter(({ index }) => index > applied);
    for (const { run } of due) run();
  }

  tick(): void {
    this.#coordinator?.expireLeases();
  }

  /** This term's coordinator. It outlasts a lapse of leadership within the term. */
  #current(): Coordinator | undefined {
    const { term, isLeader } = this.#host.view();
    if (this.#coordinator?.term === term) return this.#coordinator;
    const ended = this.#coordinator;
    this.#coordinator = isLeader ? this.#open(term) : undefined;
    ended?.close();
    for (const { run } of this.#awaitingApply.splice(0)) run();
    return this.#coordinator;
  }

  #open(term: number): Coordinator {
    const { log, appliedIndex, isReplicated } = this.#host;
    this.#commits = { after: 0, last: -1 };
    const history = new WriteHistory(log, this.#rules.footprint);
    const { terms, configs } = log.outline();
    const first = terms.find((one) => one.term === term)?.first ?? log.last.index + 1;
    // The first entry of a new Raft cluster is its membership, which no leader wrote.
    const bootstrapEntries = configs[0] === 1 ? 1 : 0;
    const floor = Math.max(first - 1, this.#recoveredIndex);
    return new Coordinator({
      term,
      clock: this.#clock,
      floor,
      hasPredecessor: isReplicated && floor > bootstrapEntries,
      log: {
        lastIndex: () => log.last.index,
        appliedIndex,
        writesSince: (snapshot, keys) => history.since(snapshot, keys),
        hasOnlyCommitsSince: (snapshot) =>
          snapshot >= this.#commits.after && log.last.index === this.#commits.last,
        whenApplied: (index, run) => this.#whenApplied(index, run),
      },
    });
  }

  #whenApplied(index: number, run: () => void): void {
    if (index <= this.#host.appliedIndex()) run();
    else this.#awaitingApply.push({ index, run });
  }

  async handle(message: JsonValue, isRemote: boolean): Promise<JsonValue> {
    const request = message as unknown as CoordinatorRequest;
    const coordinator = this.#current();
    const isReleasing = request.op === "release" || request.op === "unlock";
    if (coordinator === undefined || !(isReleasing || this.#host.view().isLeader))
      throw notLeader();
    const response = await new Promise<CoordinatorResponse>((respond) =>
      coordinator.handle(request, isRemote, respond),
    );
    // TX-7: a deposed leader must neither extend a lease nor confirm that locks were held.
    if (confirmsLocks(request, response)) await this.#host.confirmLeadership();
    const isOver = this.#current() !== coordinator;
    return (isOver ? { kind: "lost" } : response) as unknown as JsonValue;
  }

  admit<W extends GatedWrite>(writes: readonly W[], append: (writes: readonly W[]) => void): void {
    let admitted: W[] = [];
    for (const write of writes) {
      // Read validation examines the log, so the earlier writes of this batch must be in it.
      if (admitted.length > 0 && hasReads(write)) {
        this.#append(admitted, append);
        admitted = [];
      }
      const checked = write.claim === undefined ? write : this.#check(write);
      if (checked !== undefined) admitted.push(checked);
    }
    if (admitted.length > 0) this.#append(admitted, append);
  }

  #append<W extends GatedWrite>(
    writes: readonly W[],
    append: (writes: readonly W[]) => void,
  ): void {
    const { log } = this.#host;
    const before = log.last.index;
    append(writes);
    const last = log.last.index;
    if (last - before !== writes.length || !writes.every(isCommit)) return;
    this.#commits = { after: before === this.#commits.last ? this.#commits.after : before, last };
  }

  /** @returns the write to append, or undefined if it was refused */
  #check<W extends GatedWrite>(write: W): W | undefined {
    const coordinator = this.#current();
    if (write.claim === UNLOCKED_CLAIM) {
      const isLocked =
        coordinator?.hasLocks && coordinator.isLocked(this.#rules.locksOf(write.payload));
      return isLocked ? this.#refuse(write, "contended", 0) : write;
    }
    if (coordinator === undefined) {
      write.onResult({ refused: notLeader() });
      return undefined;
    }
    const admission = coordinator.admit(write.claim as unknown as CommitClaim);
    if (admission.verdict === undefined) {
      const onResult = (result: WriteResult) => {
        admission.finish(outcomeOf(result));
        write.onResult(result);
      };
      return { ...write, onResult };
    }
    return this.#refuse(write, admission.verdict, admission.after);
  }

  /** @param after - the log index that the retry must see; the refusal waits until it is applied */
  #refuse<W extends GatedWrite>(write: W, verdict: Verdict, after: number): W | undefined {
    // TX-8: an earlier attempt may be in the log. Only the idempotency cache knows its outcome.
    if (write.isRetry) return { ...write, payload: this.#rules.probeOf(write.payload) };
    this.#whenApplied(after, () => write.onResult({ refused: verdictError(verdict) }));
    return undefined;
  }
}

const isCommit = ({ claim }: GatedWrite): boolean => typeof claim === "object";

const hasReads = ({ claim }: GatedWrite): boolean =>
  typeof claim === "object" && claim !== null && "reads" in claim && claim.reads !== undefined;

function confirmsLocks(request: CoordinatorRequest, { kind }: CoordinatorResponse): boolean {
  if (request.op === "acquire") return kind === "granted" && request.isAdvisory === true;
  return request.op === "renew" || (request.op === "release" && request.term !== undefined);
}

function outcomeOf(result: WriteResult): CommitOutcome {
  if ("refused" in result) return result.refused.outcome === "unknown" ? "unknown" : "refused";
  return result.result.ok ? { index: result.result.index } : "refused";
}

const notLeader = (): ReplicationError =>
  new ReplicationError("NO_LEADER", "this node does not lead, or is not ready to grant locks");

export const verdictError = (verdict: Verdict): ReplicationError =>
  new ReplicationError("CONFLICT", `the leader did not admit the write: ${verdict}`, { verdict });

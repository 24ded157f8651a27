/** One node's router on virtual time. The test chooses the leader and supplies each response. */

import { NO_POSITION, type NodeId, toLogIndex } from "../../pkg/base/index.ts";
import { type ErrorCode, ReplicationError } from "../../pkg/replication/errors.ts";
import {
  encodeForwardResponse,
  forwardedWrites,
  linkOf,
} from "../../pkg/replication/forwarding/forward-wire.ts";
import type { Link } from "../../pkg/replication/forwarding/forwarder.ts";
import { Router, type RouterDeps } from "../../pkg/replication/forwarding/router.ts";
import type { SettleRead } from "../../pkg/replication/mode/mode.ts";
import type { Write, WriteResult } from "../../pkg/replication/mode/tickets.ts";
import type { PeerMessage } from "../../pkg/replication/ports/index.ts";
import type { ReadLevel } from "../../pkg/replication/replicator.ts";
import { settle, VirtualTime } from "./index.ts";

export const LEADER_WAIT_MS = 1_000;
export const RETRY_MS = 5_000;

type Outcome = "ok" | ErrorCode | ReplicationError;

export function resultOf(outcome: Outcome): WriteResult {
  if (outcome instanceof ReplicationError) return { refused: outcome };
  if (outcome !== "ok") return { refused: new ReplicationError(outcome, "refused") };
  const result = { index: toLogIndex(1), ok: true, replayed: false, value: null } as const;
  return { result, term: 1, durability: "quorum" };
}

/** A forwarded message, or a batch that the node proposed itself. */
interface Batch {
  readonly to: string;
  readonly writes: readonly Pick<Write, "payload">[];
  readonly link?: Link | undefined;
  readonly timeoutMs?: number;
  respond(results: WriteResult[]): void;
}

export class RouterFixture {
  readonly router: Router;
  readonly batches: Batch[] = [];
  readonly confirmations: { to: string; level: string; respond: SettleRead }[] = [];
  /** The final outcomes of writes, such as `"1 ok"`, and of reads, such as `"ok"`. */
  readonly outcomes: string[] = [];
  /** The node's own id is `self`. */
  leader: string | null;
  isPaused = false;
  readonly #time = new VirtualTime();

  constructor(leader: string | null, overrides: Partial<RouterDeps> = {}) {
    this.leader = leader;
    this.router = new Router({
      clock: this.#time,
      self: "self" as NodeId,
      leaderWaitMs: LEADER_WAIT_MS,
      retryMs: RETRY_MS,
      leader: () => this.leader as NodeId | null,
      isPaused: () => this.isPaused,
      noLeader: () => new ReplicationError("NO_QUORUM", "no leader is known"),
      append: (writes) => this.#append(writes),
      call: (to, message, timeoutMs) => this.#call(to, message, timeoutMs),
      confirm: (to, { level }, respond) => this.confirmations.push({ to, level, respond }),
      quarantine: () => undefined,
      position: () => NO_POSITION,
      replicas: () => [],
      nameOf: (id) => id,
      sendCommand: async () => null,
      ...overrides,
    });
  }

  /** The destination and the write ids of each batch, such as `"a 1,2"`. */
  get sent(): string[] {
    return this.batches.map(({ to, writes }) => `${to} ${writes.map(({ payload }) => payload[0])}`);
  }

  /** Submits one batch. A write is an id, or an id with further fields. */
  write(
    ...writes: (number | (Partial<Write> & { id: number; bytes?: number; timeoutMs?: number }))[]
  ): void {
    this.router.submit(
      writes.map((write) => {
        const {
          id,
          bytes = 1,
          timeoutMs,
          ...fields
        } = typeof write === "number" ? { id: write } : write;
        const onResult = (result: WriteResult) =>
          this.outcomes.push(`${id} ${"refused" in result ? result.refused.code : "ok"}`);
        const deadlineMs = timeoutMs && this.#time.monotonicMs() + timeoutMs;
        return {
          call: id,
          deadlineMs,
          payload: new Uint8Array(bytes).fill(id),
          onResult,
          ...fields,
        };
      }),
    );
  }

  read(level: ReadLevel = "LEADER"): void {
    this.router.reads.begin(level, undefined, (outcome) =>
      this.outcomes.push(outcome instanceof ReplicationError ? outcome.code : "ok"),
    );
  }

  /** Responds to `batches.at(index)`, with one outcome per write. */
  async respond(index: number, ...outcomes: Outcome[]): Promise<void> {
    (this.batches.at(index) as Batch).respond(outcomes.map(resultOf));
    await settle();
  }

  /** Responds to `confirmations.at(index)`. */
  confirm(index: number, outcome: "ok" | ErrorCode): void {
    const { respond } = this.confirmations.at(index) as { respond: SettleRead };
    respond(outcome === "ok" ? NO_POSITION : new ReplicationError(outcome, "refused"));
  }

  async tick(ms = 0): Promise<void> {
    await this.#time.advance(ms);
    this.router.retry();
    await settle();
  }

  elect(leader: string | null): Promise<void> {
    this.leader = leader;
    return this.tick();
  }

  #append(writes: readonly Write[]): void {
    const unanswered = [...writes];
    const respond = (results: WriteResult[]) => {
      for (const result of results) unanswered.shift()?.onResult(result);
    };
    this.batches.push({ to: "self", writes, respond });
  }

  #call(to: NodeId, { payload }: PeerMessage, timeoutMs: number): Promise<PeerMessage> {
    return new Promise((resolve) => {
      const respond = (results: WriteResult[]) => resolve(encodeForwardResponse(results));
      const writes = forwardedWrites(payload);
      this.batches.push({ to, writes, link: linkOf(payload), timeoutMs, respond });
    });
  }
}

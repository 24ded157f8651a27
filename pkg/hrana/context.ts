import type { Access } from "../admin/listeners/access.ts";
import type { ProbedNode } from "../admin/listeners/probes.ts";
import type { BudgetQueue } from "../admin/memory/budget-queue.ts";
import type { MemberCalls } from "../replication/client/member-calls.ts";
import type { Clock, Random, Timers } from "../runtime/index.ts";
import type { ConnectionOptions, ListenerConnection } from "../sqlite/api/connection.ts";
import type { FlagStore } from "./client-flags.ts";
import type { DiscardedPragmas } from "./foreign-keys.ts";
import type { MemoryPool } from "./memory.ts";
import type { OpenStreams } from "./open-streams.ts";
import type { Semaphore } from "./semaphore.ts";

/** What the listener needs of its SQLite node. */
export interface HranaNode {
  readonly source: { connect(options: ConnectionOptions): ListenerConnection };
  readonly probed: ProbedNode;
  /** True until the node has opened its log and finished its setup, or stopped waiting for that. */
  isStarting(): boolean;
  readonly flagStore: FlagStore | undefined;
  /** Undefined on a standalone node. */
  readonly members: { nodeId(): string; readonly memberCalls: MemberCalls } | undefined;
}

/** What the HTTP and WebSocket variants of one listener share. */
export interface HranaContext extends MemoryPool, HranaNode {
  readonly access: Access;
  readonly discardedPragmas: DiscardedPragmas;
  readonly streams: OpenStreams;
  readonly readBatches: Semaphore;
  /** The memory of the large statements that are running, up to `parsedBytesMax`. */
  readonly parsing: BudgetQueue;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
  /** Collects garbage unless the process can grow by this much. Absent without a memory budget. */
  readonly makeRoom: ((bytes: number) => Promise<unknown>) | undefined;
  /** New streams are refused. */
  isClosing: boolean;
  /** False once a shutdown has stopped waiting for open transactions. */
  keepsTransactions: boolean;
}

import type { Random, Timers } from "../runtime/index.js";
import type { ConnectionSource } from "../sqlite/session/types.js";
import type { Access } from "./access.js";
import type { DiscardedPragmas } from "./foreign-keys.js";
import type { MemoryPool } from "./memory.js";

/** What the HTTP and WebSocket variants of one listener share. */
export interface HranaContext extends MemoryPool {
  readonly source: ConnectionSource;
  readonly access: Access;
  readonly discardedPragmas: DiscardedPragmas;
  readonly timers: Timers;
  readonly random: Random;
  /** Collects garbage unless the process can grow by this much. Absent without a memory budget. */
  readonly makeRoom: ((bytes: number) => Promise<unknown>) | undefined;
  openStreams: number;
  isClosing: boolean;
}

import type { Exit, Observation, StopSignal } from "./core/state.ts";

/** One start of the application's command. Of its promises, only that of `settle` may reject. */
export interface Instance {
  /** Resolves when the first process has exited. */
  readonly exited: Promise<Exit>;
  /** Resolves after `exited`, when no process is left. */
  readonly gone: Promise<void>;
  signal(signal: StopSignal | "SIGKILL" | "SIGSTOP" | "SIGCONT"): void;
  /** Its `isWaiting` need not cover the cluster, and it has no `stall`. */
  observe(): Promise<Observation>;
  /** Closes its sessions. Idempotent. */
  fence(): void;
  /**
   * Called after `gone`. Fences it, and ends when none of its writes is in flight, also if it rejects.
   * A rejection refuses a planned move.
   * @param onProgress - prolongs the wait of a planned stop or move
   */
  settle(onProgress: () => void): Promise<void>;
}

/** Starts the instances of one member. `term` restricts their writes to its leadership in that term. */
export interface Launcher {
  /**
   * Precedes each `start`. A rejection counts as a failure of the command.
   * @param signal - aborts if no instance will start. The next preparation waits for this one.
   */
  prepare(term: number | undefined, signal: AbortSignal): Promise<void>;
  start(term: number | undefined): Instance;
  /** Whether the application has ever listened, as far as this member has stored it. */
  readonly hasListened: boolean;
  rememberServer(): void;
  /** What a planned move of the running instance would lose. Never rejects. */
  moveObstacle?(): Promise<string | undefined>;
  /** Whether a program outside the instance, such as that of `run --once`, is in a database call. */
  readonly hasJob: boolean;
  /** The set-aside sets that may hold files of this member's release. */
  readonly replacedSets?: readonly string[] | undefined;
  /** Follows each `settle`. */
  onSettled?(hasSucceeded: boolean): void;
}

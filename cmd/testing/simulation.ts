import type { StateMachineDefinition } from "../../pkg/state-machine/definition.ts";

/** Seeded randomness: the same seed gives the same values. */
export interface SimulationRandom {
  /** An integer from `low` to `high`, both included. */
  between(low: number, high: number): number;
  pick<T>(choices: readonly T[]): T;
  /** Returns true with probability `numerator / denominator`. */
  chance(numerator: number, denominator: number): boolean;
}

export interface SimulationOptions<
  State extends object,
  Command,
  Result,
  Snapshot = unknown,
  Version extends [number?] = [version?: number],
> {
  readonly machine: StateMachineDefinition<State, Command, Result, Snapshot>;
  /** The release that the cluster starts with. Each run then rolls `machine` out, node by node. */
  readonly previous?: StateMachineDefinition<object, unknown, unknown> | undefined;
  /** Generates the next command of a client. `version` is the one in force. */
  command(random: SimulationRandom, ...version: Version): NoInfer<Command>;
  /** Runs on every replica after every command and migration. It fails by throwing or by returning false. */
  invariant?(state: Readonly<NoInfer<State>>, ...version: Version): unknown;
  /** Number of runs. Default: 100, or 1 if `seed` is given. */
  readonly seeds?: number | undefined;
  /** Seed of the first run; later runs use consecutive seeds. Default: 1. */
  readonly seed?: number | undefined;
  /**
   * The simulated topology: three Raft nodes (`raft`, the default); a primary, a synchronous
   * standby and a witness that arbitrates failover (`ha_standby`); or one node (`standalone`).
   */
  readonly mode?: "raft" | "ha_standby" | "standalone" | undefined;
  /** Commands in each run. Default: 100. */
  readonly commands?: number | undefined;
  /** Receives every fault, command and log line, with its simulated time. */
  log?(line: string): void;
}

/** Totals over all runs. */
export interface SimulationReport {
  readonly seeds: number;
  readonly applied: number;
  readonly rejected: number;
  readonly crashes: number;
  readonly partitions: number;
  readonly snapshotsSaved: number;
  /** Snapshots that a replica received from another one. */
  readonly snapshotsTransferred: number;
  /** A hash of every simulated event: equal for equal options and code. */
  readonly trace: string;
}

/**
 * - `invariant`: the invariant failed, or changed the state.
 * - `nondeterminism`: the same commands gave different states or results.
 * - `snapshot`: a restored snapshot differs from the state, or behaves differently.
 * - `exception`: the state machine threw or misused `reject`, or a command or result is not JSON.
 * - `upgrade`: `machine` and `previous` differ at the same version, or a migration is missing.
 * - `replication`: a write was lost or applied twice, or the cluster did not recover.
 */
export type SimulationFailureKind =
  "invariant" | "nondeterminism" | "snapshot" | "exception" | "upgrade" | "replication";

/** The first run that failed. `cause` is the application's exception, if there was one. */
export class SimulationError extends Error {
  readonly kind: SimulationFailureKind;
  readonly seed: number;
  override readonly name = "SimulationError";

  constructor(
    kind: SimulationFailureKind,
    seed: number,
    description: string,
    options?: { readonly cause?: unknown },
  ) {
    super(
      `seed ${seed}: ${description}\nReplay it with { seed: ${seed}, seeds: 1, log: console.log }`,
      options,
    );
    this.kind = kind;
    this.seed = seed;
  }
}

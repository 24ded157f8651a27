import { type NodeId, type Position, unreachable } from "../../base/index.ts";
import type { Clock, Logger } from "../../runtime/index.ts";
import { Dispatcher } from "../admin/dispatcher.ts";
import { diskProblems } from "../core/disk-conditions.ts";
import { toClusterDiagnostics } from "../driver/diagnostics.ts";
import { COMMON_EVENTS, info } from "../mode/events.ts";
import {
  type AdminCommand,
  type AdminResult,
  type Handlers,
  Mode,
  type ModeHealth,
  type SettleRead,
} from "../mode/mode.ts";
import type { Write } from "../mode/tickets.ts";
import type { WriteCondition } from "../mode/write-queue.ts";
import type { FormatInfo, LogStore } from "../ports/index.ts";
import type { ReadLevel } from "../replicator.ts";
import type { RequestsOf } from "../requests.ts";
import { type FormatLevelCache, InitialLevel, Upgrade } from "../upgrade/index.ts";
import type { StandaloneInput } from "./core/inputs.ts";
import type { StandaloneState } from "./core/state.ts";
import { standaloneCore } from "./core/step.ts";

export interface StandaloneDeps {
  readonly nodeId: NodeId;
  readonly log: LogStore;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Undefined if the state machine has no format levels. */
  readonly level?: FormatLevelCache | undefined;
}

/** The replication mode of a single node without peers. */
export class StandaloneMode extends Mode<StandaloneState, StandaloneInput, never> {
  readonly core = standaloneCore;
  readonly events = { ...COMMON_EVENTS, became_leader: info("[replication] Accepting writes") };
  readonly #deps: StandaloneDeps;
  readonly #upgrade: Upgrade;
  readonly #initialLevel: InitialLevel;
  readonly #requests = new Dispatcher({ host: () => this.host, handlers: () => this.#handlers() });
  #startedEmpty = false;
  #rejectStart: ((error: Error) => void) | undefined;

  constructor(deps: StandaloneDeps) {
    super();
    this.#deps = deps;
    this.#initialLevel = new InitialLevel({
      clock: deps.clock,
      logger: deps.logger,
      waitMs: 0,
      term: () => (this.host.view().isLeader ? this.host.view().term : null),
      // SA-11 sets the level of a new log.
      isNew: () => false,
      isCaughtUp: () => true,
      sources: () => [],
      format: () => this.current,
      raise: (...entry) => this.#upgrade.raise(...entry),
    });
    this.#upgrade = new Upgrade({
      initial: this.#initialLevel,
      self: deps.nodeId,
      level: this,
      others: async () => [],
      append: (write) => this.propose([write]),
    });
  }

  override recovered(applied: Position): StandaloneInput {
    const { hardState, last } = this.#deps.log;
    this.#startedEmpty = last.index === 0;
    const { newest, newestCommands: commands } = this.#deps.level?.current ?? {};
    return { kind: "recovered", hard: hardState, last, applied, newest, commands };
  }

  /**
   * The format level in effect. SA-11: until the first entry of a new log is applied, returns the
   * newest level and commands, because that entry sets them for every write that follows it.
   */
  get current(): FormatInfo | undefined {
    const format = this.#deps.level?.current;
    const isNew = this.#startedEmpty && this.host.applied().index === 0;
    if (format === undefined || !isNew) return format;
    const { newest: level, newestCommands: commands } = format;
    return { ...format, level, ...(commands && { commands }) };
  }

  /** Raises the format level to the floor, and the application's version, before the first command. */
  override started(): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#rejectStart = reject;
      // A full disk refuses the entries. The node then serves reads, and the first write tries again.
      const done = () => resolve();
      this.#initialLevel
        .settle()
        .then(() => this.#upgrade.raiseVersion(false, this.current?.level))
        .then(done, done);
    });
  }

  override failed(error: Error): void {
    this.#rejectStart?.(error);
  }

  override execute(effect: never): void {
    unreachable(effect);
  }

  override propose(writes: readonly Write[]): void {
    this.host.queue.admit(writes);
  }

  override conditions(): readonly WriteCondition[] {
    return [this.#initialLevel.condition];
  }

  /** Serves a read at once. With one node, the applied state satisfies every consistency level. */
  override read(_level: ReadLevel, _key: string | undefined, settle: SettleRead): void {
    settle(this.host.applied());
  }

  override administer(command: AdminCommand): Promise<AdminResult> {
    return this.#requests.execute(command, true);
  }

  #handlers(): Handlers<RequestsOf<"standalone">> {
    const { health, latencyHistory } = this.host;
    const diagnostics = () => ({ health: health(), failovers: [], pace: latencyHistory() });
    const accounts = () => toClusterDiagnostics(this.#deps.nodeId, diagnostics(), []);
    return { ...this.#upgrade.handlers, accounts };
  }

  override health(): ModeHealth {
    const faultTolerance = { survives: "no loss of a node: this is the only one" };
    const problems = diskProblems(this.host.state().space);
    return { address: null, leaderAddr: null, peers: [], lagMs: 0, faultTolerance, problems };
  }
}

import { type LogIndex, type NodeId, type Position, unreachable } from "../../base/index.js";
import { CLUSTER_DIAGNOSTICS_ACTION, toClusterDiagnostics } from "../diagnostics.js";
import type {
  AdminCommand,
  Mode,
  ModeHealth,
  ModeHost,
  SettleAdminCommand,
  SettleRead,
} from "../driver/mode.js";
import type { Write } from "../driver/tickets.js";
import { ReplicationError } from "../errors.js";
import type { FormatInfo, LogStore } from "../ports/index.js";
import type { ReadLevel } from "../replicator.js";
import { type FormatLevelCache, Upgrade } from "../upgrade/index.js";
import type { StandaloneInput } from "./core/inputs.js";
import type { StandaloneState } from "./core/state.js";
import { standaloneCore } from "./core/step.js";

const NOTES: Readonly<Record<string, string>> = {
  became_leader: "[replication] Accepting writes",
  writes_refused: "[replication] Refusing writes",
  writes_resumed: "[replication] Accepting writes again",
  stopping: "[replication] Stopping",
};

export interface StandaloneDeps {
  readonly nodeId: NodeId;
  readonly log: LogStore;
  /**
   * Cache of the state machine's format level, the version of the rules by which entries are
   * applied. Undefined if the state machine has no format levels.
   */
  readonly level?: FormatLevelCache | undefined;
}

/** The replication mode of a single node without peers. */
export class StandaloneMode implements Mode<StandaloneState, StandaloneInput, never> {
  readonly core = standaloneCore;
  failed: (error: Error) => void = () => {};
  readonly #deps: StandaloneDeps;
  readonly #upgrade: Upgrade;
  #host: ModeHost<StandaloneState, StandaloneInput> | undefined;

  constructor(deps: StandaloneDeps) {
    this.#deps = deps;
    this.#upgrade = new Upgrade({
      self: deps.nodeId,
      level: this,
      others: async () => [],
      append: (write) => this.propose([write]),
    });
  }

  bind(host: ModeHost<StandaloneState, StandaloneInput>): void {
    this.#host = host;
  }

  recovered(applied: Position): StandaloneInput {
    const { hardState, last } = this.#deps.log;
    const { newest, newestCommands: commands } = this.#deps.level?.current ?? {};
    return { kind: "recovered", hard: hardState, last, applied, newest, commands };
  }

  /**
   * The format level in effect. For an empty log, returns the newest level and commands, because
   * the first entry will set them.
   */
  get current(): FormatInfo | undefined {
    const format = this.#deps.level?.current;
    if (format === undefined || this.#deps.log.last.index > 0) return format;
    const { newest: level, newestCommands: commands } = format;
    return { ...format, level, ...(commands && { commands }) };
  }

  /** Raises the application's version before the first command. */
  started(): Promise<void> {
    return new Promise((resolve, reject) => {
      this.failed = reject;
      // A full disk refuses the entry. The node then serves at the version in force.
      const done = () => resolve();
      this.#upgrade.raiseVersion(false, this.current?.level).then(done, done);
    });
  }

  carryOut(effect: never): void {
    unreachable(effect);
  }

  propose(writes: readonly Write[]): void {
    this.#host?.append(writes);
  }

  /** Serves a read at once. With one node, the applied state satisfies every consistency level. */
  read(_level: ReadLevel, _key: string | undefined, settle: SettleRead): void {
    if (this.#host !== undefined) settle(this.#host.applied());
  }

  order({ action, args }: AdminCommand, settle: SettleAdminCommand): void {
    if (action === CLUSTER_DIAGNOSTICS_ACTION && this.#host !== undefined) {
      const { health, latencyHistory } = this.#host;
      const diagnostics = { health: health(), failovers: [], pace: latencyHistory() };
      settle(toClusterDiagnostics(diagnostics.health.nodeId, diagnostics, []));
      return;
    }
    const work = this.#upgrade.work(action, args);
    if (work !== undefined) {
      work().then(settle, settle);
      return;
    }
    const message = `mode standalone has no "${action}"`;
    settle(new ReplicationError("CONFLICT", message));
  }

  describe(note: string) {
    const level = note === "writes_refused" ? ("warn" as const) : ("info" as const);
    return { level, text: NOTES[note] ?? note };
  }

  health(): ModeHealth {
    return { address: null, leaderAddr: null, peers: [], lagMs: 0 };
  }

  async beforeCompaction(upTo: LogIndex): Promise<LogIndex> {
    return upTo;
  }

  cut(): void {}
  async leaving(): Promise<void> {}
  async close(): Promise<void> {}
}

import { invariant } from "../../../base/index.ts";
import { isLocalLevel, type ReadLevel } from "../../../replication/replicator.ts";
import type { Logger } from "../../../runtime/index.ts";
import type { SqliteNode } from "../../node/sqlite-node.ts";
import type { ReadStatus } from "../../remote/read-status.ts";
import type { ConnectionDeps } from "../../session/deps.ts";
import { DRIVER_LIMITS } from "../limits.ts";
import type { DriverPass, HandleOptions } from "../protocol.ts";
import { acrossOutage } from "./outage.ts";
import type { ServerDeps } from "./server.ts";

interface ServiceDeps {
  readonly node: SqliteNode;
  /** Settles when the node has started. */
  readonly started: Promise<unknown>;
  readonly logger: Logger;
  readonly readLevel: ReadLevel;
  /** Undefined if no other process can reach the node. */
  readonly status: ReadStatus | undefined;
  readonly pipes: ServerDeps["pipes"];
}

/** What the node does for all clients of the drivers. */
export class DriverService {
  readonly #deps: ServiceDeps;
  readonly #connectionDeps: ConnectionDeps;
  #ready: Promise<void> | undefined;
  #hasOpened = false;

  constructor(deps: ServiceDeps) {
    const shared = deps.node.connectionDeps;
    this.#deps = deps;
    this.#connectionDeps = {
      ...shared,
      resolveMs: DRIVER_LIMITS.outageTimeouts * shared.commitTimeoutMs,
      readsWithoutLeader: isLocalLevel(deps.readLevel),
    };
    deps.node.replicator.onEvent(() => this.#publishApplied());
  }

  /** Resolves when the database is set up. Until then, it logs why it is not. */
  ready(): Promise<void> {
    this.#ready ??= this.#awaitSetup();
    return this.#ready;
  }

  serverDeps(isInProcess: boolean): ServerDeps {
    return {
      connectionDeps: this.#connectionDeps,
      pipes: this.#deps.pipes,
      beforeOpen: (options) => this.#beforeOpen(options),
      passBarrier: (needsMemory, level) =>
        isInProcess ? this.#passInMemory(needsMemory, level) : this.#passInFile(level),
      afterStatement: () => this.#publishApplied(),
    };
  }

  async #beforeOpen({ mustExist }: HandleOptions): Promise<void> {
    const { node } = this.#deps;
    await this.ready();
    const exists = await acrossOutage(this.#connectionDeps, () => node.beforeOpen(!mustExist));
    // Some programs create their schema only after an open has failed.
    if (mustExist && !exists && !this.#hasOpened && !(await this.#hasSchema()))
      throw new Error("the database is empty, and this mode does not create it");
    this.#hasOpened = true;
  }

  async #hasSchema(): Promise<boolean> {
    const deps = this.#connectionDeps;
    await acrossOutage(deps, () => deps.withReaders({}, async () => {}));
    return (await this.#deps.node.query("SELECT 1 FROM sqlite_schema LIMIT 1")).length > 0;
  }

  async #passInMemory(needsMemory: boolean, level: "LEADER" | undefined): Promise<DriverPass> {
    const { node, readLevel } = this.#deps;
    const { memory, lent } = await node.passBarrier({ level }, needsMemory);
    return { memory, lent, rule: { level: readLevel }, isInFile: false };
  }

  #passInFile(level: "LEADER" | undefined): Promise<DriverPass> {
    const { node, status, readLevel } = this.#deps;
    const { clock, withReaders } = this.#connectionDeps;
    invariant(status !== undefined, "a node with a socket must have a read status");
    node.replicator.readLease?.requestMirror();
    return withReaders({ level }, async () => {
      this.#publishApplied();
      status.issue();
      const lent = node.replicator.readLease?.lend(clock.monotonicMs());
      return { memory: undefined, lent, rule: { level: readLevel }, isInFile: true };
    });
  }

  #publishApplied(): void {
    const { node, status, readLevel } = this.#deps;
    if (isLocalLevel(readLevel)) status?.publishApplied(node.readsLocally);
  }

  async #awaitSetup(): Promise<void> {
    const { node, started, logger } = this.#deps;
    const { timers } = this.#connectionDeps;
    const warn = (): void => {
      cancel = timers.after(DRIVER_LIMITS.setupWarningMs, warn);
      try {
        const reason = node.pendingSetup();
        if (reason)
          logger.log(
            "warn",
            "sqlite_open_waiting",
            `[sqlite] The application waits, because ${reason}`,
          );
      } catch {
        // The setup has failed, which `setUp` reports.
      }
    };
    let cancel = timers.after(DRIVER_LIMITS.setupWarningMs, warn);
    await started.then(() => node.setUp).finally(() => cancel());
  }
}

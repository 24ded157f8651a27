import type { AnyReplicator } from "../../replication/client/index.ts";
import { startObstacles } from "../../replication/client/state-problems.ts";
import { type ErrorCode, isTransientCode, ReplicationError } from "../../replication/errors.ts";
import {
  ACTIVATE_BACKUP_ACTION,
  STATE_MODIFIED_ACTION,
} from "../../replication/mode/log-archive.ts";
import type { Logger } from "../../runtime/index.ts";
import { type Clock, delay, type Timers } from "../../runtime/time.ts";
import { settleVersion } from "../../state-machine/versions.ts";
import { Adoption } from "../adoption/adoption.ts";
import { FileAdoption } from "../adoption/file-adoption.ts";
import { type CheckedDefinition, migrationError } from "../api/definition.ts";
import type { Connection } from "../file/connection.ts";
import { appliedMigrations, readMetadata } from "../file/metadata.ts";
import type { CommandBody } from "../format/command.ts";
import { SQLITE_LIMITS } from "../limits.ts";
import type { SqliteMachine } from "../replica/machine.ts";
import type { Sender } from "../session/sender.ts";
import { editedMigration, migrationChecksum } from "../sql/migration-script.ts";

function isRetried(code: ErrorCode): boolean {
  if (code === "SHUTTING_DOWN") return false;
  return isTransientCode(code) || code === "READ_ONLY" || code === "COMMIT_UNKNOWN";
}

export interface SetupDeps {
  readonly replicator: AnyReplicator;
  readonly machine: SqliteMachine;
  readonly sender: Sender;
  readonly definition: CheckedDefinition;
  readonly hasBackup?: boolean;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
}

/**
 * Brings the database to what a definition describes. Every step is an idempotent log entry, so all
 * nodes may run it at once. A node that has applied all steps needs no leader.
 */
export class Setup {
  #reason = "no leader has responded";
  /** True if the last attempt failed for want of other nodes, or of their handover. */
  lacksPeers = false;
  #hasMigrated = false;
  readonly #deps: SetupDeps;
  readonly adoption: Adoption;

  constructor(deps: SetupDeps) {
    this.#deps = deps;
    this.adoption = new (deps.definition.isApplicationFile ? FileAdoption : Adoption)({
      ...deps,
      read: (read) => this.#read(read),
      commit: (body) => this.#commit(body),
      onWaiting: (reason) => {
        this.#reason = reason;
      },
    });
  }

  /** Why the setup has not finished. */
  get reason(): string {
    return startObstacles.get(this.#deps.replicator) ?? this.#reason;
  }

  /** The checks that need no cluster. Call once the node has started, which may restore it. */
  async prepare(): Promise<void> {
    const { machine, replicator } = this.#deps;
    // The node was not running yet when its writer found that the file had been changed.
    if (machine.content.isSuspect)
      await replicator.order(STATE_MODIFIED_ACTION, {}).catch(() => {});
    await this.#countMigrations();
    await this.adoption.prepare();
  }

  async run(): Promise<void> {
    for (let isRetry = false; ; isRetry = true) {
      try {
        // A slow step is not sent again until its first entry has been applied.
        if (isRetry) await this.#deps.replicator.read("QUORUM");
        await this.#settleFirstVersion();
        await this.adoption.run();
        // The first command of a standalone log raises its level, and so is logged before it runs.
        if (this.#deps.replicator.mode() === "standalone" && this.#deps.machine.format().isEmpty)
          await this.#declare();
        await this.#migrate();
        await this.#declare();
        return await this.#activateBackup();
      } catch (error) {
        if (!(error instanceof ReplicationError && isRetried(error.code))) throw error;
        this.adoption.checkRefusal();
        this.#reason = error.message;
        // A standalone node refuses writes until it has taken its backup over.
        const lacksBackup =
          error.code === "NO_LEADER" && this.#deps.replicator.mode() === "standalone";
        this.lacksPeers = lacksBackup || error.code === "NO_STANDBY" || error.code === "NO_QUORUM";
      }
      await delay(this.#deps.timers, SQLITE_LIMITS.retryMs);
    }
  }

  /** BK-24: the replaced instance can resume until all migrations have succeeded. */
  async #activateBackup(): Promise<void> {
    const { replicator } = this.#deps;
    if (!this.#hasMigrated || replicator.mode() !== "standalone") return;
    await replicator.order(
      ACTIVATE_BACKUP_ACTION,
      {},
      { timeoutMs: SQLITE_LIMITS.migrationTimeoutMs },
    );
  }

  async #settleFirstVersion(): Promise<void> {
    const { replicator, machine } = this.#deps;
    const { isEmpty, version, newestVersion } = machine.format();
    if (!isEmpty || version === newestVersion) return;
    await settleVersion(replicator, this.#deps, { timeoutMs: SQLITE_LIMITS.openWaitMs });
  }

  async #migrate(): Promise<void> {
    const { migrations } = this.#deps.definition;
    for (
      let at = await this.#countMigrations();
      at < migrations.length;
      at = await this.#countMigrations()
    ) {
      this.#hasMigrated = true;
      await this.#commit(["migrate", at + 1, migrations[at] as string]).catch((error: unknown) => {
        throw migrationError(at + 1, error);
      });
    }
  }

  /** The database may have more migrations than this release, as during a rolling deployment. */
  async #countMigrations(): Promise<number> {
    const applied = await this.#read(appliedMigrations);
    const edited = this.#deps.definition.migrations
      .slice(0, applied.length)
      .findIndex((script, at) => migrationChecksum(script) !== applied[at]);
    if (edited >= 0) throw editedMigration(edited + 1);
    return applied.length;
  }

  /** In a cluster, the first list of a version stays: other members would lack an added function. */
  async #declare(): Promise<void> {
    const { replicator, definition } = this.#deps;
    const names = Object.keys(definition.transactions).sort();
    const replaces = replicator.mode() === "standalone";
    const declared = (await this.#read(readMetadata)).functions[definition.version];
    if (declared !== undefined && (!replaces || String(declared) === String(names))) return;
    await this.#commit(["declare", definition.version, names, replaces]);
  }

  async #commit(body: CommandBody): Promise<void> {
    const { replicator, sender } = this.#deps;
    const timeoutMs = body[0] === "migrate" ? SQLITE_LIMITS.migrationTimeoutMs : undefined;
    const isSetup = replicator.mode() === "standalone" && ["migrate", "declare"].includes(body[0]);
    const after = await sender.send(sender.encode(body), {
      timeoutMs,
      routing: { isSetup, isDefaultTimeout: true },
    });
    await replicator.read("ONE", { after, maxLagEntries: Number.MAX_SAFE_INTEGER });
  }

  async #read<T>(read: (connection: Connection) => T): Promise<T> {
    const { machine } = this.#deps;
    while (machine.replacing !== undefined) await machine.replacing;
    return read(machine.reader.connection);
  }
}

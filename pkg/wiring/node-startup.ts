import type { AdminListener, ExtendAdmin } from "../admin/admin-listener.ts";
import type { History } from "../admin/monitoring/history.ts";
import { closeAllInOrder, once } from "../base/index.ts";
import type { Config } from "../config/index.ts";
import { loadOrCreateIdentity, type StoredIdentity } from "../data-dir/identity.ts";
import { PENDING_RESTORE } from "../data-dir/layout.ts";
import { describeFailure } from "../replication/client/node-host.ts";
import {
  fileProblemsOf,
  reportStateProblems,
  startObstacles,
} from "../replication/client/state-problems.ts";
import { FILE_PROBLEMS_TOPIC } from "../replication/driver/diagnostics.ts";
import { ReplicationError } from "../replication/errors.ts";
import type { FromNode, NodeChannel, OpenChannel, ReplicatorClient } from "../replication/index.ts";
import type { StateMachine } from "../replication/ports/index.ts";
import type { Cancel, Logger } from "../runtime/index.ts";
import { serveHealthRequests } from "./health-requests.ts";
import { checkStateKind } from "./kinds/check-kind.ts";
import type { StateKind } from "./kinds/state-kind.ts";
import type { LocalAdmin } from "./local-admin.ts";
import { toPeerCredentials } from "./modes/node-setup.ts";
import type { NodeSystem } from "./node-system.ts";
import { ConfigFileCheck } from "./settings/config-file-check.ts";
import {
  type SecretDigests,
  type SecretWatcher,
  secretDigests,
  watchSecretFiles,
} from "./settings/secret-files.ts";

export const loadBackupCheck = once(() => import("./restore/backup-check.ts"));

/** A log grows by a few entries for each start or election, so a longer one has writes. */
const UNUSED_ENTRIES_MAX = 1_000;

interface StartupDeps {
  readonly system: NodeSystem;
  readonly config: Config;
  readonly stateMachine: StateMachine;
  readonly kind: StateKind;
  readonly logger: Logger;
  /** The database's server has its own listeners, and rereads the secret files itself. */
  readonly hasServer: boolean;
  readonly extendAdmin: ExtendAdmin | undefined;
  readonly localAdmin: LocalAdmin | undefined;
  /** The caller has asked the backup, before it restored at start. */
  readonly hasCheckedBackup: boolean;
  readonly stopping: AbortSignal | undefined;
}

/** The steps of `Replicator.start` before the log opens: identity, admin listener, staged restore. */
export class NodeStartup {
  readonly #deps: StartupDeps;
  readonly #stopping = new AbortController();
  #admin: AdminListener | undefined;
  #watcher: SecretWatcher | undefined;
  #stopHealthRequests: Cancel | undefined;

  constructor(deps: StartupDeps) {
    this.#deps = deps;
  }

  get admin(): AdminListener | undefined {
    return this.#admin;
  }

  /** Runs the steps, then opens the message channel to the replication node. */
  open(
    replicator: ReplicatorClient,
    deliver: (message: FromNode) => void,
    openNode: (identity: StoredIdentity) => Promise<OpenChannel>,
  ): NodeChannel {
    const { config, system, hasServer } = this.#deps;
    const digests = secretDigests(config);
    if (!hasServer && config.configFile !== undefined)
      reportStateProblems(replicator, new ConfigFileCheck(config, system.clock).problems);
    let channel: NodeChannel | undefined;
    const onMessage = (message: FromNode): void => {
      deliver(message);
      if (message.kind === "started") this.#onStarted(replicator, digests);
      else if (message.kind === "start_failed") this.#closeAdmin();
    };
    void this.#prepare(replicator)
      .then(openNode)
      .then((openChannel) => {
        channel = openChannel(onMessage);
      })
      .catch(async (error: unknown) => {
        onMessage({ kind: "start_failed", error: describeFailure(error) });
        // Startup failed before the node took ownership of the storage, so close it here.
        await closeAllInOrder([() => this.#deps.stateMachine.close()]).catch(() => {});
        deliver({ kind: "stopped" });
      });
    return {
      send: (message) => {
        if (message.kind === "stop") this.#closeAdmin();
        channel?.send(message);
      },
      close: () =>
        closeAllInOrder([
          () => this.#watcher?.close(),
          () => this.#stopHealthRequests?.(),
          () => channel?.close(),
          () => this.#deps.localAdmin?.close(),
          () => this.#admin?.close(),
        ]),
    };
  }

  cancel(): void {
    this.#stopping.abort(new ReplicationError("SHUTTING_DOWN", "the node is stopping"));
  }

  #onStarted(replicator: ReplicatorClient, digests: SecretDigests): void {
    const { config, system, logger, hasServer } = this.#deps;
    this.#admin?.onStarted();
    replicator.memberCalls.serve(FILE_PROBLEMS_TOPIC, () => fileProblemsOf(replicator));
    if (config.admin === undefined && !(hasServer && config.http.enabled))
      this.#stopHealthRequests = serveHealthRequests(config.cluster.dataDir, replicator, system);
    if (hasServer) return;
    const reloadTokens = (): boolean => this.#admin?.reloadTokens() ?? true;
    this.#watcher = watchSecretFiles(
      config,
      { ...system, logger, digests, reloadTokens },
      async () => {
        const apply = this.#admin?.prepareReload();
        if (config.mode !== "standalone") await replicator.renew(toPeerCredentials(config));
        apply?.();
      },
    );
    reportStateProblems(replicator, this.#watcher.problems);
  }

  /** The channel's `close` waits for the listener, and reports its error. */
  #closeAdmin(): void {
    this.#watcher?.close();
    this.#admin?.close().catch(() => {});
  }

  async #prepare(replicator: ReplicatorClient): Promise<StoredIdentity> {
    const { system, config, stateMachine, kind, logger, hasServer } = this.#deps;
    const { clusterId, dataDir: replicationDir } = config.cluster;
    checkStateKind(config, kind, system.fileSystem);
    const restores = config.backup.restoreIfEmpty === true;
    if (restores) {
      await this.#checkBackup(replicator);
      const { stageRestoreIfEmpty } = await import("./restore/restore-if-empty.ts");
      await stageRestoreIfEmpty(config, kind, stateMachine, logger, system);
    }
    const wanted = {
      nodeId: config.nodeId,
      clusterId,
      state: kind.name,
      stateFiles: kind.declaredFiles,
    };
    const identity = {
      ...(await loadOrCreateIdentity(wanted, replicationDir, system)),
      state: kind.name,
    };
    const { localAdmin } = this.#deps;
    if (!hasServer && config.admin !== undefined) {
      this.#admin = await this.#openAdmin(replicator, identity);
      localAdmin?.share(this.#admin);
    } else {
      localAdmin?.openOnDemand(replicator, (history) =>
        this.#openAdmin(replicator, identity, history),
      );
    }
    // A restore changes the identity, and so precedes the listener, which otherwise explains the wait.
    if (!restores) await this.#checkBackup(replicator);
    if (
      Object.values(PENDING_RESTORE).some((name) =>
        system.fileSystem.exists(`${replicationDir}/${name}`),
      )
    ) {
      const { completeRestore } = await import("./restore/complete-restore.ts");
      await completeRestore({ ...system, replicationDir, identity, kind, stateMachine, logger });
    }
    return identity;
  }

  async #checkBackup(replicator: ReplicatorClient): Promise<void> {
    const { config, stateMachine, hasCheckedBackup } = this.#deps;
    if (config.backup.url === null || hasCheckedBackup || stateMachine.lost !== undefined) return;
    const { index: appliedIndex } = await stateMachine.getWALPosition();
    if (appliedIndex > UNUSED_ENTRIES_MAX) return;
    const { checkBackup } = await loadBackupCheck();
    const onWaiting = (reason: string): void => void startObstacles.set(replicator, reason);
    const signal = AbortSignal.any([this.#stopping.signal, this.#deps.stopping ?? []].flat());
    try {
      await checkBackup({ ...this.#deps, appliedIndex, signal, onWaiting });
    } finally {
      startObstacles.delete(replicator);
    }
  }

  async #openAdmin(
    replicator: ReplicatorClient,
    { nodeId }: StoredIdentity,
    history?: History,
  ): Promise<AdminListener> {
    const { config, stateMachine, kind, logger, extendAdmin } = this.#deps;
    const { openAdminListener } = await import("../admin/admin-listener.ts");
    const { nodeFilesOf } = await import("./restore/saved-snapshot.ts");
    return openAdminListener({
      config,
      stateMachine,
      extend: extendAdmin,
      openService: kind.openAdminService,
      files: nodeFilesOf(stateMachine, { config, replicator, kind }),
      history,
      logger,
      replicator,
      nodeId,
    });
  }
}

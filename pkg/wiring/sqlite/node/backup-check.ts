/** AF-4: an application's new database first asks its backup. */

import { existsSync } from "node:fs";
import { join } from "node:path";
import type { Config } from "../../../config/index.js";
import { FILES, PENDING_RESTORE } from "../../../data-dir/layout.js";
import { ReplicationError } from "../../../replication/errors.js";
import { delay, type Logger } from "../../../runtime/index.js";
import type { BackupCheck, BackupVerdict } from "../../../sqlite/adoption/file-adoption.js";
import type { NodeSystem } from "../../node-system.js";
import type { BackupContent } from "../../restore/backup-content.js";

const RETRY_MS = 1_000;
/** Each shows that the node has joined a cluster before, or is about to get its data. */
const NOT_NEW = [FILES.wal, FILES.rejoining, ...Object.values(PENDING_RESTORE)];
const OTHER_URL = "To start a new database instead, set another NORNICDB_BACKUP_URL";

export class ApplicationBackupCheck implements BackupCheck {
  pendingStart: string | undefined;
  readonly #config: Config;
  readonly #system: NodeSystem;
  readonly #logger: Logger;

  constructor(config: Config, system: NodeSystem, logger: Logger) {
    this.#config = config;
    this.#system = system;
    this.#logger = logger;
  }

  /**
   * Stops the node that would found the cluster before it has a log. Every directory then stays
   * empty, so that `backup.restore_if_empty` still takes effect at the next start.
   * @throws ReplicationError `CONFLICT`, or the reason of `signal`
   */
  async beforeLog(signal: AbortSignal): Promise<void> {
    const config = this.#config;
    if (NOT_NEW.some((name) => existsSync(join(config.cluster.dataDir, name)))) return;
    const { surveyRole } = await import("../../restore/empty-cluster.js");
    let content: BackupContent | undefined;
    try {
      for (;;) {
        const role = await surveyRole(config, this.#system);
        if (role.kind === "joiner") return;
        if (content?.kind !== "database") content = await this.#examine();
        if (content.kind === "empty") return;
        const { kind, description } = content;
        if (kind === "database" && config.backup.restoreIfEmpty) return;
        if (kind === "database" && role.kind === "founder") throw this.#refusal(description);
        const peers = role.kind === "unknown" ? role : undefined;
        this.#wait(
          kind === "database"
            ? `this node is empty, ${description}, and its peers may have newer data: ${peers?.reason}`
            : description,
        );
        await delay(this.#system.timers, Math.max(RETRY_MS, peers?.retryMs ?? 0), signal);
      }
    } finally {
      this.pendingStart = undefined;
    }
  }

  async beforeCreate(history: string | undefined): Promise<BackupVerdict> {
    const content = await this.#examine(history);
    if (content.kind === "empty") return { kind: "allowed" };
    if (content.kind === "unreachable") {
      return { kind: "waiting", reason: content.description, retryMs: RETRY_MS };
    }
    // The members have logs by now, so a restore at start would not replace them.
    const reason = `no new database was started, because ${content.description}. To restore it, ${this.#manualRestore()}. ${OTHER_URL}`;
    return { kind: "refused", reason };
  }

  async #examine(history?: string): Promise<BackupContent> {
    const { examineBackup } = await import("../../restore/backup-content.js");
    return examineBackup(this.#config, history);
  }

  #wait(reason: string): void {
    const text = `[sqlite] The application waits, because ${reason}`;
    if (reason !== this.pendingStart) this.#logger.log("warn", "sqlite_open_waiting", text);
    this.pendingStart = reason;
  }

  #refusal(description: string): ReplicationError {
    const { dataDir, mode } = this.#config;
    const [subject, where] =
      mode === "standalone" ? [`${dataDir} is`, ""] : ["all members are", " on every member"];
    const message = `no new database was started, because ${subject} empty, but ${description}`;
    const hint = `check NORNICDB_DATA_DIR, and that its volume is mounted. To restore the backup, set NORNICDB_BACKUP_RESTORE_IF_EMPTY=true${where}, or ${this.#manualRestore()}. ${OTHER_URL}`;
    return new ReplicationError("CONFLICT", message, { hint });
  }

  #manualRestore(): string {
    const { mode } = this.#config;
    if (mode === "standalone") return "run nornicctl restore --force";
    const recover = mode === "ha_standby" ? "" : " and nornicctl recover --yes";
    return `stop all members, run nornicctl restore --force${recover} on one, and nornicctl rejoin --yes on the others`;
  }
}

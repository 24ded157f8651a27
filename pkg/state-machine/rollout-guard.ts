import type { AnyReplicator } from "../replication/client/index.ts";
import { ReplicationError } from "../replication/errors.ts";
import type { FormatInfo } from "../replication/ports/index.ts";
import type { RuntimeDeps } from "../runtime/index.ts";
import { settleVersion, unknownOpMessage, type VersionedFormat } from "./versions.ts";

export interface RolloutGuardDeps extends RuntimeDeps {
  readonly replicator: AnyReplicator;
}

/** Commands wait for the poll, so a member that does not respond must not delay it for long. */
const POLL = { timeoutMs: 2_000 };

/**
 * SM-14: while no list of commands is in force, keeps out of the log a command that only some
 * releases would apply. During a rollout, the other members report the previous version's commands.
 */
export class RolloutGuard {
  readonly #format: () => VersionedFormat;
  readonly #deps: RolloutGuardDeps;
  /** By polled version. Undefined if no member reported its commands. */
  readonly #reported = new Map<number, readonly string[] | undefined>();
  #polling: Promise<void> | undefined;

  constructor(format: () => VersionedFormat, deps: RolloutGuardDeps) {
    this.#format = format;
    this.#deps = deps;
  }

  /** Stays true while commands wait, so that later ones do not overtake them. */
  get isPending(): boolean {
    return this.#polling !== undefined || this.#lacksCommands();
  }

  /** @throws ReplicationError `NO_LEADER` */
  settle(): Promise<void> {
    this.#polling ??= this.#poll();
    return this.#polling;
  }

  /** @throws ReplicationError `INVALID` */
  check(command: unknown): void {
    const { commands, newestCommands, version, newestVersion } = this.#format();
    if (newestCommands === undefined) return;
    const { op } = Object(command);
    if (!newestCommands.includes(op) && !commands?.includes(op)) {
      const message = `unknown op ${JSON.stringify(op)} in version ${newestVersion}; the commands are ${newestCommands.join(", ")}`;
      throw new ReplicationError("INVALID", message);
    }
    if (commands === undefined && this.#reported.get(version)?.includes(op) === false)
      throw new ReplicationError("INVALID", unknownOpMessage(op, version));
  }

  #lacksCommands(): boolean {
    const { commands, newestCommands, version, newestVersion } = this.#format();
    if (commands !== undefined || newestCommands === undefined) return false;
    return version < newestVersion && !this.#reported.has(version);
  }

  async #poll(): Promise<void> {
    const { replicator, logger } = this.#deps;
    try {
      await replicator.waitForLeader();
      // Every member may have been upgraded, or this node may lag behind the version in force.
      await settleVersion(replicator, this.#deps, POLL).catch(() => {});
      const status = await replicator.order("upgrade status", {}, POLL).catch(() => null);
      if (!this.#lacksCommands()) return;
      const { version } = this.#format();
      const members: readonly FormatInfo[] = Object(status).members ?? [];
      const previous = members.find((one) => one.newestVersion === version && one.newestCommands);
      this.#reported.set(version, previous?.newestCommands);
      if (previous !== undefined) return;
      const text = `No member reported the commands of version ${version}, so a newer command is not rejected during this rollout; it must check context.version`;
      logger.log("warn", "commands_unchecked", text);
    } finally {
      this.#polling = undefined;
    }
  }
}

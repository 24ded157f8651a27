import { existsSync } from "node:fs";
import { open } from "node:fs/promises";
import type { AnyReplicator } from "../replication/client/index.js";
import { type ErrorCode, ReplicationError } from "../replication/errors.js";
import { type Clock, delay, type Timers } from "../runtime/time.js";
import { settleVersion } from "../state-machine/versions.js";
import type { CommandBody } from "./command.js";
import type { Connection } from "./connection.js";
import { type CheckedDefinition, migrationError } from "./definition.js";
import { invalid } from "./errors.js";
import { removeDatabase, temporaryFile } from "./files.js";
import { ENTRY_LIMITS, SQLITE_LIMITS } from "./limits.js";
import type { SqliteMachine } from "./machine.js";
import { appliedMigrations, readMetadata } from "./metadata.js";
import type { SourceCopy } from "./scan/copy-source.js";
import type { Sender } from "./sender.js";
import { editedMigration, migrationChecksum } from "./sql/migration-script.js";
import { adoptionConflict, isAdoptable } from "./writer/adopt.js";

const RETRIED: readonly ErrorCode[] = [
  "NO_LEADER",
  "NOT_LEADER",
  "NO_QUORUM",
  "NO_STANDBY",
  "LAGGING",
  "OVERLOADED",
  "READ_ONLY",
  "COMMIT_UNKNOWN",
];

export interface SetupDeps {
  readonly replicator: AnyReplicator;
  readonly machine: SqliteMachine;
  readonly sender: Sender;
  readonly definition: CheckedDefinition;
  readonly clock: Clock;
  readonly timers: Timers;
}

/**
 * Brings the database to what a definition describes. Every step is an idempotent log entry, so all
 * nodes may run it at once. A node that has applied all steps needs no leader.
 */
export class Setup {
  /** Why the setup has not finished. */
  reason = "no leader has responded";
  /** True if the last attempt failed for want of other nodes. */
  lacksPeers = false;
  readonly #deps: SetupDeps;
  #source: (SourceCopy & { readonly file: string }) | undefined;

  constructor(deps: SetupDeps) {
    this.#deps = deps;
  }

  /** The checks that need no cluster. Call once the node has started, which may restore it. */
  async prepare(): Promise<void> {
    const { machine, definition, replicator } = this.#deps;
    const { from } = definition;
    await this.#countMigrations();
    if (from === undefined || !(await this.#read(needsAdoption))) return;
    // In a cluster, another node may have the file.
    if (!existsSync(from) && replicator.mode() !== "standalone") return;
    const file = temporaryFile(machine.file);
    const copy = await machine.content.inThread((calls) => calls.call("copySource", [from, file]));
    this.#source = { ...copy, file };
  }

  async run(): Promise<void> {
    for (let isRetry = false; ; isRetry = true) {
      try {
        // A slow step is not sent again until its first entry has been applied.
        if (isRetry) await this.#deps.replicator.read("QUORUM");
        await this.#settleFirstVersion();
        await this.#adopt();
        await this.#migrate();
        return await this.#declare();
      } catch (error) {
        if (!(error instanceof ReplicationError && RETRIED.includes(error.code))) throw error;
        this.reason = error.message;
        this.lacksPeers = error.code === "NO_STANDBY" || error.code === "NO_QUORUM";
      }
      await delay(this.#deps.timers, SQLITE_LIMITS.retryMs);
    }
  }

  async #settleFirstVersion(): Promise<void> {
    const { replicator, machine } = this.#deps;
    const { isEmpty, version, newestVersion } = machine.format();
    if (!isEmpty || version === newestVersion) return;
    await settleVersion(replicator, this.#deps, { timeoutMs: SQLITE_LIMITS.openWaitMs });
  }

  async #adopt(): Promise<void> {
    const { definition, replicator } = this.#deps;
    const source = this.#source;
    if (definition.from === undefined) return;
    if (await this.#read(needsAdoption)) {
      await replicator.read("QUORUM");
      if (source === undefined) await this.#awaitOtherSender(SQLITE_LIMITS.sourceWaitMs);
      else if (!replicator.isLeader()) await this.#awaitOtherSender(SQLITE_LIMITS.senderWaitMs);
    }
    while (await this.#read(needsAdoption)) {
      if (source === undefined) {
        throw invalid(
          `${definition.from} does not exist, and no other node has sent it: correct the option "from", or start the node that has the file`,
        );
      }
      await this.#upload(source);
    }
    if (source === undefined) return;
    await removeDatabase(source.file);
    if ((await this.#read(readMetadata)).adopted !== source.checksum) throw adoptionConflict(true);
  }

  /** Returns when the file has been adopted, or no chunk has arrived for `idleMs`. */
  async #awaitOtherSender(idleMs: number): Promise<void> {
    const { clock, timers, definition } = this.#deps;
    this.reason = `${definition.from} is not adopted yet`;
    let seen: number | undefined;
    let deadlineMs = clock.monotonicMs() + idleMs;
    while (clock.monotonicMs() < deadlineMs && (await this.#read(needsAdoption))) {
      const { upload } = await this.#read(readMetadata);
      if (upload?.chunks !== seen) deadlineMs = clock.monotonicMs() + idleMs;
      seen = upload?.chunks;
      await delay(timers, SQLITE_LIMITS.retryMs);
    }
  }

  async #upload({
    file,
    checksum,
    sizeBytes,
  }: SourceCopy & { readonly file: string }): Promise<void> {
    const { sender } = this.#deps;
    const buffer = Buffer.alloc(ENTRY_LIMITS.adoptionChunkBytes);
    const chunks = Math.ceil(sizeBytes / buffer.length);
    const handle = await open(file);
    try {
      for (let next: number | null = 0; next !== null && next < chunks; ) {
        const { bytesRead } = await handle.read(buffer, 0, buffer.length, next * buffer.length);
        const data = sender.encode(["chunk", checksum, next], buffer.subarray(0, bytesRead));
        next = (await sender.send<number | null>(data)).result;
      }
    } finally {
      await handle.close();
    }
    await this.#commit(["adopt", checksum, chunks]);
  }

  async #migrate(): Promise<void> {
    const { migrations } = this.#deps.definition;
    for (
      let at = await this.#countMigrations();
      at < migrations.length;
      at = await this.#countMigrations()
    ) {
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
    const after = await sender.send(sender.encode(body));
    await replicator.read("ONE", { after });
  }

  async #read<T>(read: (connection: Connection) => T): Promise<T> {
    const { machine } = this.#deps;
    while (machine.replacing !== undefined) await machine.replacing;
    return read(machine.reader.connection);
  }
}

/** @throws ReplicationError `CONFLICT` if the database was started without a file */
function needsAdoption(connection: Connection): boolean {
  if (readMetadata(connection).adopted !== null) return false;
  if (isAdoptable(connection)) return true;
  throw adoptionConflict(false);
}

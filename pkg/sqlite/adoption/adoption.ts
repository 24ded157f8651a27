import { existsSync, statSync } from "node:fs";
import { open } from "node:fs/promises";
import { dirname } from "node:path";
import { problemIf } from "../../replication/catalogue.ts";
import type { AnyReplicator } from "../../replication/client/index.ts";
import { ReplicationError } from "../../replication/errors.ts";
import { spaceShortage } from "../../replication/ports/disk-space.ts";
import type { HealthProblem } from "../../replication/problem.ts";
import type { RuntimeDeps } from "../../runtime/index.ts";
import { nodeFileSystem } from "../../runtime/node/file-system.ts";
import { delay } from "../../runtime/time.ts";
import { type CheckedDefinition, migrationError } from "../api/definition.ts";
import { fromRejection, invalid } from "../errors.ts";
import type { Connection } from "../file/connection.ts";
import { removeDatabase, temporaryFile } from "../file/files.ts";
import { appliedMigrations, readMetadata } from "../file/metadata.ts";
import type { CommandBody } from "../format/command.ts";
import { ENTRY_LIMITS, SQLITE_LIMITS } from "../limits.ts";
import type { SqliteMachine } from "../replica/machine.ts";
import { differsFromAdopted, type SourceIdentity } from "../scan/copy-source.ts";
import type { Sender } from "../session/sender.ts";
import { adoptionConflict, isAdoptable } from "../writer/adopt.ts";
import { logFindings, sourceDiffers } from "./adoption-messages.ts";
import { adoptionBytes } from "./adoption-space.ts";
import { NO_SOURCE, SourceSurvey } from "./source-survey.ts";

/** How long a node with an empty file waits for another node to send one with data. */
const EMPTY_SOURCE_WAIT_MS = 20_000;
/** A larger source does not delay a restart: it is compared in the background. */
const AWAITED_BYTES_MAX = 64 * 1024 * 1024;

export interface AdoptionDeps extends RuntimeDeps {
  readonly replicator: AnyReplicator;
  readonly machine: SqliteMachine;
  readonly sender: Sender;
  readonly definition: CheckedDefinition;
  read<T>(read: (connection: Connection) => T): Promise<T>;
  commit(body: CommandBody): Promise<void>;
  onWaiting(reason: string): void;
}

interface Source extends SourceIdentity {
  readonly copy: string;
  /** Set after the dry run. It starts with `checksum`, and identifies the uploaded bytes. */
  uploadId?: string;
}

/** The step of the setup that starts the database from the file in the option `from`. */
export class Adoption {
  protected readonly deps: AdoptionDeps;
  protected readonly survey: SourceSurvey;
  protected source: Source | undefined;
  /** Set if the file may hold data that the database lacks. */
  #defect: string | undefined;

  constructor(deps: AdoptionDeps) {
    this.deps = deps;
    this.survey = new SourceSurvey(deps.replicator);
  }

  async prepare(): Promise<void> {
    const { definition, replicator, read } = this.deps;
    const { from } = definition;
    if (from !== undefined) {
      if (!(await read(needsAdoption))) await this.checkUnchanged(from);
      // In a cluster, another node may have the file.
      else if (existsSync(from) || replicator.mode() === "standalone") {
        const { isEmpty, checksum } = await this.copySource(from);
        this.survey.own = { checksum: isEmpty ? null : checksum, marker: null };
      }
    }
    this.survey.own ??= NO_SOURCE;
  }

  problems(): readonly HealthProblem[] {
    return problemIf("sqlite_source_differs", this.#defect);
  }

  /** Throws if another member's decision ends this node's setup. */
  checkRefusal(): void {}

  /**
   * Runs before a driver opens a handle, which fails if this rejects.
   * @returns whether the application's file exists
   */
  async beforeOpen(_mayCreate: boolean): Promise<boolean> {
    return false;
  }

  protected async copySource(from: string): Promise<SourceIdentity> {
    const { machine } = this.deps;
    const shortage = spaceShortage(nodeFileSystem(), {
      task: "it",
      directory: dirname(machine.file),
      bytes: adoptionBytes(from, machine.file),
      reserveBytes: machine.reserveBytes,
    });
    if (shortage !== undefined) throw invalid(`${from} cannot be adopted: ${shortage}`);
    const copy = temporaryFile(machine.file);
    const identity = await machine.content.onOtherFile((calls) =>
      calls.call("copySource", [from, copy]),
    );
    this.source = { ...identity, copy };
    return identity;
  }

  async run(): Promise<void> {
    const { definition, replicator, read } = this.deps;
    const { from, baseline = 0 } = definition;
    const source = this.source;
    if (from === undefined) return;
    if (await read(needsAdoption)) {
      await replicator.read("QUORUM");
      await this.#awaitOtherSender(this.#waitMs());
    }
    while (await read(needsAdoption)) {
      if (source === undefined) {
        throw invalid(
          `${from} does not exist, and no other node has sent it: correct the option "from", or start the node that has the file`,
        );
      }
      await this.send(source);
    }
    if (source !== undefined) {
      await removeDatabase(source.copy);
      if (await this.differs(source)) throw adoptionConflict(true);
    }
    const { length } = await read(appliedMigrations);
    if (length >= baseline) return;
    throw new ReplicationError(
      "CONFLICT",
      `baseline is ${baseline}, but ${from} is adopted already and the database has only ${length} migrations: restore the earlier value to run the others, or start all nodes on new data directories to adopt it again`,
    );
  }

  protected async send(source: Source): Promise<void> {
    source.uploadId ??= await this.#prepareUpload(source);
    await this.#upload(source.copy, source.uploadId);
  }

  #waitMs(): number {
    const { replicator } = this.deps;
    if (replicator.mode() === "standalone") return 0;
    if (this.source === undefined) return SQLITE_LIMITS.sourceWaitMs;
    if (this.source.isEmpty) return EMPTY_SOURCE_WAIT_MS;
    return replicator.isLeader() ? 0 : SQLITE_LIMITS.senderWaitMs;
  }

  /** Earlier releases ignored the source after its adoption, so a changed one never stops a start. */
  protected async checkUnchanged(from: string, isAwaited = false): Promise<void> {
    const { logger } = this.deps;
    if (!existsSync(from)) return;
    const compared = this.#compare(from).then((problem) => {
      if (problem === undefined) return;
      this.#defect = problem;
      logger.log("error", "sqlite_source_differs", `[sqlite] ${problem}`);
    });
    if (isAwaited || statSync(from).size <= AWAITED_BYTES_MAX) await compared;
  }

  protected identify(from: string): Promise<SourceIdentity> {
    const { machine } = this.deps;
    const scratch = temporaryFile(machine.file);
    return machine.content
      .onOtherFile((calls) => calls.call("identifySource", [from, scratch]))
      .finally(() => removeDatabase(scratch));
  }

  protected describeDifference(from: string): string {
    return sourceDiffers(from);
  }

  async #compare(from: string): Promise<string | undefined> {
    try {
      const differs = await this.differs(await this.identify(from));
      return differs ? this.describeDifference(from) : undefined;
    } catch (error) {
      const { code, message } = error as ReplicationError;
      if (code === "CLOSED") return undefined;
      return `${from} cannot be compared with the file that was adopted (${message}): move it away if it is obsolete`;
    }
  }

  protected async differs(identity: SourceIdentity): Promise<boolean> {
    return differsFromAdopted(identity, (await this.deps.read(readMetadata)).adopted);
  }

  /** @returns the id of the upload */
  async #prepareUpload({ copy, checksum, isEmpty, header }: Source): Promise<string> {
    const { machine, definition, logger } = this.deps;
    const { from, migrations, baseline = 0 } = definition;
    if (isEmpty && baseline > 0) {
      throw invalid(
        `${from} was not adopted, because it is empty and baseline is ${baseline}: correct the option "from", or start the node that has the data`,
      );
    }
    return machine.content.onOtherFile(async (calls) => {
      const applied = migrations.slice(0, baseline);
      const suffix = baseline > 0 ? await calls.call("recordBaseline", [copy, applied]) : "";
      const result = await calls.call("dryRun", [copy, migrations]);
      if ("failed" in result) {
        const { code, message } = result.rejection;
        const remedy = `${from} was not adopted: correct the script, or set the option "baseline" to the number of migrations that the file already contains`;
        throw migrationError(
          result.failed,
          fromRejection({ code, message: `${message}. ${remedy}` }),
        );
      }
      const isKnown = isEmpty || definition.baseline !== undefined || result.recordedMigrations > 0;
      if (!isKnown && migrations.length > 0) {
        throw invalid(
          `${from} was not adopted, because it may already contain some of the migrations, which would run again: set the option "baseline" to their number, or to 0 if it contains none`,
        );
      }
      const { isApplicationFile } = definition;
      logFindings(logger, definition, { ...result, isEmpty: isEmpty && !isApplicationFile });
      // Every node with the option `from` may send its file, and each release must use the same id.
      return checksum + suffix + (isApplicationFile ? `/${header}` : "");
    });
  }

  /** Returns when the file has been adopted, or no chunk has arrived for `idleMs`. */
  async #awaitOtherSender(idleMs: number): Promise<void> {
    const { clock, timers, definition, read, onWaiting } = this.deps;
    onWaiting(`${definition.from} is not adopted yet`);
    let seen: number | undefined;
    let deadlineMs = clock.monotonicMs() + idleMs;
    while (clock.monotonicMs() < deadlineMs && (await read(needsAdoption))) {
      const { upload } = await read(readMetadata);
      if (upload?.chunks !== seen) deadlineMs = clock.monotonicMs() + idleMs;
      seen = upload?.chunks;
      await delay(timers, SQLITE_LIMITS.retryMs);
    }
  }

  async #upload(file: string, checksum: string): Promise<void> {
    const { sender, commit } = this.deps;
    const buffer = Buffer.alloc(ENTRY_LIMITS.adoptionChunkBytes);
    const chunks = Math.ceil(statSync(file).size / buffer.length);
    const handle = await open(file);
    try {
      for (let next: number | null = 0; next !== null && next < chunks;) {
        const { bytesRead } = await handle.read(buffer, 0, buffer.length, next * buffer.length);
        const data = sender.encode(["chunk", checksum, next], buffer.subarray(0, bytesRead));
        next = (await sender.send<number | null>(data)).result;
      }
    } finally {
      await handle.close();
    }
    await commit(["adopt", checksum, chunks]);
  }
}

/** @throws ReplicationError `CONFLICT` if the database was started without a file */
function needsAdoption(connection: Connection): boolean {
  if (readMetadata(connection).adopted !== null) return false;
  if (isAdoptable(connection)) return true;
  throw adoptionConflict(false);
}

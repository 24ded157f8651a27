import { existsSync } from "node:fs";
import { dirname } from "node:path";
import { messageOf } from "../../base/message-of.js";
import { ReplicationError } from "../../replication/errors.js";
import type { HealthProblem } from "../../replication/health/problem.js";
import { delay } from "../../runtime/time.js";
import { invalid } from "../errors.js";
import type { Connection } from "../file/connection.js";
import { removeDatabase } from "../file/files.js";
import { readMetadata } from "../file/metadata.js";
import { SQLITE_LIMITS } from "../limits.js";
import type { SourceIdentity } from "../scan/copy-source.js";
import { isAdoptable } from "../writer/adopt.js";
import { Adoption, type AdoptionDeps } from "./adoption.js";
import { checkGuardable, examinePath } from "./guard/guard-file.js";
import { createEmptyFile, markerOf, PathGuard } from "./guard/path-guard.js";
import { agreeOnSource } from "./source-agreement.js";
import { NO_SOURCE } from "./source-survey.js";

/**
 * Starts the database from the file that an application opens through the drivers. Unlike the option
 * `from`, that file may be missing on every member, and its path is guarded from then on.
 */
export class FileAdoption extends Adoption {
  readonly #file: string;
  readonly #guard: PathGuard;
  /** The stamp of the file when it was last copied. */
  #copiedStamp: string | undefined;
  #hasTables = false;
  #isSetUp = false;
  #hasOpened = false;
  #lastOpen: Promise<unknown> = Promise.resolve();

  constructor(deps: AdoptionDeps) {
    super(deps);
    const { definition, machine, logger } = deps;
    this.#file = definition.from as string;
    this.#guard = new PathGuard({
      file: this.#file,
      dataDir: dirname(dirname(machine.file)),
      isTrial: definition.isTrial === true,
      logger,
      level: () => machine.format().level,
      hasTables: () => this.#hasTables,
    });
  }

  override async prepare(): Promise<void> {
    const file = this.#file;
    const found = examinePath(file);
    const marker = found.kind === "guard" ? file : [markerOf(file)].find(existsSync);
    if (marker !== undefined) this.survey.own = { checksum: null, marker };
    else if (found.kind === "file" && (await this.deps.read(isNew))) await this.#copy(found.stamp);
    else this.survey.own = NO_SOURCE;
  }

  override async run(): Promise<void> {
    const { read, machine, replicator } = this.deps;
    while (await read(isNew)) await this.#tryToStart();
    this.#guard.history = (await replicator.health()).history?.id ?? undefined;
    await this.#reconcile();
    machine.feed.listeners.add(this.#onApplied);
    this.#isSetUp = true;
    this.#onApplied();
  }

  override beforeOpen(mayCreate: boolean): Promise<boolean> {
    const opened = this.#lastOpen.then(async () => {
      await this.#reconcile();
      const defect = this.#guard.defectOf(examinePath(this.#file));
      if (defect !== undefined) throw new ReplicationError("CONFLICT", defect);
      if (mayCreate) createEmptyFile(this.#file);
      this.#hasOpened = true;
      return existsSync(this.#file);
    });
    this.#lastOpen = opened.catch(() => {});
    return opened;
  }

  override problems(): readonly HealthProblem[] {
    return this.#isSetUp ? [...super.problems(), ...this.#guard.problems()] : [];
  }

  override checkRefusal(): void {
    if (this.survey.refusal !== undefined) throw this.survey.refusal;
  }

  protected override describeDifference(file: string): string {
    return `${file} differs from the file that was adopted, and the replicated database lacks those changes. From format level 12 on, that file is kept as ${file}.original; to keep it instead of the database, pass it to nornicctl sqlite import`;
  }

  /** Runs before the write of the first table returns, so that even a short program leaves a guard. */
  readonly #onApplied = (): void => {
    const { machine } = this.deps;
    const { isClosed, listeners } = machine.feed;
    if (this.#guard.isSettled || isClosed) return void listeners.delete(this.#onApplied);
    if (machine.replacing !== undefined) return void machine.replacing.then(this.#onApplied);
    if (this.#hasTables && !this.#guard.mayGuard) return;
    try {
      this.#hasTables ||= !isAdoptable(machine.reader.connection);
      if (this.#hasTables) this.#guard.update();
    } catch {
      // The next open and the health report examine the path again, and report the cause.
    }
  };

  async #reconcile(): Promise<void> {
    const found = examinePath(this.#file);
    try {
      // Before the first open, this may be a container's original, or a copy of the same template.
      const mayAccept = !this.#guard.wasGuarded || !this.#hasOpened;
      const isUnknown = found.kind === "file" && this.#guard.defectOf(found) !== undefined;
      if (isUnknown && mayAccept && (await this.#isCovered(found.stamp)))
        this.#guard.accept(found.stamp);
    } finally {
      await this.#dropCopy();
    }
    this.#hasTables ||= !(await this.deps.read(isAdoptable));
    this.#guard.update();
  }

  /** AF-3: whether the database has the file's content. While it has no table, it adopts the file. */
  async #isCovered(stamp: string): Promise<boolean> {
    const { read, replicator } = this.deps;
    if (!this.#guard.wasGuarded && existsSync(markerOf(this.#file))) {
      await this.checkUnchanged(this.#file, this.#guard.mayGuard);
      return true;
    }
    if (stamp !== this.#copiedStamp) await this.#dropCopy();
    const identity = this.source ?? (await this.#identify());
    if (identity === undefined) return false;
    if (identity.isEmpty) return !this.#guard.wasGuarded;
    if (await read(isUnused)) await replicator.read("QUORUM");
    while (await read(isUnused)) await this.#tryToAdopt(stamp);
    return !(await this.differs(identity));
  }

  /** @returns undefined if the file is not a database, and so cannot be the original */
  #identify(): Promise<SourceIdentity | undefined> {
    return this.identify(this.#file).catch(async (error: unknown) => {
      if (Object(error).code === "CLOSED" || (await this.deps.read(isUnused))) throw error;
      return undefined;
    });
  }

  /** The log accepts one upload at a time, and no other file once that one is complete. */
  async #tryToAdopt(stamp: string): Promise<void> {
    const { replicator, timers } = this.deps;
    if (this.source === undefined) await this.#copy(stamp);
    try {
      if (this.source !== undefined) await this.send(this.source);
    } catch (error) {
      const isOvertaken = ["CONFLICT", "OVERLOADED", "COMMIT_UNKNOWN"];
      if (!(error instanceof ReplicationError && isOvertaken.includes(error.code))) throw error;
      await delay(timers, SQLITE_LIMITS.retryMs);
      await replicator.read("QUORUM");
    }
  }

  /** AF-2: without a guard file, a cluster that loses its disks would adopt the stale file again. */
  async #copy(stamp: string): Promise<void> {
    try {
      if (!this.deps.definition.isTrial) checkGuardable(this.#file);
    } catch (error) {
      throw invalid(
        `${this.#file} was not adopted, because it cannot become a guard file (${messageOf(error)}): make its directory writable, or copy it to a volume`,
      );
    }
    await this.copySource(this.#file);
    this.#copiedStamp = stamp;
  }

  async #dropCopy(): Promise<void> {
    if (this.source !== undefined) await removeDatabase(this.source.copy);
    this.source = undefined;
  }

  async #tryToStart(): Promise<void> {
    const { replicator, timers, read, commit, onWaiting } = this.deps;
    this.checkRefusal();
    // The first barrier gives this node the membership. The second shows whether a reported marker
    // comes from this cluster's own adoption.
    await replicator.read("QUORUM");
    if (!(await read(isNew))) return;
    const agreement = agreeOnSource(await this.survey.collect());
    await replicator.read("QUORUM");
    if (!(await read(isNew))) return;
    if (agreement.kind === "refused") return this.survey.refuse(agreement.reason);
    if (agreement.kind === "empty") return commit(["declare", STARTED_EMPTY, [], false]);
    if (agreement.kind === "adopt" && agreement.sender === replicator.nodeId() && this.source) {
      onWaiting(`${this.#file} is being adopted`);
      return this.send(this.source);
    }
    onWaiting(
      agreement.kind === "adopt" ? `${agreement.sender} is sending its file` : agreement.reason,
    );
    await delay(timers, SQLITE_LIMITS.retryMs);
  }
}

/**
 * An empty list of functions under this version, which no program can have, records the decision to
 * start empty. Every release can apply that command, and any member may send it.
 */
const STARTED_EMPTY = 0;

function isNew(connection: Connection): boolean {
  return !(STARTED_EMPTY in readMetadata(connection).functions) && isUnused(connection);
}

function isUnused(connection: Connection): boolean {
  return readMetadata(connection).adopted === null && isAdoptable(connection);
}

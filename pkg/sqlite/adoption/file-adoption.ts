import { existsSync } from "node:fs";
import { dirname } from "node:path";
import { messageOf } from "../../base/message-of.ts";
import { problemIf } from "../../replication/catalogue.ts";
import { ReplicationError } from "../../replication/errors.ts";
import type { HealthProblem } from "../../replication/problem.ts";
import { hasCode } from "../../runtime/node/system-error.ts";
import { delay } from "../../runtime/time.ts";
import { invalid } from "../errors.ts";
import type { Connection } from "../file/connection.ts";
import { removeDatabase } from "../file/files.ts";
import { readMetadata } from "../file/metadata.ts";
import { SQLITE_LIMITS } from "../limits.ts";
import { isBlank, type SourceIdentity } from "../scan/copy-source.ts";
import { isAdoptable } from "../writer/adopt.ts";
import { Adoption, type AdoptionDeps } from "./adoption.ts";
import { createdPastPreload, EXPORT_RECIPE } from "./guard/defects.ts";
import { attributesOf } from "./guard/file-attributes.ts";
import { checkGuardable, checkNotMounted, examinePath } from "./guard/guard-file.ts";
import { createEmptyFile, markerOf, PathGuard } from "./guard/path-guard.ts";
import { agreeOnSource } from "./source-agreement.ts";
import { NO_SOURCE } from "./source-survey.ts";

interface FileAdoptionDeps extends AdoptionDeps {
  readonly hasBackup?: boolean;
}

/**
 * Starts the database from the file that an application opens through the drivers. Unlike the option
 * `from`, that file may be missing on every member, and its path is guarded from then on.
 */
export class FileAdoption extends Adoption {
  readonly #file: string;
  readonly #guard: PathGuard;
  /** Why no database may start from this member's path. It can still join one that exists. */
  #unguardable: string | undefined;
  #wasCreatedByCommand = false;
  /** The stamp of the file when it was last copied. */
  #copiedStamp: string | undefined;
  #hasTables = false;
  #isSetUp = false;
  #hasOpened = false;
  #lastOpen: Promise<unknown> = Promise.resolve();

  constructor(deps: FileAdoptionDeps) {
    super(deps);
    const { definition, machine, logger } = deps;
    this.#file = definition.from as string;
    this.#guard = new PathGuard({
      file: this.#file,
      dataDir: dirname(dirname(machine.file)),
      isTrial: definition.isTrial === true,
      isSupervised: definition.isSupervised === true,
      hasBackup: deps.hasBackup === true,
      logger,
      hasTables: () => this.#hasTables,
      level: () => machine.format().level,
    });
  }

  override async prepare(): Promise<void> {
    const file = this.#file;
    const found = examinePath(file);
    const marker = found.kind === "guard" ? file : [markerOf(file)].find(existsSync);
    const attributes = found.kind === "guard" ? found.guard.attributes : undefined;
    if (marker !== undefined) this.survey.own = { checksum: null, marker, attributes };
    else if (!(await this.deps.read(isNew))) this.survey.own = NO_SOURCE;
    else {
      // An empty start needs no writable directory, but a mounted file is expected to keep the data.
      this.#unguardable = this.#whyUnguardable(
        found.kind === "file" ? checkGuardable : checkNotMounted,
      );
      if (this.#unguardable !== undefined) return;
      if (found.kind === "file") await this.#copy(found.stamp);
      else this.survey.own = NO_SOURCE;
    }
  }

  override async run(): Promise<void> {
    const { read, machine } = this.deps;
    while (await read(isNew)) await this.#tryToStart();
    this.#guard.history = await this.#historyId();
    await this.#learnAttributes();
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
    if (!this.#isSetUp) return [];
    const created = this.#wasCreatedByCommand && createdPastPreload(this.#file);
    return [
      ...super.problems(),
      ...this.#guard.problems(),
      ...problemIf("sqlite_file_created", created, { remedy: { text: EXPORT_RECIPE } }),
    ];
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
    if (this.#guard.isCurrent) return;
    if (machine.replacing !== undefined) return void machine.replacing.then(this.#onApplied);
    if (this.#hasTables && !this.#guard.mayGuard) return;
    try {
      this.#hasTables ||= !isAdoptable(machine.reader.connection);
      if (this.#hasTables) this.#guard.update();
    } catch {
      // The next open and the health report examine the path again, and report the cause.
    }
  };

  async #historyId(): Promise<string | undefined> {
    return (await this.deps.replicator.health()).history?.id ?? undefined;
  }

  /** `nornicctl sqlite leave` may run on a member that never had the original. */
  async #learnAttributes(): Promise<void> {
    if (!this.#guard.mayGuard || examinePath(this.#file).kind !== "nothing") return;
    if ((await this.deps.read(readMetadata)).adopted === null) return;
    const reports = [...(await this.survey.collect()).values()];
    const attributes = reports.find((report) => report?.attributes)?.attributes;
    this.#guard.attributes = attributes;
    this.survey.own = { ...NO_SOURCE, attributes };
  }

  async #reconcile(): Promise<void> {
    const found = examinePath(this.#file);
    try {
      // Before the first open, this may be a container's original, or a copy of the same template.
      const mayAccept = !this.#guard.wasGuarded || !this.#hasOpened;
      const isUnknown = found.kind === "file" && this.#guard.defectOf(found) !== undefined;
      if (isUnknown && mayAccept && (await this.#isCovered(found.stamp)))
        this.#guard.accept(found.stamp);
      if (found.kind === "guard" && this.#guard.mayGuard) await this.#dropTemplates(found.strays);
    } finally {
      await this.#dropCopy();
    }
    this.#hasTables ||= !(await this.deps.read(isAdoptable));
    this.#guard.update();
  }

  /** `[ -f app.db ] || cp template.db app.db` copies the adopted file into the guard at each start. */
  async #dropTemplates(strays: readonly string[]): Promise<void> {
    for (const stray of strays) {
      const identity = await this.identify(stray).catch(() => undefined);
      if (identity !== undefined && !(await this.differs(identity))) await removeDatabase(stray);
    }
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
    if (identity.isEmpty && this.#guard.wasGuarded) return false;
    if (isBlank(identity)) return true;
    const wasUnused = await read(isUnused);
    if (wasUnused) await replicator.read("QUORUM");
    while (await read(isUnused)) await this.#tryToAdopt(stamp);
    if (await this.differs(identity)) return false;
    if (wasUnused && this.#isSetUp) this.#reportCreation();
    return true;
  }

  /** The step that has created the file will find the guard at the next start. */
  #reportCreation(): void {
    const text = `[sqlite] ${createdPastPreload(this.#file)}: ${EXPORT_RECIPE}`;
    this.deps.logger.log("warn", "sqlite_file_created", text);
    this.#wasCreatedByCommand = true;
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
    if (this.source === undefined) {
      const unguardable = this.#whyUnguardable(checkGuardable);
      if (unguardable !== undefined) throw invalid(unguardable);
      await this.#copy(stamp);
    }
    try {
      if (this.source !== undefined) await this.send(this.source);
    } catch (error) {
      const isOvertaken = ["CONFLICT", "OVERLOADED", "COMMIT_UNKNOWN"];
      if (!(error instanceof ReplicationError && isOvertaken.includes(error.code))) throw error;
      await delay(timers, SQLITE_LIMITS.retryMs);
      await replicator.read("QUORUM");
    }
  }

  /** AF-2: without a guard, a cluster that loses its disks would adopt the stale file again. */
  #whyUnguardable(check: (file: string) => void): string | undefined {
    try {
      if (!this.deps.definition.isTrial) check(this.#file);
      return undefined;
    } catch (error) {
      const remedy = hasCode(error, "EBUSY")
        ? "mount the directory that holds it, instead of the single file"
        : "make its directory writable, or copy it to a volume";
      return `${this.#file} was not adopted, because it cannot become a guard (${messageOf(error)}): ${remedy}`;
    }
  }

  async #copy(stamp: string): Promise<void> {
    const source = await this.copySource(this.#file);
    const { checksum, header } = source;
    this.survey.own = isBlank(source)
      ? NO_SOURCE
      : { checksum, header, marker: null, attributes: attributesOf(this.#file) };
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
    if (this.#unguardable !== undefined) return this.survey.refuse(this.#unguardable, "INVALID");
    const agreement = agreeOnSource(await this.survey.collect());
    const isSender = agreement.kind === "adopt" && agreement.sender === replicator.nodeId();
    await replicator.read("QUORUM");
    if (!(await read(isNew))) return;
    if (agreement.kind === "refused") return this.survey.refuse(agreement.reason);
    if (agreement.kind === "empty") return commit(["declare", STARTED_EMPTY, [], false]);
    if (isSender && this.source) {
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

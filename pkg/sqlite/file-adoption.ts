import { existsSync, statSync, writeFileSync } from "node:fs";
import { ReplicationError } from "../replication/errors.js";
import { delay } from "../runtime/time.js";
import { Adoption } from "./adoption.js";
import type { Connection } from "./connection.js";
import { removeDatabase } from "./files.js";
import { SQLITE_LIMITS } from "./limits.js";
import { readMetadata } from "./metadata.js";
import { agreeOnSource } from "./source-agreement.js";
import { checkMarkerWritable, markerOf, writeMarker } from "./source-marker.js";
import { NO_SOURCE } from "./source-survey.js";
import { isAdoptable } from "./writer/adopt.js";

/**
 * Starts the database from the file that an application opens through the drivers. Unlike the option
 * `from`, that file may be missing on every member, and stays configured for the cluster's lifetime.
 */
export class FileAdoption extends Adoption {
  #lastOpen: Promise<unknown> = Promise.resolve();

  get #file(): string {
    return this.deps.definition.from as string;
  }

  override async prepare(): Promise<void> {
    const file = this.#file;
    if (existsSync(markerOf(file))) this.survey.own = { checksum: null, marker: markerOf(file) };
    else if (hasBytes(file) && (await this.deps.read(isNew))) {
      checkMarkerWritable(file);
      await this.copySource(file);
    } else this.survey.own = NO_SOURCE;
  }

  override async run(): Promise<void> {
    const { read, machine } = this.deps;
    const file = this.#file;
    while (await read(isNew)) await this.#tryToStart();
    if (hasBytes(file) && existsSync(markerOf(file))) await this.checkUnchanged(file);
    await this.#reconcile();
    const createOnceFilled = async (): Promise<void> => {
      if (await read(isAdoptable)) return;
      machine.feed.listeners.delete(onApplied);
      createPlaceholder(file);
    };
    const onApplied = (): void => void createOnceFilled().catch(() => {});
    machine.feed.listeners.add(onApplied);
    await createOnceFilled();
  }

  override beforeOpen(mayCreate: boolean): Promise<boolean> {
    const opened = this.#lastOpen.then(async () => {
      await this.#reconcile();
      if (mayCreate) createPlaceholder(this.#file);
      return existsSync(this.#file);
    });
    this.#lastOpen = opened.catch(() => {});
    return opened;
  }

  /** AF-3: adopts a file that has appeared while the database has no table, such as a template. */
  async #reconcile(): Promise<void> {
    const { read, replicator } = this.deps;
    const file = this.#file;
    try {
      if (!hasBytes(file) || existsSync(markerOf(file))) return;
      const identity = this.source ?? (await this.identify(file));
      if (identity.isEmpty) return;
      if (await read(isUnused)) await replicator.read("QUORUM");
      while (await read(isUnused)) await this.#tryToAdopt();
      if (await this.differs(identity)) {
        throw new ReplicationError(
          "CONFLICT",
          `${file} was not adopted, because the cluster already has another database: to keep that database, move the file away or create ${markerOf(file)}; to adopt the file, start all members on new data directories`,
        );
      }
      writeMarker(file);
    } finally {
      if (this.source !== undefined) await removeDatabase(this.source.copy);
      this.source = undefined;
    }
  }

  /** The log accepts one upload at a time, and no other file once that one is complete. */
  async #tryToAdopt(): Promise<void> {
    const { replicator, timers } = this.deps;
    checkMarkerWritable(this.#file);
    if (this.source === undefined) await this.copySource(this.#file);
    try {
      if (this.source !== undefined) await this.send(this.source);
    } catch (error) {
      const isOvertaken = ["CONFLICT", "OVERLOADED", "COMMIT_UNKNOWN"];
      if (!(error instanceof ReplicationError && isOvertaken.includes(error.code))) throw error;
      await delay(timers, SQLITE_LIMITS.retryMs);
      await replicator.read("QUORUM");
    }
  }

  override checkRefusal(): void {
    if (this.survey.refusal !== undefined) throw this.survey.refusal;
  }

  protected override describeDifference(file: string): string {
    return `${file} differs from the file that was adopted, and the replicated database lacks those changes: run every program that writes it with the preload, and move the file away`;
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

/** Creates an empty file, as SQLite does. Applications take a missing one for a new installation. */
function createPlaceholder(file: string): void {
  try {
    writeFileSync(file, "", { flag: "wx" });
  } catch {
    // The file exists, or its directory is missing or read-only. The node needs neither.
  }
}

function hasBytes(file: string): boolean {
  return (statSync(file, { throwIfNoEntry: false })?.size ?? 0) > 0;
}

/** The files of the application that `run` supervises, beside its database. */

import { outputSocket } from "../../../data-dir/layout.ts";
import { ListedPaths } from "../../../files/listed-paths.ts";
import { type OutputDeps, OutputService } from "../../../files/node/output-service.ts";
import type { FileInstance, FileService } from "../../../files/node/service.ts";
import type { UnlistedFiles } from "../../../files/node/unlisted.ts";
import { FILES_TOPIC, type FilesReport } from "../../../replication/client/cluster-application.ts";
import type { AnyReplicator } from "../../../replication/client/index.ts";
import {
  reportStateProblems,
  stateProblemsOf,
} from "../../../replication/client/state-problems.ts";
import type { Logger } from "../../../runtime/index.ts";
import { invalid } from "../../../sqlite/errors.ts";
import type { SqliteNode } from "../../../sqlite/node/sqlite-node.ts";
import type { SqliteMachine } from "../../../sqlite/replica/machine.ts";
import type { ApplicationSettings } from "../application-settings.ts";
import { refusalOfScript, scriptsOf } from "../entry-script.ts";
import { refuseListedGuards } from "./former-database.ts";
import { reportUnlistedFiles } from "./unlisted-files.ts";

interface NodeDeps {
  readonly node: SqliteNode;
  readonly machine: SqliteMachine;
  /** The database is set up. */
  readonly ready: Promise<void>;
}

/** The topic is a peer format. */
const SCAN_TOPIC = "files scan";
const SCAN_MS_MAX = 5_000;

/** Kept beside the replicator, where the admin routes find them. */
const registered = new WeakMap<object, ApplicationFiles>();

/** @returns undefined unless the node belongs to `run` */
export function applicationFilesOf(replicator: object): ApplicationFiles | undefined {
  return registered.get(replicator);
}

/** @throws ReplicationError `INVALID` if a listed path could have no effect, or holds what must not be logged */
export function checkListedPaths({ files }: ApplicationSettings, command: readonly string[]): void {
  const paths = new ListedPaths(files);
  const scripts = scriptsOf(command, files.directory);
  const refusal = scripts.map((one) => refusalOfScript(one, paths, files)).find(Boolean);
  if (refusal) throw invalid(refusal);
  refuseListedGuards(files);
}

export class ApplicationFiles {
  /** Undefined if no path is listed. */
  readonly service: FileService | undefined;
  readonly #unlisted: UnlistedFiles;
  readonly #replicator: AnyReplicator;
  /** Undefined if no output is held. */
  #outputDeps: OutputDeps | undefined;
  /** That of the latest instance. */
  #output: OutputService | undefined;

  private constructor(
    replicator: AnyReplicator,
    unlisted: UnlistedFiles,
    service: FileService | undefined,
  ) {
    this.service = service;
    this.#unlisted = unlisted;
    this.#replicator = replicator;
    registered.set(replicator, this);
    replicator.memberCalls.serve(SCAN_TOPIC, () => unlisted.scan());
    replicator.memberCalls.serve(
      FILES_TOPIC,
      (): FilesReport => ({
        status: service?.status,
        problems: stateProblemsOf(replicator).filter(({ code }) => code.startsWith("files_")),
      }),
    );
  }

  /** @throws ReplicationError `INVALID` if another member has a listed path */
  static async open(
    { node, machine, ready }: NodeDeps,
    { files: settings, config, isFilesAsync }: ApplicationSettings,
    logger: Logger,
    canList: boolean,
  ): Promise<ApplicationFiles> {
    const { replicator } = node;
    const usage = () => applicationFilesOf(replicator)?.service?.status;
    const unlisted = reportUnlistedFiles({ node, settings, logger, canList, usage });
    if (settings.listed.length === 0) return new ApplicationFiles(replicator, unlisted, undefined);
    for (const point of settings.mounted ?? [])
      logger.log("info", "file_mounted", `[files] ${point} is a read-only mount, and so is local`);
    const { FileService } = await import("../../../files/node/service.ts");
    const { sender } = node.connectionDeps;
    const socketFile = isFilesAsync ? undefined : outputSocket(config);
    const service = await FileService.open({
      settings,
      replicator,
      machine,
      sender,
      floor: node.floor,
      logger,
      socketFile,
    });
    ready.then(
      () => service.start(),
      () => {},
    );
    const files = new ApplicationFiles(replicator, unlisted, service);
    if (socketFile === undefined) return files;
    files.#outputDeps = { calls: service.calls, replicator, socketFile };
    reportStateProblems(replicator, () => files.#output?.problems() ?? []);
    return files;
  }

  /** Precedes the start of an instance. */
  holdOutput(term: number | undefined): OutputService | undefined {
    if (this.#outputDeps !== undefined && term !== undefined)
      this.#output = new OutputService(this.#outputDeps, term);
    return this.#output;
  }

  /** See `FileService.prepare`. Only `--instances all` has no term, and it refuses listed paths. */
  async prepare(term: number | undefined, signal: AbortSignal): Promise<void> {
    if (term !== undefined) await this.service?.prepare(term, signal);
  }

  /** @returns variables for the next instance's processes */
  watchUnlisted(): Record<string, string> {
    return this.#unlisted.watch();
  }

  onInstanceStarted(instance: FileInstance): void {
    this.service?.onInstanceStarted(instance);
  }

  moveObstacle(): Promise<string | undefined> {
    return this.#unlisted.moveObstacle();
  }

  /** See `FileService.settle`. */
  async settle(onProgress: () => void): Promise<void> {
    await Promise.all([this.service?.settle(onProgress), this.#unlisted.onInstanceEnded()]);
  }

  /** Looks for unlisted files now, on every member. */
  async scan(): Promise<void> {
    const replicator = this.#replicator;
    const isAlone = replicator.mode() === "standalone";
    await Promise.all([
      this.#unlisted.scan(),
      this.service?.refresh(),
      isAlone || replicator.memberCalls.call(null, SCAN_TOPIC, {}, SCAN_MS_MAX),
    ]);
  }
}

/** The files of the application that `run` supervises, beside its database. */

import { outputSocket } from "../../../data-dir/layout.ts";
import { ListedPaths } from "../../../files/listed-paths.ts";
import { Confinement } from "../../../files/node/confinement.ts";
import { type OutputDeps, OutputService } from "../../../files/node/output-service.ts";
import type { FileInstance, FileService } from "../../../files/node/service.ts";
import type { UnlistedFiles } from "../../../files/node/unlisted.ts";
import { differencesOf, type Listing, listUnlisted } from "../../../files/unlisted/differences.ts";
import { FILES_TOPIC, type FilesReport } from "../../../replication/client/cluster-application.ts";
import type { AnyReplicator } from "../../../replication/client/index.ts";
import {
  reportStateProblems,
  stateProblemsOf,
} from "../../../replication/client/state-problems.ts";
import type { HealthProblem } from "../../../replication/problem.ts";
import type { Logger } from "../../../runtime/index.ts";
import { invalid } from "../../../sqlite/errors.ts";
import { LoggedFiles } from "../../../sqlite/file/file-tables.ts";
import type { SqliteNode } from "../../../sqlite/node/sqlite-node.ts";
import type { SqliteMachine } from "../../../sqlite/replica/machine.ts";
import type { ApplicationSettings } from "../application-settings.ts";
import { refusalOfScript, scriptsOf } from "../entry-script.ts";
import { refuseListedGuards } from "./former-database.ts";
import { checkNamePatterns } from "./name-patterns.ts";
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
  readonly #confinement: Confinement;
  readonly #replicator: AnyReplicator;
  #instance: FileInstance | undefined;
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
    const fail = (cause: string): void => this.#instance?.fail(cause);
    this.#confinement = new Confinement({ policy: unlisted.policy, calls: service?.calls, fail });
    reportStateProblems(replicator, () => this.#confinement.problems());
    replicator.memberCalls.serve(SCAN_TOPIC, () => this.#examine());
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
    checkNamePatterns(
      settings,
      (at) => new LoggedFiles(machine.reader.connection).get(at)?.content !== undefined,
    );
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

  /** The last step before an instance. @param signal - aborts if none will start */
  async confine(signal: AbortSignal): Promise<void> {
    await this.#confinement.begin();
    if (signal.aborted) await this.#confinement.end();
    else signal.addEventListener("abort", () => void this.#confinement.end());
  }

  /** @returns the variables of the next instance, and what the kernel lets it write if it is restricted */
  watchUnlisted(): { variables: Record<string, string>; granted: readonly string[] | undefined } {
    const { granted, pinned } = this.#confinement.grants ?? {};
    return { variables: this.#unlisted.watch(pinned), granted };
  }

  onInstanceStarted(instance: FileInstance): void {
    this.#instance = instance;
    this.service?.onInstanceStarted(instance);
  }

  async moveObstacle(): Promise<string | undefined> {
    await this.#confinement.flush();
    return this.#unlisted.moveObstacle();
  }

  /** See `FileService.settle`. */
  async settle(onProgress: () => void): Promise<void> {
    try {
      await Promise.all([this.service?.settle(onProgress), this.#confinement.flush()]);
    } finally {
      await this.#confinement.end();
      this.#unlisted.unwatch();
    }
  }

  /**
   * Brings the problems of every member's files up to date.
   * @returns those that only a comparison of the members shows
   */
  async scan(): Promise<HealthProblem[]> {
    const replicator = this.#replicator;
    const isAlone = replicator.mode() === "standalone";
    const [own, others] = await Promise.all([
      this.#examine(),
      isAlone ? [] : replicator.memberCalls.call<Listing | null>(null, SCAN_TOPIC, {}, SCAN_MS_MAX),
      this.service?.refresh(),
    ]);
    const listings = [{ node: replicator.nodeId(), value: own }, ...others].flatMap((one) =>
      "value" in one && one.value ? [[one.node, one.value] as const] : [],
    );
    return differencesOf(new Map(listings));
  }

  async #examine(): Promise<Listing | null> {
    await this.#confinement.flush();
    this.#unlisted.refresh();
    const isAlone = this.#replicator.mode() === "standalone";
    return isAlone ? null : listUnlisted(this.#unlisted.policy.settings);
  }
}

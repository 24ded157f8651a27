import { existsSync, readdirSync, statSync, writeFileSync } from "node:fs";
import path from "node:path";
import { FILES } from "../../pkg/data-dir/layout.ts";
import { pathDefectIn, stateProblemsOf } from "../../pkg/replication/client/state-problems.ts";
import type { Logger } from "../../pkg/runtime/index.ts";
import type { Observation } from "../../pkg/supervisor/core/state.ts";
import type { Launcher } from "../../pkg/supervisor/instance.ts";
import type { ApplicationSettings } from "../../pkg/wiring/sqlite/application-settings.ts";
import type { ApplicationFiles } from "../../pkg/wiring/sqlite/node/application-files.ts";
import type { HostedNode } from "../../pkg/wiring/sqlite/node/application-node.ts";
import { ReleaseFiles } from "../../pkg/wiring/sqlite/node/release-files.ts";
import { ServedLists } from "../../pkg/wiring/sqlite/node/served-lists.ts";
import type { RunOptions } from "./command-line.ts";
import { CommandInstance } from "./instance.ts";
import { InstanceFacts } from "./instance-facts.ts";

interface LauncherDeps {
  readonly hosted: HostedNode;
  readonly files: ApplicationFiles;
  readonly settings: ApplicationSettings;
  readonly options: RunOptions;
  readonly logger: Logger;
  hasTables(): Promise<boolean>;
}

/** Starts the command of `run`, and keeps what this member knows of it in the data directory. */
export class CommandLauncher implements Launcher {
  /** The latest one. */
  instance: CommandInstance | undefined;
  readonly #deps: LauncherDeps;
  readonly #file: string | undefined;
  readonly #lists: ServedLists;
  readonly #release: ReleaseFiles | undefined;
  /** The path was defective before the instance started, and not just waiting for an adoption. */
  #hadDefect = false;

  constructor(deps: LauncherDeps) {
    this.#deps = deps;
    this.#file = deps.settings.definition.from;
    const { service } = deps.files;
    this.#lists = new ServedLists(deps.hosted, deps.settings.files);
    this.#release = service && new ReleaseFiles(service, deps.settings.config.dataDir);
  }

  get hasListened(): boolean {
    return existsSync(this.#local("application-listens"));
  }

  get hasJob(): boolean {
    const clients = this.#deps.hosted.clients.list();
    return clients.some(({ launch, usesDatabase }) => launch === undefined && usesDatabase);
  }

  get replacedSets(): readonly string[] | undefined {
    return this.#release?.replacedSets;
  }

  rememberServer(): void {
    try {
      writeFileSync(this.#local("application-listens"), "", { mode: 0o600 });
    } catch {
      // After a restart, this member learns it again from the others, or from its own instance.
    }
  }

  async prepare(term: number | undefined, signal: AbortSignal): Promise<void> {
    const { files, hosted } = this.#deps;
    // UP-8: an instance changes its files before any of its writes reaches the gate.
    await hosted.node.floor.pass({ signal });
    await this.#lists.admit(term, files.service, () => files.prepare(term, signal));
    await this.#release?.beforeInstance();
    this.#hadDefect = this.#defect() !== undefined && (await this.#deps.hasTables());
    await files.confine(signal);
  }

  start(term: number | undefined): CommandInstance {
    const { hosted, files, options, logger } = this.#deps;
    const facts = new InstanceFacts(this.#local("instance"), this.#file);
    const defect = (): Observation["defect"] => this.#defect();
    const { variables, granted } = files.watchUnlisted();
    this.#release?.onInstanceStarted();
    this.instance = new CommandInstance(
      { clients: hosted.clients, files, options, logger, facts, variables, granted, defect },
      term,
    );
    files.onInstanceStarted(this.instance);
    return this.instance;
  }

  moveObstacle(): Promise<string | undefined> {
    return this.#deps.files.moveObstacle();
  }

  onSettled(isLogged: boolean): void {
    this.#release?.onInstanceEnded(isLogged && this.#deps.hosted.node.replicator.isLeader());
  }

  /** A file that the instance has written has data that no other member has, so the instance stays. */
  #defect(): Observation["defect"] {
    const cause = pathDefectIn(stateProblemsOf(this.#deps.hosted.node.replicator))?.cause;
    if (cause === undefined) return undefined;
    const file = this.#file ?? "";
    const stats = existsSync(file) ? statSync(file, { throwIfNoEntry: false }) : undefined;
    const isDeleted = !(stats?.isDirectory() ? readdirSync(file).length : stats?.size);
    return { cause, isOfMember: this.#hadDefect || isDeleted };
  }

  #local(name: string): string {
    return path.join(this.#deps.settings.config.dataDir, FILES.local, name);
  }
}

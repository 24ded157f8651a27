import { closeSync, mkdirSync, openSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { messageOf } from "../../../pkg/base/message-of.ts";
import { sh } from "../../../pkg/base/shell.ts";
import { withPreload } from "../../../pkg/wiring/sqlite/preload-option.ts";
import { type Environment, LocalCluster, loopback } from "../launcher/index.ts";
import { type Listening, type ProcessHandle, spawnCommand } from "../launcher/server-process.ts";
import type { Controlled } from "./control.ts";
import { Links } from "./links.ts";
import { type Application, obstacleToCopies, updateCopy } from "./member-directory.ts";
import type { NodeInfo } from "./node-status.ts";
import { DEFAULT_PRIMARY_REGION, type Plan, type PlannedNode } from "./plan.ts";

/** A node that has not shut down after this time is killed. */
const STOP_MS_MAX = 12_000;

/** One start of a node. */
interface Run {
  readonly process: ProcessHandle;
  listening?: Listening;
  exit?: string;
  /** The launcher has sent it a signal. */
  isStopped?: boolean;
}

/** Adds `nornic-replication/register` if the program has a SQLite file to replicate. */
function preloaded(environment: Environment): Environment {
  if (!process.env.NORNICDB_SQLITE_FILE) return environment;
  return { ...environment, NODE_OPTIONS: withPreload(environment.NODE_OPTIONS) };
}

/** Owns the processes of a plan. It never restarts one by itself. */
export class Supervisor implements Controlled {
  readonly #plan: Plan;
  readonly #print: (line: string) => void;
  readonly #cluster: LocalCluster;
  readonly #links: Links;
  readonly #runs = new Map<string, Run>();
  #isClosing = false;
  /** Defined if each member works in its own copy of it. */
  #application: Application | undefined;

  constructor(plan: Plan, print: (line: string) => void) {
    this.#plan = plan;
    this.#print = print;
    this.#links = new Links(plan.dataDir);
    // A witness has no mode, and the other nodes get theirs from the topology.
    const { NORNICDB_CLUSTER_MODE: _mode, ...inherited } = process.env;
    this.#cluster = new LocalCluster({
      topology: plan.topology,
      addresses: new Map(plan.nodes.map(({ id, clusterPort }) => [id, loopback(clusterPort)])),
      directory: plan.dataDir,
      environment: (id) => this.#planned(id).environment,
      process: {
        program: fileURLToPath(new URL("../cmd/nornicd/main.js", import.meta.url)),
        inherited,
      },
    });
  }

  /** Writes each node's settings to `NODE.env`, which a shell reads for `nornicctl`. */
  writeSettings(defaults: Environment = {}): void {
    for (const { id } of this.#plan.nodes) {
      const settings = Object.entries({ ...defaults, ...this.#cluster.environmentOf(id) });
      const text = settings.map(([name, value = ""]) => sh`${name}=${value}\n`).join("");
      writeFileSync(path.join(this.#plan.dataDir, `${id}.env`), text, { mode: 0o600 });
    }
  }

  list(): NodeInfo[] {
    return this.#plan.nodes.map(({ id, region, clusterPort, url, environment }) => {
      const { process: child, listening, exit } = this.#runs.get(id) ?? {};
      return {
        id,
        region,
        clusterPort,
        url: listening?.http ?? url,
        port: environment.PORT,
        bolt: listening?.bolt ?? undefined,
        sql: listening?.sql ?? undefined,
        pid: child?.process.pid,
        exit,
      };
    });
  }

  /** Whether the node has exited without a command of the launcher. */
  hasCrashed(id: string): boolean {
    const run = this.#runs.get(id);
    return run?.exit !== undefined && !run.isStopped;
  }

  async startAll(): Promise<void> {
    for (const { id } of this.#plan.nodes) this.#links.reset(id);
    if (this.#plan.isSupervised) this.#chooseDirectories();
    await Promise.all(this.#plan.nodes.map(({ id }) => this.#start(id)));
  }

  kill(id: string): Promise<void> {
    return this.#stop(id, "SIGKILL");
  }

  async restart(id: string): Promise<void> {
    const previous = this.#runs.get(id);
    await this.#stop(id, "SIGTERM");
    // Of two concurrent restarts, only the first starts a process.
    if (!this.#isClosing && this.#runs.get(id) === previous) await this.#start(id);
  }

  async close(signal: NodeJS.Signals): Promise<void> {
    this.#isClosing = true;
    await Promise.all(this.#plan.nodes.map(({ id }) => this.#stop(id, signal)));
  }

  async #stop(id: string, signal: NodeJS.Signals): Promise<void> {
    const run = this.#runs.get(id);
    if (run === undefined || run.exit !== undefined) return;
    run.isStopped = true;
    const deadline = setTimeout(() => void run.process.kill("SIGKILL"), STOP_MS_MAX);
    await Promise.allSettled([run.process.kill(signal)]);
    clearTimeout(deadline);
  }

  /** Does not wait for the user's program, which may open its node only at its first request. */
  async #start(id: string): Promise<void> {
    const { command } = this.#planned(id);
    if (command.length === 0) return this.#startServer(id);
    const ofLinks = this.#links.environmentOf(id);
    const environment = {
      ...this.#cluster.environmentOf(id),
      ...(this.#plan.isSupervised ? ofLinks : preloaded(ofLinks)),
      NORNIC_LAUNCHER_PRIMARY_REGION: DEFAULT_PRIMARY_REGION,
      NORNIC_TRIAL: "1",
    };
    const copy = this.#application && path.join(this.#plan.dataDir, `${id}.app`);
    if (this.#application && copy) updateCopy(this.#application, copy);
    this.#track(
      id,
      spawnCommand(command, environment, (line) => this.#print(`${id} | ${line}`), copy),
    );
  }

  #chooseDirectories(): void {
    const { dataDir, nodes } = this.#plan;
    const command = nodes[0]?.command.slice(nodes[0].command.indexOf("--") + 1) ?? [];
    const application = { directory: process.cwd(), dataDir, command, env: process.env };
    const obstacle = obstacleToCopies(application);
    if (obstacle === undefined) this.#application = application;
    this.#print(
      obstacle === undefined
        ? `each node runs in its own copy of this directory, ${path.join(dataDir, "NODE.app")}`
        : `the nodes share this directory, so a failover here loses no file: ${obstacle}`,
    );
  }

  /** @throws Error with the end of the log if the server exits before it listens */
  async #startServer(id: string): Promise<void> {
    mkdirSync(this.#cluster.folder(id), { recursive: true });
    const logFile = path.join(this.#cluster.folder(id), "nornicd.log");
    const stderr = openSync(logFile, "a");
    const spawned = this.#cluster.spawn(id, { stderr, environment: this.#links.environmentOf(id) });
    closeSync(stderr);
    const run = this.#track(id, spawned);
    try {
      run.listening = (await spawned.ready).listening;
    } catch {
      if (run.isStopped) return;
      const tail = readFileSync(logFile, "utf8").trimEnd().split("\n").slice(-5).join("\n");
      throw new Error(`${id} exited before it was listening; ${logFile} ends with:\n${tail}`);
    }
  }

  #track(id: string, child: ProcessHandle): Run {
    const run: Run = { process: child };
    this.#runs.set(id, run);
    child.exited.then(
      ({ code, signal }) => {
        run.exit = signal ?? `exit ${code}`;
      },
      (error: unknown) => {
        run.exit = messageOf(error);
      },
    );
    return run;
  }

  #planned(id: string): PlannedNode {
    const node = this.#plan.nodes.find((one) => one.id === id);
    if (node === undefined) throw new RangeError(`this launcher has no node ${id}`);
    return node;
  }
}

import { SERVICE_LIMITS } from "../../../admin/limits.ts";
import { authenticationOf, reloadTokens } from "../../../admin/listeners/authentication.ts";
import { clientTlsOf, renewedClientTls } from "../../../admin/listeners/client-tls.ts";
import { originPolicyOf } from "../../../admin/listeners/origin-policy.ts";
import type { MemoryMonitor } from "../../../admin/memory/memory-monitor.ts";
import { monitorProcess, planOfBudget } from "../../../admin/memory/process-budget.ts";
import { runChecks } from "../../../admin/monitoring/health-checks.ts";
import { readAvailability } from "../../../admin/read-availability.ts";
import { formatHostPort } from "../../../config/address.ts";
import type { Config } from "../../../config/index.ts";
import type { HranaNode } from "../../../hrana/context.ts";
import { limitsWithin } from "../../../hrana/limits.ts";
import { HranaServer } from "../../../hrana/server.ts";
import { applicationOf } from "../../../replication/client/application-status.ts";
import { reportStateProblems } from "../../../replication/client/state-problems.ts";
import { explainAddressError } from "../../../replication/listen-error.ts";
import type { Address, Metrics } from "../../../runtime/index.ts";
import { processMemoryPlan } from "../../../runtime/node/process-memory.ts";
import { heapLimitBytes } from "../../../runtime/node/thread-limits.ts";
import { threadProgram } from "../../../runtime/node/threads.ts";
import { ReaderProcesses } from "../../../sqlite/listener/reader-process/reader-processes.ts";
import { SqliteNode, type SqliteNodeDeps } from "../../../sqlite/node/sqlite-node.ts";
import {
  type SecretWatcher,
  secretDigests,
  watchSecretFiles,
} from "../../settings/secret-files.ts";
import { ReplicatedFlags } from "./flag-store.ts";
import { listenerReads } from "./listener-reads.ts";

/** The rest of the memory budget is for the processes that run queries. */
const OWN_SHARE = 5 / 8;

/** A SQLite node with a Hrana listener in the same thread. */
export class ServingNode extends SqliteNode {
  hranaUrl: string | undefined;
  listener: HranaServer | undefined;
  readonly #deps: SqliteNodeDeps;
  readonly #config: Config;
  readonly #address: Address;
  readonly #metrics: Metrics | undefined;
  #monitor: MemoryMonitor | undefined;
  #watcher: SecretWatcher | undefined;
  #isStarting = true;
  #listenerClosed: Promise<void> | undefined;

  constructor(deps: SqliteNodeDeps, config: Config, address: Address, metrics?: Metrics) {
    super(deps);
    this.#deps = deps;
    this.#config = config;
    this.#address = address;
    this.#metrics = metrics;
  }

  /** Listens first, so that an unusable address fails the start before the setup changes anything. */
  override async start(): Promise<void> {
    const { feed } = this.#deps.machine;
    // The node also stops without `close`: in a failed start, and through its replicator.
    feed.listeners.add(() => feed.isClosed && void this.#closeListener());
    await this.#listen();
    await super.start();
    this.#isStarting = false;
  }

  override async close(): Promise<void> {
    await this.#closeListener();
    await super.close();
  }

  async #listen(): Promise<void> {
    const config = this.#config;
    const address = this.#address;
    const digests = secretDigests(config);
    const authentication = authenticationOf(config, ["hrana"]);
    let tls = clientTlsOf(config);
    const program = threadProgram("sqlite-reader-worker", import.meta.url);
    // In an application, the budget limits the listener and its readers, but not the process.
    const ofProcess = processMemoryPlan();
    const plan = ofProcess ?? planOfBudget(config.memoryBytes, false, this.#deps.logger);
    this.#monitor = ofProcess && monitorProcess(OWN_SHARE * ofProcess.budgetBytes, this.#deps);
    const readers = new ReaderProcesses({
      ...this.#deps,
      file: this.path,
      program,
      timeoutMs: config.query.timeoutMs,
      processesMax: plan?.workersMax,
      heapMib: plan && Math.floor(plan.budgetBytes / 4 / 2 ** 20),
      resultRoom: () => server.resultRoom,
    });
    this.#deps.machine.otherReaders.add(readers);
    const server: HranaServer = new HranaServer({
      ...this.#deps,
      ...originPolicyOf(config),
      ...this.#nodeOf(readers),
      slowQueryMs: config.query.slowThresholdMs,
      limits: limitsWithin(heapLimitBytes(), plan?.budgetBytes),
      makeRoom: this.#monitor?.makeRoom,
      address,
      authentication,
      tls,
      nodeId: config.nodeId ?? "this node",
      trustedProxies: config.http.trustedProxies,
    });
    if (this.#metrics) server.streams.recordIn(this.#metrics);
    const bound = await server.listen().catch(explainAddressError("hrana"));
    const url = `${tls ? "https" : "http"}://${formatHostPort(bound)}`;
    this.listener = server;
    this.hranaUrl = url;
    const logger = this.#deps.logger.child({ component: "hrana" });
    const watching = {
      ...this.#deps,
      logger,
      digests,
      reloadTokens: () => reloadTokens(server.authenticator, config),
    };
    this.#watcher = watchSecretFiles(config, watching, () => {
      const renewed = renewedClientTls(config, tls);
      server.reload(authenticationOf(config, ["hrana"]), renewed);
      tls = renewed;
    });
    reportStateProblems(this.#deps.replicator, this.#watcher.problems);
    logger.log("info", "hrana_listening", "The listener for libSQL clients is open", {
      url,
    });
  }

  #nodeOf(readers: ReaderProcesses): HranaNode {
    const { replicator, machine, timers } = this.#deps;
    const { mode } = this.#config;
    const reads = listenerReads(this.#deps, this.#config, readers, this.readsOn(readers));
    const sources = {
      replicator,
      timers,
      storage: machine,
      limits: SERVICE_LIMITS,
      workers: { stuckReason: () => this.pendingSetup() ?? null },
    };
    return {
      source: { connect: (options) => this.connectWith(reads, options) },
      probed: {
        health: () => replicator.health(),
        checks: (names) => runChecks(names, sources),
        canRead: readAvailability(this.#config, replicator),
        application: () => applicationOf(replicator),
      },
      isStarting: () => this.#isStarting,
      flagStore: new ReplicatedFlags(this.#deps, (changes) => this.writeClientFlags(changes)),
      members: mode === "standalone" ? undefined : replicator,
    };
  }

  #closeListener(): Promise<void> | undefined {
    this.#watcher?.close();
    this.#monitor?.stop();
    this.#listenerClosed ??= this.listener?.close();
    return this.#listenerClosed;
  }
}

import { type Config, loadConfig } from "../../../pkg/config/index.ts";
import type { Logger } from "../../../pkg/runtime/index.ts";
import {
  type NodeTime,
  ProcessNetwork,
  type SeededRandom,
  SimDisk,
  type SimNetwork,
} from "../../../pkg/simulation/index.ts";
import type { ApplicationNode } from "../../../pkg/state-machine/index.ts";
import { openStateMachineOn } from "../../../pkg/wiring/open-state-machine.ts";
import type { SimulationFailureKind } from "../simulation.ts";
import type { Definition } from "./instance.ts";
import type { Recording } from "./recording.ts";
import type { RunContext } from "./run-context.ts";
import { createSandbox } from "./simulated-globals.ts";

/**
 * Log events that always indicate a bug, whatever faults were injected, each mapped to the kind of
 * simulation failure to report.
 */
const FAILURES: Readonly<Record<string, SimulationFailureKind>> = {
  apply_not_deterministic: "nondeterminism",
  replica_differs: "nondeterminism",
  snapshot_incomplete: "snapshot",
  node_failed: "replication",
  log_lost: "replication",
  storage_lost: "replication",
  state_overruled: "replication",
  snapshot_corrupt: "replication",
};

export interface SimProcess {
  readonly clock: NodeTime;
  readonly network: ProcessNetwork;
  /**
   * Resolves when the simulated process crashes. Callers need it because calls pending in that
   * process never settle.
   */
  readonly crashed: PromiseWithResolvers<undefined>;
  /** Set once the node has started. */
  node?: ApplicationNode<object, unknown, unknown>;
}

export interface SimHostDeps {
  readonly context: RunContext;
  readonly recording: Recording;
  readonly network: SimNetwork;
}

/** A host with its disk, on which the process of one node is started and crashed. */
export class SimHost {
  readonly name: string;
  process: SimProcess | undefined;
  readonly #deps: SimHostDeps;
  readonly #config: Config;
  readonly #random: SeededRandom;
  readonly #disk: SimDisk;
  #release: Definition;
  #starts = 0;

  constructor(name: string, env: Readonly<Record<string, string>>, deps: SimHostDeps) {
    this.name = name;
    this.#deps = deps;
    this.#release = deps.context.options.previous ?? deps.context.options.machine;
    this.#config = loadConfig({ env }).config;
    this.#random = deps.context.random.fork(`host-${name}`);
    this.#disk = new SimDisk({ time: deps.context.time, random: this.#random.fork("disk") });
    this.#disk.syncDelayMs = this.#random.pick([0, 1, 5, 30]);
  }

  start(): void {
    if (this.process !== undefined) return;
    const { context, recording } = this.#deps;
    this.#starts += 1;
    const random = this.#random.fork(`process-${this.#starts}`);
    const clock = context.time.clock({ skewMs: random.between(-500, 500) });
    const network = new ProcessNetwork(this.#deps.network.host(this.name), clock);
    const process: SimProcess = { clock, network, crashed: Promise.withResolvers() };
    this.process = process;
    const system = { clock, timers: clock, random, fileSystem: this.#disk, network };
    const definition = recording.instrument(
      this.name,
      this.#release,
      createSandbox(context.options.globals, clock, random.fork("app")),
    );
    context.log(`${this.name} starts`);
    // An exception is a finding of the simulation, so no node recovers from it.
    const strict = { ...definition, onException: "stop" } as const;
    openStateMachineOn(system, strict, this.#config, { logger: this.#logger(process) }).then(
      (node) => {
        process.node = node;
      },
      (error: Error) => {
        if (this.process !== process) return;
        context.fail("replication", `node ${this.name} does not start: ${error.message}`, error);
      },
    );
  }

  /** Stops the process, cleanly or not, and starts another release. */
  async deploy(release: Definition): Promise<void> {
    const { context } = this.#deps;
    const { process } = this;
    const how = this.#random.pick(["close", "kill", "power failure"] as const);
    context.log(
      `${this.name} gets the ${release === context.options.machine ? "new" : "previous"} release`,
    );
    this.#release = release;
    if (how === "close") await Promise.race([process?.node?.close(), process?.crashed.promise]);
    if (this.process === process) this.crash(how === "close" ? "kill" : how);
    await context.sleep(20, 1_000);
    this.start();
  }

  /** A power failure also loses or tears unsynced writes, and sends no TCP resets. */
  crash(how: "kill" | "power failure"): void {
    const { process, name } = this;
    if (process === undefined) return;
    const { context, network } = this.#deps;
    context.log(`${name} crashes: ${how}`);
    context.totals.crashes += 1;
    this.process = undefined;
    process.clock.halt();
    process.network.end();
    if (how === "kill") {
      this.#disk.kill();
      network.killHost(name);
    } else {
      this.#disk.crash();
      network.vanishHost(name);
    }
    process.crashed.resolve(undefined);
  }

  #logger(process: SimProcess): Logger {
    const { context } = this.#deps;
    const logger: Logger = {
      log: (level, event, message, fields = {}) => {
        if (level === "debug" || this.process !== process) return;
        const line = `${message} ${JSON.stringify(fields)}`;
        context.log(`${this.name}: ${line}`);
        if (event === "snapshot_saved") context.totals.snapshotsSaved += 1;
        if (event === "snapshot_received") context.totals.snapshotsTransferred += 1;
        const kind = FAILURES[event];
        if (kind !== undefined) context.fail(kind, `node ${this.name}: ${line}`);
      },
      child: () => logger,
    };
    return logger;
  }
}

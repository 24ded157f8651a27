import { ReplicationError } from "../../../pkg/replication/errors.ts";
import { REJECTION_CODES } from "../../../pkg/state-machine/definition.ts";
import { versionOf } from "./instance.ts";
import type { RunContext } from "./run-context.ts";
import type { SimHost } from "./sim-host.ts";
import { createSandbox } from "./simulated-globals.ts";

const CLIENTS = 3;
const ATTEMPT_TIMEOUT_MS = 1_500;
/** Simulated time after which a command is considered stuck. Injected faults last only seconds. */
const COMMAND_TIMEOUT_MS = 300_000;

/** Clients that send commands to random nodes and retry under the same request id. */
export class Workload {
  /**
   * The JSON result of each acknowledged command, by request id. An undefined result is stored as
   * an empty string.
   */
  readonly acknowledged = new Map<string, string>();
  /** Requests that `validate` rejected in a retry. An earlier attempt may have been applied. */
  readonly undecided = new Set<string>();
  readonly #attempted = new Set<string>();
  readonly #context: RunContext;
  readonly #hosts: readonly SimHost[];
  readonly #generate: () => unknown;
  #sent = 0;
  #version: number;

  constructor(context: RunContext, hosts: readonly SimHost[]) {
    this.#context = context;
    this.#hosts = hosts;
    const random = context.random.fork("commands");
    const sandbox = createSandbox(context.options.globals, context.time, random);
    this.#generate = () => sandbox(() => context.options.command(random, this.version));
    this.#version = versionOf(context.options.previous ?? context.options.machine);
  }

  /** The highest version that has come into force on any node. */
  get version(): number {
    const versions = this.#hosts.map(({ process }) => process?.node?.version ?? 0);
    this.#version = Math.max(this.#version, ...versions);
    return this.#version;
  }

  /** Sends commands until `total` have completed since the run began. */
  async run(total: number, pauseMsMax = 300): Promise<void> {
    await Promise.all(Array.from({ length: CLIENTS }, () => this.#runClient(total, pauseMsMax)));
  }

  async #runClient(total: number, pauseMsMax: number): Promise<void> {
    const context = this.#context;
    while (this.#sent < total && context.failure === undefined) {
      this.#sent += 1;
      const requestId = `request-${this.#sent}`;
      const command = this.#generate();
      const deadlineMs = context.time.monotonicMs() + COMMAND_TIMEOUT_MS;
      while (!(await this.#attempt(command, requestId))) {
        if (context.time.monotonicMs() > deadlineMs) {
          context.fail(
            "replication",
            `${requestId} did not complete: the cluster does not recover`,
          );
        }
        await context.sleep(20, 200);
      }
      await context.sleep(0, pauseMsMax);
    }
  }

  /**
   * Sends the command once, to a random node.
   * @returns true if the command was acknowledged, was rejected or failed the simulation; false if
   * it must be retried
   */
  async #attempt(command: unknown, requestId: string): Promise<boolean> {
    const context = this.#context;
    const { name, process } = context.random.pick(this.#hosts);
    if (process?.node === undefined) return false;
    const log = (outcome: string) =>
      context.log(`${requestId} through ${name}: ${JSON.stringify(command)} -> ${outcome}`);
    const isRetry = this.#attempted.has(requestId);
    this.#attempted.add(requestId);
    try {
      const applying = process.node.apply(command, { requestId, timeoutMs: ATTEMPT_TIMEOUT_MS });
      const receipt = await Promise.race([applying, process.crashed.promise]);
      if (receipt === undefined) return false;
      const result = JSON.stringify(receipt.result) ?? "";
      this.acknowledged.set(requestId, result);
      context.totals.applied += 1;
      log(`entry ${receipt.index} ${result}`);
      return true;
    } catch (error) {
      if (!(error instanceof ReplicationError)) throw error;
      if (error.details.field === "command" || error.details.committed !== undefined) {
        context.fail("exception", error.message);
        return true;
      }
      log(error.code);
      if (isRetry && error.details.field === "validate") this.undecided.add(requestId);
      const isRejected = REJECTION_CODES.some((code) => code === error.code);
      if (isRejected) context.totals.rejected += 1;
      return isRejected;
    }
  }
}

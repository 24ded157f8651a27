import { ReplicationError } from "../../../pkg/replication/errors.js";
import { REJECTION_CODES } from "../../../pkg/state-machine/definition.js";
import type { RunContext } from "./run-context.js";
import type { SimHost } from "./sim-host.js";
import { createSandbox } from "./simulated-globals.js";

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
  readonly #context: RunContext;
  readonly #hosts: readonly SimHost[];
  readonly #generate: () => unknown;
  #sent = 0;

  constructor(context: RunContext, hosts: readonly SimHost[]) {
    this.#context = context;
    this.#hosts = hosts;
    const random = context.random.fork("commands");
    const sandbox = createSandbox(context.time, random);
    this.#generate = () => sandbox(() => context.options.command(random));
  }

  async run(): Promise<void> {
    await Promise.all(Array.from({ length: CLIENTS }, () => this.#runClient()));
  }

  async #runClient(): Promise<void> {
    const context = this.#context;
    while (this.#sent < context.options.commands && context.failure === undefined) {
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
      await context.sleep(0, 300);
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
      const isRejected = REJECTION_CODES.some((code) => code === error.code);
      if (isRejected) context.totals.rejected += 1;
      return isRejected;
    }
  }
}

import { setTimeout as sleep } from "node:timers/promises";
import { once } from "../../pkg/base/index.js";
import { isListening } from "../../pkg/runtime/node/listening-port.js";
import type { ProcessGroup } from "../../pkg/runtime/node/process-group.js";
import type { Exit } from "../../pkg/supervisor/core/state.js";
import type { Instance } from "../../pkg/supervisor/supervisor.js";
import type { HostedNode } from "../../pkg/wiring/sqlite/node/application-node.js";
import { describeExit, startCommand } from "./start-command.js";

/** A check costs milliseconds of CPU time, so the interval grows with the age of the instance. */
const PORT_POLL = { minMs: 100, maxMs: 2_000, shareOfAge: 1 / 20 };

/** One start of the command: its processes, and their launch on the node. */
export class CommandInstance implements Instance {
  readonly exited: Promise<Exit>;
  readonly gone: Promise<void>;
  readonly fence: () => Promise<void>;
  readonly blockedMs: () => number;
  pendingCause: string | undefined;
  readonly #processes: ProcessGroup;
  #hasExited = false;

  constructor({ clients }: HostedNode, command: readonly string[], term: number | undefined) {
    const launch = clients.launch(term === undefined ? undefined : { term });
    this.#processes = startCommand(command, launch.env);
    this.exited = this.#processes.exited.then((exit) => {
      this.#hasExited = true;
      return { isSuccess: "code" in exit && exit.code === 0, text: describeExit(exit) };
    });
    this.gone = this.#processes.gone;
    this.fence = once(() => launch.end());
    this.blockedMs = () =>
      Math.max(0, ...clients.list().map((one) => (one.launch === launch ? one.blockedMs : 0)));
    // Some frameworks also accept the path of a socket in PORT.
    const port = Number(process.env.PORT);
    if (Number.isInteger(port) && port > 0 && port < 2 ** 16) void this.#watchPort(port);
  }

  signal(signal: NodeJS.Signals): void {
    this.#processes.signal(signal);
  }

  async #watchPort(port: number): Promise<void> {
    const cause = `the application does not accept connections on PORT (${port})`;
    this.pendingCause = cause;
    const { minMs, maxMs, shareOfAge } = PORT_POLL;
    const startMs = performance.now();
    while (!this.#hasExited) {
      const isOpen = await isListening(port);
      this.pendingCause = isOpen ? undefined : cause;
      const ageMs = performance.now() - startMs;
      await sleep(isOpen ? maxMs : Math.min(minMs + ageMs * shareOfAge, maxMs));
    }
  }
}

import type { NodeClient } from "../remote/node-client.ts";
import { DRIVERS, NO_RESPONSE, type Response } from "../remote/protocol.ts";
import { pipeFiles } from "../writer/pipe/messages.ts";
import { DRIVER_LIMITS } from "./limits.ts";
import { PipeClient } from "./pipe/pipe-client.ts";
import { callThrough, tellThrough } from "./pipe/session-pipe.ts";
import type { DriverCall, PipeTarget } from "./protocol.ts";

export interface NodeChannelDeps {
  readonly client: NodeClient;
  readonly pipeDirectory: string;
  /** The process belongs to a launch of `run`. */
  readonly isLaunched?: boolean;
}

/** In the application's thread: sends each call to the link thread, or through a pipe. */
export class NodeChannel {
  readonly #deps: NodeChannelDeps;
  readonly #pipes = new Map<PipeTarget, PipeClient | undefined>();
  /** Until the thread asks for the pipe to the sessions, which a short script does not need. */
  #callsLeft: number;

  constructor(deps: NodeChannelDeps) {
    this.#deps = deps;
    this.#callsLeft = deps.isLaunched ? DRIVER_LIMITS.callsBeforePipe : Number.POSITIVE_INFINITY;
  }

  block(...call: DriverCall): Response {
    const [method] = call;
    this.#callsLeft -= 1;
    if (this.#callsLeft === 0) this.#open("sessions");
    // The link must know every handle, and when to stop.
    const isForLink = method === "open" || method === "close" || method === "stop";
    const pipe = isForLink ? undefined : this.#pipes.get("sessions");
    return (pipe && callThrough(pipe, call)) ?? this.#deps.client.sendBlocking(DRIVERS, ...call);
  }

  send(...call: DriverCall): Promise<Response> {
    return this.#deps.client.send(DRIVERS, ...call);
  }

  /** Sends a call without waiting for its response. It precedes the later calls of its handle. */
  tell(...call: DriverCall): void {
    const pipe = this.#pipes.get("sessions");
    if (pipe !== undefined && tellThrough(pipe, call)) return;
    this.tellLink(...call);
  }

  tellLink(...[method, args]: DriverCall): void {
    this.#deps.client.post({ kind: "call", id: NO_RESPONSE, target: DRIVERS, method, args });
  }

  /** Call before a handle awaits its calls. These could overtake the calls in a pipe. */
  useOnlyLink(): void {
    const pipe = this.#pipes.get("sessions");
    this.#callsLeft = Number.POSITIVE_INFINITY;
    // Its response shows that the node has read the pipe.
    if (pipe !== undefined) callThrough(pipe, ["close", [NO_RESPONSE]]);
    this.#close("sessions");
  }

  /** @returns undefined if the node cannot create one */
  writerPipe(): PipeClient | undefined {
    if (this.#pipes.get("writer")?.isBroken) this.#close("writer");
    if (!this.#pipes.has("writer")) this.#open("writer");
    return this.#pipes.get("writer");
  }

  /** A pipe may hold an unread response. The node reads the old pipe while it creates the new one. */
  replacePipes(): void {
    const targets = [...this.#pipes.keys()];
    this.onDisconnected();
    for (const target of targets) this.#open(target);
  }

  onDisconnected(): void {
    this.#close("writer");
    this.#close("sessions");
  }

  #open(target: PipeTarget): void {
    const name = this.block("pipe", [target]).value as string | undefined;
    try {
      this.#pipes.set(
        target,
        name ? new PipeClient(pipeFiles(this.#deps.pipeDirectory, name)) : undefined,
      );
    } catch {
      // Its node has gone meanwhile, or this process has no descriptor left.
      this.#pipes.set(target, undefined);
    }
  }

  #close(target: PipeTarget): void {
    const pipe = this.#pipes.get(target);
    this.#pipes.delete(target);
    pipe?.close();
  }
}

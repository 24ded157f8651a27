import { readSync, writeSync } from "node:fs";
import type { Socket } from "node:net";
import { StringDecoder } from "node:string_decoder";
import { messageOf } from "../../base/message-of.ts";
import { dialLocal } from "../../runtime/node/local-socket.ts";
import { codeOf } from "../../runtime/node/system-error.ts";
import { repeatInBackground, systemTimers } from "../../runtime/node/time.ts";
import { afterBegunWrites } from "./begun-writes.ts";
import { OUTPUT_LIMITS } from "./limits.ts";
import {
  type Claim,
  encodeLine,
  lineDecoder,
  type NodeMessage,
  type ThreadMessage,
} from "./protocol.ts";

/** It must not call the application, which could use the link again. */
export interface Waiter {
  /** Decides the output of this ticket. */
  onBarrier(ticket: number, failure: string | undefined): void;
  /** WR-5: its output must never be sent. */
  onReset?(cause: string): void;
}

interface PipeHandle {
  readonly fd: number;
  setBlocking(isBlocking: boolean): void;
}

const READ_BYTES = 4096;

/**
 * In a thread of the instance: asks the node for one barrier in each turn of the event loop that has
 * output. It uses the socket's descriptor directly, so that it also works while the loop does not run.
 */
export class OutputLink {
  /** The event loop will not run again. */
  isExiting = false;
  /** Closes the connections that have no held output. */
  onReset = (): void => {};
  readonly #buffer = Buffer.allocUnsafeSlow(READ_BYTES);
  readonly #text = new StringDecoder();
  readonly #decode = lineDecoder<NodeMessage>((message) => this.#onMessage(message));
  readonly #stages = new Map<number, () => void>();
  /** The waiters of each ticket after `#decided`. */
  readonly #asked: Set<Waiter>[] = [];
  #next = new Set<Waiter>();
  #decided = 0;
  /** The last ticket that the node has received. Its barrier decides the earlier ones too. */
  #requested = 0;
  #lastStage = 0;
  #socket: Socket | undefined;
  #failure = "";
  readonly #socketFile: string;

  constructor(socketFile: string, token: string) {
    this.#socketFile = socketFile;
    const callback = (length: number): boolean => {
      this.#onBytes(length);
      return true;
    };
    try {
      const socket = dialLocal(socketFile, { buffer: this.#buffer, callback });
      this.#socket = socket.unref().on("error", (error) => this.#onLost(messageOf(error)));
      socket.once("connect", () => socket.once("close", () => this.#onEnded()));
    } catch (error) {
      this.#onLost(messageOf(error));
    }
    this.#write(encodeLine(["hello", token]));
  }

  /** Undefined once the link is lost. */
  get socket(): Socket | undefined {
    return this.#socket;
  }

  /** @returns the ticket of a barrier that begins after this call */
  wait(waiter: Waiter): number {
    if (this.#next.size === 0) systemTimers.soon(this.#ask);
    this.#next.add(waiter);
    return this.#decided + this.#asked.length + 1;
  }

  /** Resolves when a barrier has ended. If it has failed, so does that of the next output. */
  barrier(): Promise<void> {
    return new Promise((resolve) => this.wait({ onBarrier: () => resolve() }));
  }

  /** Blocks the thread until all its held output is decided. */
  flush(): void {
    for (this.#ask(); this.#asked.length > 0;) {
      // Asynchronous writes cannot complete meanwhile, so TLS takes only one more, which must have all.
      const all = new Set(this.#asked.flatMap((waiters) => [...waiters]));
      this.#asked.fill(new Set()).splice(-1, 1, all);
      this.#request(this.#decided + this.#asked.length);
      this.#onBytes(this.#blocking((fd) => readSync(fd, this.#buffer, 0, READ_BYTES, null)));
    }
  }

  /** Never rejects: if a file cannot be staged, the cut that finds it decides. */
  stage(file: string, destination: string): Promise<void> {
    if (this.#socket === undefined) return Promise.resolve();
    return new Promise((resolve) => {
      this.#lastStage += 1;
      this.#stages.set(this.#lastStage, resolve);
      this.#send(["stage", this.#lastStage, file, destination]);
    });
  }

  onEdited(file: string): void {
    this.#write(encodeLine(["edited", file]));
  }

  claim(claim: Claim): void {
    this.#write(encodeLine(["claim", claim]));
  }

  readonly #ask = (): void => {
    if (this.#next.size === 0 || this.#asked.length >= OUTPUT_LIMITS.barriersMax) return;
    const ticket = this.#decided + this.#asked.push(this.#next);
    this.#next = new Set();
    if (this.#socket === undefined) this.#decide(ticket, this.#failure);
    else afterBegunWrites(() => this.#request(ticket));
  };

  #request(ticket: number): void {
    if (ticket <= this.#requested) return;
    this.#requested = ticket;
    this.#send(["barrier", ticket]);
  }

  #send(request: ThreadMessage): void {
    this.#socket?.ref();
    this.#write(encodeLine(request));
  }

  #write(text: string): void {
    if (this.#socket === undefined) return;
    const bytes = Buffer.from(text);
    let sent = 0;
    try {
      sent = writeSync(handleOf(this.#socket).fd, bytes);
    } catch {
      // The socket's buffer is full, or the next attempt fails too.
    }
    while (sent < bytes.length && this.#socket !== undefined)
      sent += this.#blocking((fd) => writeSync(fd, bytes, sent));
  }

  /** @returns the number of bytes; 0 if the call was interrupted, or the link is lost */
  #blocking(transfer: (fd: number) => number): number {
    try {
      const handle = handleOf(this.#socket as Socket);
      handle.setBlocking(true);
      const length = transfer(handle.fd);
      handle.setBlocking(false);
      if (length === 0) this.#onEnded();
      return length;
    } catch (error) {
      if (codeOf(error) !== "EINTR") this.#onLost(messageOf(error));
      return 0;
    }
  }

  #onBytes(length: number): void {
    this.#decode(this.#text.write(this.#buffer.subarray(0, length)));
    if (this.#asked.length === 0 && this.#stages.size === 0) this.#socket?.unref();
  }

  #onMessage(message: NodeMessage): void {
    if (message[0] === "stage") {
      this.#stages.get(message[1])?.();
      this.#stages.delete(message[1]);
    } else if (message[0] === "reset") {
      for (const waiters of [...this.#asked, this.#next])
        for (const waiter of waiters) waiter.onReset?.(message[1]);
      this.onReset();
    } else {
      const wasFull = this.#asked.length >= OUTPUT_LIMITS.barriersMax;
      this.#decide(message[1], message[2] ?? undefined);
      if (wasFull) this.#ask();
    }
  }

  #decide(ticket: number, failure: string | undefined): void {
    while (this.#decided < ticket) {
      this.#decided += 1;
      for (const waiter of this.#asked.shift() ?? []) waiter.onBarrier(this.#decided, failure);
    }
  }

  /** A daemon would otherwise keep its port, and go on changing the files. */
  #onEnded(): void {
    this.#onLost("the instance has ended");
    repeatInBackground(OUTPUT_LIMITS.orphanMs, () => process.kill(process.pid, "SIGKILL"));
  }

  #onLost(cause: string): void {
    this.#failure ||= `this process cannot reach its node at ${this.#socketFile} (${cause})`;
    this.#socket?.destroy();
    this.#socket = undefined;
    for (const resolve of this.#stages.values()) resolve();
    this.#stages.clear();
    this.#decide(this.#decided + this.#asked.length, this.#failure);
    this.#ask();
  }
}

function handleOf(socket: Socket): PipeHandle {
  return Reflect.get(socket, "_handle");
}

import { invariant } from "../base/index.ts";
import type { Stream, StreamHandlers } from "../runtime/index.ts";
import type { SeededRandom } from "./seeded-random.ts";
import type { VirtualTime } from "./virtual-time.ts";

/** The properties of one direction of a link. */
export interface StreamLink {
  readonly delayMsMin: number;
  readonly delayMsMax: number;
  /** Bandwidth in bytes per millisecond, which all connections share; 0 is unlimited. */
  readonly bytesPerMs: number;
  /** Bytes that the kernel and the path queue per connection, unseen by the sender. Default 0. */
  readonly queueBytes?: number;
  /**
   * True while the link is partitioned. Data and a connection close are delayed until it heals, as
   * with TCP retransmission.
   */
  readonly cut: boolean;
  /** True while dials in this direction are refused. Open connections are not affected. */
  readonly refuse: boolean;
}

/** `write` returns false once this many bytes are in flight. */
const WINDOW_BYTES = 256 * 1024;
/** A connection has one burst at a time in the link's queue, as under TCP's congestion control. */
const BURST_MS = 50;

interface Ports {
  readonly time: VirtualTime;
  readonly random: SeededRandom;
  /** Returns the current settings of the link from this end to the peer. */
  readonly link: () => StreamLink;
  onWrite(bytes: number): void;
  /** Appends bytes to the link's queue. Returns the time at which the last of them is sent. */
  enqueue(bytes: number): number;
  /** Whether a packet from the peer's machine can arrive. */
  canPeerRespond(): boolean;
}

/** One end of a simulated connection. Data reaches the peer in random chunks. */
export class SimStream implements Stream {
  readonly remote: string;
  readonly peerNames: readonly string[];
  readonly #ports: Ports;
  #peer: SimStream | undefined;
  #handlers: StreamHandlers | undefined;
  #paused = true;
  #closed = false;
  #draining = false;
  #vanished = false;
  #lastArrivalUs = 0;
  /** Chunks that wait for bandwidth, oldest first. */
  #unsent: Uint8Array[] = [];
  #isSending = false;
  /** Chunks not yet delivered to the peer's handler, oldest first. */
  #inFlight: { atUs: number; bytes: Uint8Array }[] = [];
  #pendingBytes = 0;
  #ending: { readonly atUs: number; readonly error: Error | undefined } | undefined;
  #finished: { readonly error: Error | undefined } | undefined;

  constructor(
    ports: Ports,
    names: { readonly remote: string; readonly peerNames: readonly string[] },
  ) {
    this.#ports = ports;
    this.remote = names.remote;
    this.peerNames = names.peerNames;
  }

  static join(a: SimStream, b: SimStream): void {
    a.#peer = b;
    b.#peer = a;
  }

  get pendingBytes(): number {
    const { queueBytes = 0 } = this.#ports.link();
    return this.#closed ? 0 : Math.max(0, this.#pendingBytes - queueBytes);
  }

  get closed(): boolean {
    return this.#closed;
  }

  start(handlers: StreamHandlers): void {
    invariant(this.#handlers === undefined, "a stream is started once");
    this.#handlers = handlers;
    this.#paused = false;
    if (this.#finished) this.#emitClose(this.#finished.error);
    else this.#peer?.wake();
  }

  write(bytes: Uint8Array): boolean {
    if (this.#closed) return false;
    this.#unsent.push(bytes.slice());
    this.#pendingBytes += bytes.length;
    this.#ports.onWrite(bytes.length);
    this.#send();
    this.#draining ||= this.pendingBytes >= WINDOW_BYTES;
    return !this.#draining;
  }

  #send(): void {
    if (this.#isSending || this.#closed || this.#unsent.length === 0) return;
    const { time, random, link } = this.#ports;
    const { delayMsMin, delayMsMax, bytesPerMs, cut } = link();
    const isLimited = bytesPerMs > 0;
    if (isLimited && cut) return;
    const bytes = this.#takeUnsent(isLimited ? Math.ceil(bytesPerMs * BURST_MS) : Infinity);
    const sentUs = isLimited ? this.#ports.enqueue(bytes.length) : time.nowUs;
    const delayUs = random.between(delayMsMin * 1000, delayMsMax * 1000);
    const atUs = Math.max(sentUs + delayUs, this.#lastArrivalUs);
    this.#lastArrivalUs = atUs;
    this.#inFlight.push({ atUs, bytes });
    time.at(atUs, () => this.wake());
    if (!isLimited) return;
    this.#isSending = true;
    time.at(sentUs, () => {
      this.#isSending = false;
      this.#send();
    });
  }

  #takeUnsent(bytesMax: number): Uint8Array {
    const parts: Uint8Array[] = [];
    for (let left = bytesMax; left > 0 && this.#unsent.length > 0;) {
      const chunk = this.#unsent.shift() as Uint8Array;
      if (chunk.length > left) this.#unsent.unshift(chunk.subarray(left));
      parts.push(chunk.length > left ? chunk.subarray(0, left) : chunk);
      left -= chunk.length;
    }
    return parts.length === 1 ? (parts[0] as Uint8Array) : Buffer.concat(parts);
  }

  pause(): void {
    this.#paused = true;
  }

  resume(): void {
    if (!this.#paused || !this.#handlers) return;
    this.#paused = false;
    this.#ports.time.soon(() => this.#peer?.wake());
  }

  destroy(): void {
    this.#end(undefined, undefined, this.#ports.random.below(this.#inFlight.length + 1));
  }

  /** Resets the connection. The peer is notified after the link delay. */
  reset(): void {
    this.#end(resetError(), resetError(), 0);
  }

  /** Simulates a power failure: no handler runs again, and the peer is not notified. */
  vanish(): void {
    this.#vanished = true;
    this.#closed = true;
    this.#handlers = undefined;
    this.#inFlight = [];
  }

  /**
   * Delivers to the peer, in chunks of random size, the data whose link delay has elapsed. Then
   * delivers a pending connection close.
   */
  wake(): void {
    const { time, random, link } = this.#ports;
    const peer = this.#peer;
    if (!peer || link().cut) return;
    this.#send();
    if (peer.#closed) {
      // A rebooted machine responds with a reset to data on a connection that it does not know.
      const hasArrived = (this.#inFlight[0]?.atUs ?? Infinity) <= time.nowUs;
      if (peer.#vanished && hasArrived && this.#ports.canPeerRespond()) this.#finish(resetError());
      return;
    }
    const ready: Uint8Array[] = [];
    while (this.#canTake(peer) && (this.#inFlight[0]?.atUs ?? Infinity) <= time.nowUs) {
      ready.push(this.#inFlight.shift()?.bytes ?? new Uint8Array(0));
    }
    let bytes: Uint8Array = Buffer.concat(ready);
    while (bytes.length > 0 && this.#canTake(peer)) {
      const size = 1 + random.below(bytes.length);
      const piece = bytes.slice(0, size);
      bytes = bytes.subarray(size);
      this.#pendingBytes -= size;
      time.trace.note(`bytes to ${this.remote}`, size);
      peer.#handlers?.onData(piece);
    }
    if (bytes.length > 0) this.#inFlight.unshift({ atUs: time.nowUs, bytes });
    this.#emitDrain();
    const ending = this.#ending;
    if (ending && ending.atUs <= time.nowUs && this.#inFlight.length === 0)
      peer.#finish(ending.error);
  }

  #canTake(peer: SimStream): boolean {
    return !peer.#closed && !peer.#paused;
  }

  #emitDrain(): void {
    if (!this.#draining || this.pendingBytes > 0 || this.#closed) return;
    this.#draining = false;
    this.#ports.time.soon(() => {
      if (!this.#closed) this.#handlers?.onDrain();
    });
  }

  #end(own: Error | undefined, theirs: Error | undefined, kept: number): void {
    if (this.#closed) return;
    const { time, random, link } = this.#ports;
    const { delayMsMin, delayMsMax } = link();
    this.#inFlight.length = kept;
    const delayUs = random.between(delayMsMin * 1000, delayMsMax * 1000);
    const atUs = Math.max(time.nowUs + delayUs, this.#inFlight.at(-1)?.atUs ?? 0);
    this.#ending = { atUs, error: theirs };
    time.at(atUs, () => this.wake());
    this.#close(own);
  }

  /** Closes this end after the peer has closed. */
  #finish(error: Error | undefined): void {
    if (!this.#closed) this.#close(error);
  }

  #close(error: Error | undefined): void {
    this.#closed = true;
    this.#finished = { error };
    this.#pendingBytes = 0;
    if (this.#handlers) this.#emitClose(error);
  }

  #emitClose(error: Error | undefined): void {
    this.#ports.time.soon(() => {
      const handlers = this.#handlers;
      this.#handlers = undefined;
      handlers?.onClose(error);
    });
  }
}

function resetError(): Error {
  return Object.assign(new Error("ECONNRESET: connection reset (simulated)"), {
    code: "ECONNRESET",
  });
}

import { InFlightMap, type NodeId } from "../../base/index.ts";
import {
  type CallOptions,
  isConnectionRefused,
  kindConflictOf,
  type PeerMessage,
  TransportError,
} from "../../replication/ports/index.ts";
import type { Cancel } from "../../runtime/index.ts";
import { CodecError } from "../codec/codec-error.ts";
import { MessageType, messageName } from "../codec/codes.ts";
import { decodeEnvelope, type Envelope } from "../codec/envelope.ts";
import { parseAddress } from "./address.ts";
import type { TransportContext } from "./context.ts";
import { Dial } from "./dial.ts";
import { admitLegacy, dialHandshake, type LaneName, type Session } from "./handshake.ts";
import { HISTORY_REFUSED, HistoryExchange } from "./history-exchange.ts";
import { encodeForLink, isSmallEnough, Link } from "./link.ts";
import { isTlsFailure } from "./tls-failure.ts";

interface PendingCall {
  readonly id: number;
  readonly frame: Buffer;
  deadlineMs: number;
  /** The time that the call gets after each sign of progress; 0 if its deadline is fixed. */
  readonly extensionMs: number;
  readonly type: number;
  readonly resolve: (message: PeerMessage) => void;
  readonly reject: (error: TransportError) => void;
  readonly signal: AbortSignal | undefined;
  readonly onAbort: () => void;
  sent: boolean;
}

export interface LaneTarget {
  readonly address: string;
  readonly peer: NodeId | undefined;
  readonly lane: LaneName;
  readonly instance: string;
  readonly appliesNothing?: true | undefined;
}

/**
 * Message type codes from this value up are extensions of this project. NornicDB, the original
 * implementation whose wire protocol is used here, does not define them.
 */
const NORNICDB_CODES_END = MessageType.hello;

type State = "idle" | "dialing" | "ready" | "waiting" | "closed";

/** The outbound connection to one peer for one priority, with automatic reconnection. */
export class Lane {
  readonly #context: TransportContext;
  readonly #target: LaneTarget;
  #state: State = "idle";
  #connecting: Dial | undefined;
  #link: Link | undefined;
  #histories: HistoryExchange | undefined;
  #legacy = false;
  /**
   * Whether the peer has ever completed a handshake. If so, a later failure to respond means that
   * it is hung, not that it runs NornicDB, the original implementation, which has no handshake.
   */
  #hasHandshaken = false;
  /** Connection attempts since a connection last stayed up for a whole ping interval. */
  #failures = 0;
  #lastError = new TransportError("DISCONNECTED", "not connected yet");
  /**
   * The cause of the last refused handshake, until one succeeds or the peer stops listening. A peer
   * that blocks this host after repeated failures closes its connections without giving the cause.
   */
  refusal: string | undefined;
  #retry: Cancel | undefined;
  #nextId = 1;
  readonly #calls = new InFlightMap<number, PendingCall>();
  #unsent: PendingCall[] = [];
  #unsentBytes = 0;
  #inFlight = 0;
  /** The newest call with a response. The peer has received all earlier requests too. */
  #deliveredId = 0;
  /** When the peer last showed that it had received more of the requests. */
  #progressMs = Number.NEGATIVE_INFINITY;
  #sweep: { readonly atMs: number; readonly cancel: Cancel } | undefined;

  constructor(context: TransportContext, target: LaneTarget) {
    this.#context = context;
    this.#target = target;
  }

  get ready(): boolean {
    return this.#state === "ready";
  }

  /** Whether the peer runs NornicDB, which has no handshake. */
  get isLegacy(): boolean {
    return this.#legacy;
  }

  get refused(): boolean {
    return !this.ready && isConnectionRefused(this.#lastError);
  }

  get kindConflict(): string | undefined {
    return this.ready ? undefined : kindConflictOf(this.#lastError);
  }

  get pendingCalls(): number {
    return this.#calls.size;
  }

  /** Connects, unless an attempt is already in progress. */
  start(): void {
    if (this.#state !== "idle") return;
    this.#state = "dialing";
    void this.#dial();
  }

  async #dial(): Promise<void> {
    try {
      const link = await this.#connect();
      this.#ready(link, await this.#handshake(link));
    } catch (error) {
      this.#lost(error instanceof TransportError ? error : this.#unreachable(error as Error));
    }
  }

  #unreachable(cause: Error): TransportError {
    const text = this.#text(cause.message);
    if (!isTlsFailure(cause)) {
      const dialFailedMs = this.#context.options.clock.monotonicMs();
      return new TransportError("DISCONNECTED", text, { dialFailedMs }, { cause });
    }
    this.#context.rejected("tls", this.#target.address, cause.message);
    return new TransportError("REFUSED", text, { reason: "tls" }, { cause });
  }

  async #connect(): Promise<Link> {
    const { network, timers } = this.#context.options;
    const { connectTimeoutMs, handshakeTimeoutMs } = this.#context.limits;
    const timeoutMs = connectTimeoutMs ?? handshakeTimeoutMs;
    const tls = this.#context.tls;
    const address = parseAddress(this.#target.address);
    this.#connecting = new Dial(() => network.connect(address, { timeoutMs, tls }), timers);
    const stream = await this.#connecting.stream;
    const link = new Link(this.#context, stream);
    this.#link = link;
    if (this.#state === "closed") link.close("closed here");
    return link;
  }

  /**
   * Runs the handshake with a timeout. If the `legacyPeers` option is set, a peer that never
   * responds is treated as a NornicDB node.
   */
  async #handshake(link: Link): Promise<Session | undefined> {
    let silent = false;
    const { timers, legacyPeers } = this.#context.options;
    const mayBeLegacy = legacyPeers === true && !this.#hasHandshaken;
    const cancel = timers.after(this.#context.limits.handshakeTimeoutMs, () => {
      silent = true;
      if (!mayBeLegacy) {
        this.#context.rejected(
          "handshake_timeout",
          link.remote,
          "the peer did not finish the handshake",
        );
      }
      link.close("handshake timed out");
    });
    try {
      const session = await dialHandshake(this.#context, link, this.#target);
      this.#hasHandshaken = true;
      return session;
    } catch (error) {
      if (silent && mayBeLegacy) return undefined;
      if (!silent) throw error;
      const details = { reason: "handshake_timeout" };
      throw new TransportError("REFUSED", this.#text("the handshake timed out"), details);
    } finally {
      cancel();
    }
  }

  #ready(link: Link, session: Session | undefined): void {
    if (session === undefined) {
      this.#legacy = true;
      void this.#connect().then(
        (fresh) =>
          admitLegacy(this.#context, fresh).then(
            () => this.#open(fresh, undefined),
            (error: TransportError) => this.#lost(error),
          ),
        (error: Error) => this.#lost(this.#unreachable(error)),
      );
      return;
    }
    this.#legacy = false;
    this.#open(link, session);
  }

  #open(link: Link, session: Session | undefined): void {
    if (this.#state === "closed" || link.closed) {
      this.#lost(new TransportError("DISCONNECTED", this.#text(link.closedBy)));
      return;
    }
    this.#state = "ready";
    this.refusal = undefined;
    this.#histories = session?.gate && new HistoryExchange(session.gate, link, session.peer);
    const onInterval = (quiet: boolean) => {
      this.#failures = 0;
      if (this.#target.lane === "urgent") this.#histories?.sendIfChanged();
      if (quiet && !this.#legacy)
        link.send(encodeForLink({ type: MessageType.ping, payload: null }));
    };
    link.whenClosed((reason) => this.#lost(new TransportError("DISCONNECTED", this.#text(reason))));
    link.open({ onBody: (json) => this.#onBody(link, json), onInterval }, session?.ciphers);
    this.#pump();
  }

  #text(reason: string): string {
    return `${this.#target.address}: ${reason}`;
  }

  /** Fails all pending calls and schedules a reconnect with exponential backoff and jitter. */
  #lost(error: TransportError): void {
    this.#lastError = error;
    const { reason, dialFailedMs } = error.details;
    if (dialFailedMs !== undefined || reason === "handshake_timeout") this.refusal = undefined;
    else if (error.code === "REFUSED") this.refusal = error.message;
    else if (error.details.isCertificateSuspect) this.refusal ??= error.message;
    for (const call of this.#calls.values()) this.#settle(call, error);
    this.#sweep?.cancel();
    this.#sweep = undefined;
    if (this.#state === "closed") return;
    this.#state = "waiting";
    const { backoffMinMs, backoffMaxMs } = this.#context.limits;
    const ceiling = Math.min(backoffMaxMs, backoffMinMs * 2 ** Math.min(this.#failures, 20));
    this.#failures += 1;
    const half = Math.max(1, Math.floor(ceiling / 2));
    const delayMs = ceiling - half + this.#context.options.random.below(half + 1);
    this.#retry = this.#context.options.timers.after(delayMs, () => this.#redial());
  }

  #redial(): void {
    this.#state = "idle";
    this.start();
  }

  /**
   * TR-54: repeats a failed dial, if the node that has just connected to this one may be
   * the peer. Other failures keep their backoff, or two nodes that reject each other would dial in a
   * loop.
   */
  onInbound(from: NodeId): void {
    // A connection from any node suggests that this node's network has returned.
    this.#connecting?.hedge();
    if ((this.#target.peer ?? from) !== from) return;
    if (this.#state !== "waiting" || this.#lastError.details.dialFailedMs === undefined) return;
    this.#retry?.();
    this.#redial();
  }

  call(message: PeerMessage, options: CallOptions): Promise<PeerMessage> {
    if (
      options.skipsBackoff &&
      this.#state === "waiting" &&
      this.#lastError.code === "DISCONNECTED"
    ) {
      this.#retry?.();
      this.#redial();
    }
    if (this.#state === "closed" || this.#state === "waiting")
      return Promise.reject(unsent(this.#lastError));
    if (options.signal?.aborted) return Promise.reject(aborted(options.signal));
    if (this.#calls.size >= this.#context.limits.callsMax) {
      return Promise.reject(
        new TransportError("BACKPRESSURE", this.#text("too many calls in flight")),
      );
    }
    const id = this.#nextId;
    let frame: Buffer;
    try {
      frame = this.#encode(message, id);
    } catch (error) {
      return Promise.reject(error);
    }
    const queued = this.#unsentBytes + (this.#link?.unsentBytes ?? 0);
    if (queued + frame.length > this.#context.limits.queueBytesMax) {
      return Promise.reject(
        new TransportError("BACKPRESSURE", this.#text("the send queue is full")),
      );
    }
    this.#nextId += 1;
    return new Promise((resolve, reject) => {
      const deadlineMs = this.#context.options.clock.monotonicMs() + options.timeoutMs;
      const { signal } = options;
      const onAbort = () => this.#abandon(id, aborted(signal));
      const { type } = message;
      const extensionMs = options.extendsOnProgress ? options.timeoutMs : 0;
      const call = {
        id,
        frame,
        deadlineMs,
        extensionMs,
        type,
        resolve,
        reject,
        signal,
        onAbort,
        sent: false,
      };
      this.#calls.set(id, call);
      signal?.addEventListener("abort", onAbort, { once: true });
      this.#unsent.push(call);
      this.#unsentBytes += frame.length;
      this.#armSweep(deadlineMs);
      if (this.#state === "ready") this.#pump();
      else this.start();
    });
  }

  #encode(message: PeerMessage, id: number): Buffer {
    try {
      const frame = encodeForLink({ type: message.type, id, payload: message.payload });
      if (isSmallEnough(frame)) return frame;
      throw new CodecError("UNENCODABLE", `${messageName(message.type)} is larger than 64 MiB`);
    } catch (error) {
      if (!(error instanceof CodecError)) throw error;
      throw new TransportError("INVALID", error.message, {}, { cause: error });
    }
  }

  #pump(): void {
    const link = this.#link;
    if (this.#state !== "ready" || link === undefined) return;
    if (this.#legacy) this.#dropUnknown();
    this.#histories?.sendIfChanged();
    let sent = 0;
    for (const call of this.#unsent) {
      if (this.#legacy && this.#inFlight > 0) break;
      sent += 1;
      this.#unsentBytes -= call.frame.length;
      if (!this.#calls.has(call.id)) continue;
      this.#inFlight += 1;
      call.sent = true;
      link.send(call.frame);
    }
    this.#unsent = sent === this.#unsent.length ? [] : this.#unsent.slice(sent);
  }

  /**
   * Fails the queued calls whose message type NornicDB does not define. NornicDB would never
   * respond to them, which would block all later calls.
   */
  #dropUnknown(): void {
    for (const call of this.#unsent) {
      if (call.type < NORNICDB_CODES_END || !this.#calls.has(call.id)) continue;
      const text = this.#text(`a NornicDB node does not support ${messageName(call.type)}`);
      this.#settle(call, new TransportError("INVALID", text));
    }
  }

  #onBody(link: Link, json: Uint8Array): void {
    let response: Envelope;
    try {
      response = decodeEnvelope(json);
    } catch (error) {
      link.reject("bad_frame", (error as Error).message);
      return;
    }
    if (response.type === MessageType.pong) return;
    if (response.type === MessageType.history) {
      this.#histories?.receive(response.payload);
      return;
    }
    const id = response.id ?? (this.#legacy ? this.#oldestInFlight() : undefined);
    if (response.type === MessageType.ping || (id ?? 0) > this.#deliveredId) {
      this.#deliveredId = id ?? this.#deliveredId;
      this.#progressMs = this.#context.options.clock.monotonicMs();
    }
    const call = id === undefined ? undefined : this.#calls.get(id);
    if (call === undefined) return;
    if (response.type === MessageType.error) this.#settle(call, remoteError(call, response));
    else this.#settle(call, { type: response.type, payload: response.payload ?? null });
    if (this.#legacy) this.#pump();
  }

  #oldestInFlight(): number | undefined {
    return this.#inFlight > 0 ? this.#calls.values()[0]?.id : undefined;
  }

  #settle(call: PendingCall, outcome: PeerMessage | TransportError): void {
    this.#calls.take(call.id);
    call.signal?.removeEventListener("abort", call.onAbort);
    if (this.#calls.size === 0) this.#reset();
    else if (call.sent) this.#inFlight -= 1;
    if (outcome instanceof TransportError) call.reject(call.sent ? outcome : unsent(outcome));
    else call.resolve(outcome);
  }

  #reset(): void {
    this.#inFlight = 0;
    this.#unsent = [];
    this.#unsentBytes = 0;
  }

  /**
   * Fails a pending call. If it was already sent to a NornicDB peer, also closes the connection:
   * NornicDB has no correlation ids, so a late response would be matched to the next call.
   */
  #abandon(id: number, error: TransportError): void {
    const call = this.#calls.get(id);
    if (call === undefined) return;
    this.#settle(call, error);
    if (this.#legacy && call.sent) this.#link?.close("a response timed out");
  }

  /** The timer outlives the calls, so that consecutive calls do not each start and cancel one. */
  #armSweep(deadlineMs: number): void {
    if (this.#sweep !== undefined && this.#sweep.atMs <= deadlineMs) return;
    this.#sweep?.cancel();
    const { clock, timers } = this.#context.options;
    const cancel = timers.after(Math.max(0, deadlineMs - clock.monotonicMs()), () =>
      this.#sweepCalls(),
    );
    this.#sweep = { atMs: deadlineMs, cancel };
  }

  #sweepCalls(): void {
    this.#sweep = undefined;
    const nowMs = this.#context.options.clock.monotonicMs();
    let nextMs = Number.POSITIVE_INFINITY;
    for (const call of this.#calls.values()) {
      if (call.id > this.#deliveredId)
        call.deadlineMs = Math.max(call.deadlineMs, this.#progressMs + call.extensionMs);
      if (call.deadlineMs > nowMs) nextMs = Math.min(nextMs, call.deadlineMs);
      else
        this.#abandon(
          call.id,
          new TransportError("TIMEOUT", this.#text(`no response to ${messageName(call.type)}`)),
        );
    }
    if (this.#calls.size > 0 && nextMs < Number.POSITIVE_INFINITY) this.#armSweep(nextMs);
  }

  close(): void {
    if (this.#state === "closed") return;
    this.#state = "closed";
    this.#connecting?.end();
    this.#retry?.();
    const error = new TransportError("DISCONNECTED", this.#text("closed here"));
    this.#link?.close("closed here");
    this.#lost(error);
  }
}

function unsent({ code, message, details, cause }: TransportError): TransportError {
  return new TransportError(code, message, { ...details, isUnsent: true }, { cause });
}

function aborted(signal: AbortSignal | undefined): TransportError {
  return new TransportError("ABORTED", "the call was aborted", {}, { cause: signal?.reason });
}

function remoteError(call: PendingCall, response: Envelope): TransportError {
  const fields = (response.payload ?? {}) as { code?: unknown; message?: unknown };
  const remoteCode = String(fields.code ?? "FAILED");
  if (remoteCode === "BACKPRESSURE") {
    return new TransportError("BACKPRESSURE", "the peer is busy", { remoteCode });
  }
  const text = `${messageName(call.type)}: ${String(fields.message ?? "failed")}`;
  if (remoteCode === HISTORY_REFUSED) {
    return new TransportError("REFUSED", text, { reason: "wrong_history" });
  }
  return new TransportError("REMOTE", text, { remoteCode });
}

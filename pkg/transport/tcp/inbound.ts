import { type NodeId, parseNodeId } from "../../base/index.ts";
import type { PeerMessage, RequestHandler } from "../../replication/ports/index.ts";
import { isTransportType, MessageType, messageName } from "../codec/codes.ts";
import { decodeEnvelope, type Envelope } from "../codec/envelope.ts";
import type { TransportContext } from "./context.ts";
import type { Session } from "./handshake.ts";
import { HISTORY_REFUSED, HistoryExchange } from "./history-exchange.ts";
import { encodeForLink, isSmallEnough, type Link, type RecordCiphers } from "./link.ts";

const LEGACY_PEER = parseNodeId("legacy-peer") as NodeId;
/** A quarter of the shortest timeout of an append. */
const PROGRESS_INTERVAL_MS = 250;

interface Call {
  readonly request: Envelope;
  readonly bytes: number;
  readonly from: NodeId;
}

/** Serves the requests of one accepted connection. Every request gets a response. */
export class Inbound {
  readonly #context: TransportContext;
  readonly #link: Link;
  readonly #handler: RequestHandler;
  readonly #peer: NodeId | undefined;
  readonly #cluster: string;
  readonly #histories: HistoryExchange | undefined;
  #running = 0;
  #runningBytes = 0;
  /** When to report progress on the frame that is arriving; undefined between frames. */
  #progressDueMs: number | undefined;
  /**
   * Resolves when the previous response has been sent. A peer that runs NornicDB, a separate
   * database with the same wire protocol, needs responses in request order.
   */
  #previous: Promise<void> = Promise.resolve();

  /**
   * `session` holds the handshake's result. It is omitted for a NornicDB peer, which has no
   * handshake.
   */
  constructor(
    context: TransportContext,
    link: Link,
    handler: RequestHandler,
    session?: Pick<Session, "peer" | "cluster" | "gate">,
  ) {
    this.#context = context;
    this.#link = link;
    this.#handler = handler;
    this.#peer = session?.peer;
    this.#cluster = session?.cluster ?? context.options.clusterId;
    this.#histories = session?.gate && new HistoryExchange(session.gate, link, session.peer);
  }

  serve(ciphers: RecordCiphers | undefined, first?: Uint8Array): void {
    if (first !== undefined) this.#onBody(first);
    this.#link.open(
      { onBody: (json) => this.#onBody(json), onPartialFrame: () => this.#reportProgress() },
      ciphers,
    );
  }

  /**
   * TR-56: pings a peer whose request is arriving slowly. Its own pings queue behind that request,
   * and buffers on the path hide the progress from it.
   */
  #reportProgress(): void {
    if (this.#peer === undefined) return;
    const nowMs = this.#context.options.clock.monotonicMs();
    this.#progressDueMs ??= nowMs + PROGRESS_INTERVAL_MS;
    if (nowMs < this.#progressDueMs) return;
    this.#progressDueMs = nowMs + PROGRESS_INTERVAL_MS;
    this.#link.send(encodeForLink({ type: MessageType.ping, payload: null }));
  }

  #onBody(json: Uint8Array): void {
    this.#progressDueMs = undefined;
    let request: Envelope;
    try {
      request = decodeEnvelope(json);
    } catch (error) {
      this.#link.reject("bad_frame", (error as Error).message);
      return;
    }
    const call = { request, bytes: json.length, from: this.#peer ?? LEGACY_PEER };
    if (this.#peer === undefined) {
      if (request.type !== 0) this.#serveInOrder(call);
    } else if (request.type === MessageType.ping) {
      this.#link.send(encodeForLink({ type: MessageType.pong, payload: null }));
    } else if (request.type === MessageType.history && this.#histories !== undefined) {
      this.#histories.receive(request.payload);
      this.#histories.send();
    } else if (request.id === undefined || isTransportType(request.type)) {
      this.#link.reject("protocol", `not a request: ${messageName(request.type)}`);
    } else void this.#serveConcurrently(call);
  }

  async #serveConcurrently(call: Call): Promise<void> {
    this.#reply(call, await this.#handle(call));
  }

  #serveInOrder(call: Call): void {
    const before = this.#previous;
    const from = parseNodeId(call.request.nodeId ?? "") ?? call.from;
    const response = this.#handle({ ...call, from }, before);
    this.#previous = (async () => {
      await before;
      this.#reply(call, await response);
    })();
  }

  async #handle(call: Call, before?: Promise<void>): Promise<PeerMessage> {
    const { inboundCallsMax, inboundBytesMax } = this.#context.limits;
    const { request, bytes, from } = call;
    const refusal = this.#histories?.refusal();
    if (refusal !== undefined) return failure(HISTORY_REFUSED, refusal);
    const fits = this.#running === 0 || this.#runningBytes + bytes <= inboundBytesMax;
    if (this.#running >= inboundCallsMax || !fits) {
      return failure("BACKPRESSURE", "too many requests in the handler");
    }
    this.#running += 1;
    this.#runningBytes += bytes;
    try {
      if (before !== undefined) await before;
      const message = { type: request.type, payload: request.payload ?? null };
      return await this.#handler(from, message, this.#cluster);
    } catch (error) {
      const { code, message } = (error ?? {}) as { code?: unknown; message?: unknown };
      return failure(typeof code === "string" ? code : "FAILED", String(message));
    } finally {
      this.#running -= 1;
      this.#runningBytes -= bytes;
    }
  }

  #reply({ request }: Call, response: PeerMessage): void {
    if (this.#link.closed) return;
    const frame = encodeResponse(response, request.id);
    if (this.#link.unsentBytes + frame.length > this.#context.limits.queueBytesMax) {
      this.#link.reject("send_queue_full", "the peer is not reading its responses");
      return;
    }
    this.#link.send(frame);
  }
}

/**
 * A response that cannot be encoded becomes an error response, so the caller is never left waiting.
 */
function encodeResponse(response: PeerMessage, id: number | undefined): Buffer {
  const envelope = ({ type, payload }: PeerMessage): Envelope => ({ type, id, payload });
  try {
    const frame = encodeForLink(envelope(response));
    if (isSmallEnough(frame)) return frame;
    return encodeForLink(envelope(failure("INVALID", "the response is larger than 64 MiB")));
  } catch (error) {
    return encodeForLink(envelope(failure("INVALID", (error as Error).message)));
  }
}

function failure(code: string, message: string): PeerMessage {
  return { type: MessageType.error, payload: { code, message } };
}

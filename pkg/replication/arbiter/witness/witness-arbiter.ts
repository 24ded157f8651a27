import { messageOf } from "../../../base/message-of.ts";
import type { Timers } from "../../../runtime/index.ts";
import { ReplicationError } from "../../errors.ts";
import {
  type AcquireRequest,
  type Arbiter,
  ArbiterError,
  type ArbiterErrorCode,
  type InSyncRequest,
  type LeaseRecord,
  type LeaseResponse,
  type PeerConnection,
  type ReleaseRequest,
  type RenewRequest,
  type Transport,
  TransportError,
} from "../../ports/index.ts";
import { checkRequest, type LeaseRequest } from "../lease.ts";
import { RecordWatch } from "../watch-record.ts";
import { requestMessage, toResponse, type WitnessRequest } from "./messages.ts";

/** How long one long-poll request waits for the lease record to change. */
const WAIT_MS = 10_000;

export interface WitnessArbiterDeps {
  /** The node's peer transport, which also opens the connection to the witness. */
  readonly transport: Transport;
  readonly address: string;
  /** Timeout of one request. */
  readonly timeoutMs: number;
  /** Delay before a failed watch is restarted. */
  readonly retryMs: number;
  readonly timers: Timers;
}

/**
 * The client that sends lease requests to a witness. Requests do not name the cluster, because the
 * connection's handshake identifies it.
 */
export class WitnessArbiter implements Arbiter {
  readonly isRehearsalCostly = true;
  readonly #deps: WitnessArbiterDeps;
  readonly #connection: PeerConnection;
  readonly #watches = new Set<RecordWatch>();
  #closing: Promise<void> | undefined;

  constructor(deps: WitnessArbiterDeps) {
    this.#deps = deps;
    this.#connection = deps.transport.connect({ address: deps.address, appliesNothing: true });
  }

  acquire(request: AcquireRequest): Promise<LeaseResponse> {
    return this.#change({ kind: "acquire", ...request });
  }

  renew(request: RenewRequest): Promise<LeaseResponse> {
    return this.#change({ kind: "renew", ...request });
  }

  recordInSync(request: InSyncRequest): Promise<LeaseResponse> {
    return this.#change({ kind: "in_sync", ...request });
  }

  release(request: ReleaseRequest): Promise<LeaseResponse> {
    return this.#change({ kind: "release", ...request });
  }

  async read(): Promise<LeaseRecord> {
    return (await this.#call({ kind: "read" })).record;
  }

  async rehearse(): Promise<LeaseRecord> {
    const { transport, address } = this.#deps;
    await transport.rehearse?.({ address, appliesNothing: true }).catch((cause: unknown) => {
      throw this.#failure(cause);
    });
    return (await this.#call({ kind: "read", rehearsal: true })).record;
  }

  watch(onChange: (record: LeaseRecord) => void, onRead?: (error?: string) => void): () => void {
    const { timers, retryMs } = this.#deps;
    const watch = new RecordWatch(
      {
        read: () => this.read(),
        untilChange: async (known, stop) => {
          await this.#call({ kind: "wait", known, waitMs: WAIT_MS }, WAIT_MS, stop);
        },
        timers,
        retryMs,
        onRead,
      },
      onChange,
    );
    this.#watches.add(watch);
    return () => {
      watch.stop();
      this.#watches.delete(watch);
    };
  }

  close(): Promise<void> {
    for (const watch of this.#watches) watch.stop();
    this.#closing ??= this.#connection.close();
    return this.#closing;
  }

  async #change(request: LeaseRequest): Promise<LeaseResponse> {
    checkRequest(request);
    return this.#call(request);
  }

  async #call(
    request: WitnessRequest,
    heldOpenMs = 0,
    signal?: AbortSignal,
  ): Promise<LeaseResponse> {
    if (this.#closing !== undefined) throw new ArbiterError("CLOSED", "the arbiter is closed");
    const timeoutMs = this.#deps.timeoutMs + heldOpenMs;
    const priority = request.kind === "wait" ? "normal" : "urgent";
    // HA-4: the reconnection backoff can outlast the lease.
    const options = { timeoutMs, priority, signal, skipsBackoff: true } as const;
    try {
      return toResponse(await this.#connection.call(requestMessage(request), options));
    } catch (cause) {
      throw this.#failure(cause);
    }
  }

  #failure(cause: unknown): ArbiterError {
    const text = messageOf(cause);
    return new ArbiterError(codeOf(cause), `the witness: ${text}`, { cause });
  }
}

function codeOf(cause: unknown): ArbiterErrorCode {
  if (cause instanceof ReplicationError) return "INVALID";
  if (!(cause instanceof TransportError)) return "UNREACHABLE";
  const { code, details } = cause;
  if (code === "REFUSED" || details.remoteCode === "REFUSED") return "REFUSED";
  return code === "INVALID" || details.remoteCode === "INVALID" ? "INVALID" : "UNREACHABLE";
}

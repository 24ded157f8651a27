import type { RegionId } from "../../base/index.ts";
import { messageOf } from "../../base/message-of.ts";
import type { Clock, Timers } from "../../runtime/index.ts";
import { delay } from "../../runtime/index.ts";
import type { FormatInfo, PeerConnection, Transport } from "../ports/index.ts";
import type { ChangesMessage, ChangesResponse, Vector } from "./core/index.ts";
import { handshakeRefusal, REFUSAL_TEXTS, RefusedError } from "./refusals.ts";
import type { RegionFormats } from "./region-formats.ts";
import {
  type MessageMetadata,
  type PeerQuery,
  type ResponseExtras,
  readResponseExtras,
  readResponseFormat,
  readResponseFrame,
  toChangesFrame,
} from "./wire/index.ts";

export interface RegionLinksDeps {
  readonly transport: Pick<Transport, "connect">;
  /** Nodes of each other region, in the order in which they are tried. */
  readonly remotes: ReadonlyMap<RegionId, readonly string[]>;
  /** Timeout of one request. */
  readonly callTimeoutMs: number;
  readonly clock: Clock;
  readonly timers: Timers;
  /** Returns the metadata sent with every message, such as the settings that must match. */
  metadata(region: RegionId): MessageMetadata;
  readonly formats: Pick<RegionFormats, "heard" | "objection">;
}

export interface RegionReply extends ResponseExtras {
  readonly answer: ChangesResponse;
}

/** The other region refuses a request because it has given this one up. */
export class GivenUpError extends RefusedError {}

/** No leader of the other region responded in time. */
export class UnreachableError extends Error {}

/** Total timeout for fetching another region's version vector, including retries. */
const PROBE_MS_MAX = 3_000;
const PROBE_RETRY_MS = 100;

interface Link {
  /**
   * Index into the remote region's list of configured addresses. That address is used unless a
   * redirect names another one.
   */
  at: number;
  address: string;
  /**
   * Whether a request has been sent to `address`. Only then does a failure advance to the next
   * address.
   */
  isTried: boolean;
  connection: PeerConnection | undefined;
  /** Set if the last call failed in the handshake. */
  refusal?: string | undefined;
}

/**
 * MR-44: one lazily dialled connection per remote region. Follows leader redirects and skips
 * unresponsive addresses.
 */
export class RegionLinks {
  readonly #deps: RegionLinksDeps;
  readonly #links = new Map<RegionId, Link>();

  constructor(deps: RegionLinksDeps) {
    this.#deps = deps;
    for (const [region, [address]] of deps.remotes) {
      if (address === undefined) continue;
      this.#links.set(region, { at: 0, address, isTried: false, connection: undefined });
    }
  }

  /** Rejects if no response arrives; the message may still have been applied. */
  async call(region: RegionId, message: ChangesMessage, query?: PeerQuery): Promise<RegionReply> {
    const link = this.#links.get(region);
    if (link === undefined) throw new Error(`no address of region ${region} is known`);
    const { transport, callTimeoutMs, metadata, formats } = this.#deps;
    const objection = message.runs.length === 0 ? undefined : formats.objection(region);
    // The remote region uses an older format level than this one. Withhold the changes and report a
    // failure, so that the sender retries later.
    if (objection !== undefined) return { answer: { kind: "failed" } };
    link.isTried = true;
    link.connection ??= transport.connect({ address: link.address });
    const frame = toChangesFrame(message, { ...metadata(region), query });
    const options = {
      timeoutMs: callTimeoutMs,
      priority: "normal",
      extendsOnProgress: message.runs.length > 0,
    } as const;
    try {
      const { payload } = await link.connection.call(frame, options);
      link.refusal = undefined;
      const answer = readResponseFrame(payload);
      formats.heard(
        region,
        readResponseFormat(payload),
        "have" in answer ? answer.have : undefined,
      );
      return { answer, ...readResponseExtras(payload) };
    } catch (error) {
      link.refusal = handshakeRefusal(error);
      throw error;
    }
  }

  /**
   * Requests from one member the format level in effect in its region and the highest level that
   * the whole region supports. Reuses the existing connection, because a second connection from
   * this node would replace the first.
   * @param isStreaming - whether the connection carries changes; if so, a timeout does not close it
   * @throws Error if no member responded
   */
  async survey(
    region: RegionId,
    message: ChangesMessage,
    { timeoutMs, isStreaming }: { readonly timeoutMs: number; isStreaming(): boolean },
  ): Promise<FormatInfo> {
    const link = this.#links.get(region);
    const addresses = this.#deps.remotes.get(region) ?? [];
    if (link === undefined) throw new Error(`no address of region ${region} is known`);
    const { transport, metadata } = this.#deps;
    const frame = toChangesFrame(message, { ...metadata(region), survey: true });
    const tries = isStreaming() ? 1 : addresses.length;
    const options = { timeoutMs: timeoutMs / tries, priority: "normal" } as const;
    let reason: unknown;
    for (let left = tries; left > 0; left -= 1) {
      link.isTried = true;
      link.connection ??= transport.connect({ address: link.address });
      try {
        return readResponseFormat((await link.connection.call(frame, options)).payload);
      } catch (error) {
        reason = error;
        if (isStreaming()) break;
        this.retarget(region, null);
      }
    }
    throw reason;
  }

  /**
   * Switches to another node of the region.
   * @param leader - the address from a redirect, or null to try the next configured address
   */
  retarget(region: RegionId, leader: string | null): void {
    const link = this.#links.get(region);
    const addresses = this.#deps.remotes.get(region) ?? [];
    if (link === undefined) return;
    const isNew = leader !== null && leader !== link.address;
    if (!isNew && !link.isTried) return;
    if (!isNew) link.at = (link.at + 1) % addresses.length;
    const address = isNew ? leader : (addresses[link.at] as string);
    link.isTried = false;
    if (address === link.address) return;
    void link.connection?.close();
    link.connection = undefined;
    link.address = address;
  }

  /**
   * Fetches the region's version vector from its leader.
   * @throws Error if no leader responded
   */
  async probe(region: RegionId, message: ChangesMessage): Promise<Vector> {
    return (await this.query(region, message)).have;
  }

  /**
   * Sends a message without changes to the region's leader, and retries for a while.
   * @param beforeAttempt - throws to cancel
   * @throws Error if no leader responded
   */
  async query(
    region: RegionId,
    message: ChangesMessage,
    query?: PeerQuery,
    beforeAttempt?: () => void,
  ): Promise<ResponseExtras & { readonly have: Vector }> {
    const { clock, timers } = this.#deps;
    const untilMs = clock.monotonicMs() + PROBE_MS_MAX;
    let reason = "nobody answered";
    while (clock.monotonicMs() < untilMs) {
      beforeAttempt?.();
      const reply = await this.call(region, message, query).catch((error: unknown) => {
        reason = messageOf(error);
      });
      const answer = reply?.answer;
      if (answer !== undefined && "have" in answer) return { ...reply, have: answer.have };
      if (typeof reply?.result === "string") throw new Error(reply.result);
      if (answer?.kind === "refused" && answer.reason === "lost")
        throw new GivenUpError("it has given this region up");
      if (answer?.kind === "refused") throw new RefusedError(REFUSAL_TEXTS[answer.reason]);
      if (answer !== undefined) reason = `it answered ${answer.kind}`;
      this.retarget(region, answer?.kind === "not_leader" ? answer.leader : null);
      await delay(timers, PROBE_RETRY_MS);
    }
    const refusal = this.refusal(region);
    throw refusal === undefined ? new UnreachableError(reason) : new RefusedError(refusal);
  }

  addressOf(region: RegionId): string | null {
    return this.#links.get(region)?.address ?? null;
  }

  refusal(region: RegionId): string | undefined {
    return this.#links.get(region)?.refusal;
  }

  isConnected(region: RegionId): boolean {
    return this.#links.get(region)?.connection?.isConnected() ?? false;
  }

  /** Closes all connections. A later send reconnects. */
  disconnect(): void {
    for (const link of this.#links.values()) {
      void link.connection?.close();
      link.connection = undefined;
    }
  }
}

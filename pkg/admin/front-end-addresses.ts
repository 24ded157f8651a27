import type { JsonValue } from "../base/index.ts";
import type { ReplicatorClient } from "../replication/index.ts";
import type { Cancel, Timers } from "../runtime/index.ts";

/** Members may join, leave or restart on other ports. */
const REFRESH_MS = 5_000;
/**
 * Initial retry delay, with exponential backoff: a starting member does not know its own addresses
 * yet.
 */
const RETRY_MS = 50;
const REQUEST_TIMEOUT_MS = 2_000;
/**
 * How long a write waits for the leader's address so that the client can be redirected. After that,
 * this node forwards the write to the leader itself.
 */
const LOOKUP_TIMEOUT_MS = 500;
/**
 * A member's cached addresses are dropped after it misses this many refreshes, which takes 30 s
 * (FC-151).
 */
const MISSED_MAX = 6;

/** A node's client addresses; null if that listener is disabled. */
export interface FrontEnds {
  /** `http://host:port` */
  readonly http: string | null;
  /** `host:port` */
  readonly bolt: string | null;
}

interface CachedAddresses extends FrontEnds {
  /** Consecutive refreshes that the member did not answer. */
  readonly missed: number;
}

/** A cache of the client addresses of all members, for redirects and routing tables. */
export class FrontEndAddresses {
  readonly #replicator: Pick<ReplicatorClient, "onEvent" | "order">;
  readonly #timers: Timers;
  #own: FrontEnds = { http: null, bolt: null };
  #known: ReadonlyMap<string, CachedAddresses> = new Map();
  readonly #lastUrls = new Map<string, string | null>();
  #inFlight: Promise<void> | undefined;
  #closed = false;
  #leaderId: string | undefined;
  /** Consecutive refreshes that failed or were incomplete. */
  #tries = 0;
  #cancel: Cancel = () => {};
  #stopListening = () => {};

  constructor(replicator: Pick<ReplicatorClient, "onEvent" | "order">, timers: Timers) {
    this.#replicator = replicator;
    this.#timers = timers;
  }

  /** A member's HTTP URL. */
  of(nodeId: string): string | undefined {
    return this.#known.get(nodeId)?.http ?? undefined;
  }

  /** A member's last known HTTP URL. It suits a link, but is too old for a redirect. */
  lastOf(nodeId: string): string | undefined {
    return this.#lastUrls.get(nodeId) ?? undefined;
  }

  boltOf(nodeId: string): string | undefined {
    return this.#known.get(nodeId)?.bolt ?? undefined;
  }

  /** The Bolt addresses of all known members, including currently unreachable ones. */
  bolts(): readonly string[] {
    return [...this.#known.values()].flatMap(({ bolt }) => (bolt === null ? [] : [bolt]));
  }

  /** Returns a member's HTTP URL. On a cache miss, triggers a refresh and waits briefly for it. */
  async find(nodeId: string): Promise<string | undefined> {
    if (!this.#known.has(nodeId)) {
      const late = Promise.withResolvers<void>();
      const cancel = this.#timers.after(LOOKUP_TIMEOUT_MS, () => late.resolve());
      await Promise.race([this.#renew(), late.promise]);
      cancel();
    }
    return this.of(nodeId);
  }

  /** @param own - this node's client addresses */
  start(own: FrontEnds): void {
    this.#own = own;
    this.#stopListening = this.#replicator.onEvent((event) => {
      if (event.kind !== "leader" || event.leaderId === null) return;
      this.#leaderId = event.leaderId;
      this.#tries = 0;
      void this.#renew();
    });
    void this.#refresh();
  }

  close(): void {
    this.#closed = true;
    this.#cancel();
    this.#stopListening();
  }

  /** Waits for the refresh in flight, whose responses may already be stale, then runs a new one. */
  async #renew(): Promise<void> {
    await this.#inFlight;
    await this.#refresh();
  }

  #refresh(): Promise<void> {
    this.#inFlight ??= this.#fetch().finally(() => {
      this.#inFlight = undefined;
      if (this.#closed) return;
      const soonMs = this.#tries === 0 ? REFRESH_MS : RETRY_MS * 2 ** this.#tries;
      const pauseMs = Math.min(soonMs, REFRESH_MS);
      this.#cancel = this.#timers.after(pauseMs, () => void this.#refresh());
    });
    return this.#inFlight;
  }

  async #fetch(): Promise<void> {
    if (this.#closed) return;
    this.#cancel();
    try {
      const own = { ...this.#own };
      const response = await this.#replicator.order("front ends", own, {
        timeoutMs: REQUEST_TIMEOUT_MS,
      });
      this.#known = toAddresses(response, this.#known);
      for (const [id, { http }] of this.#known) this.#lastUrls.set(id, http);
      const answered = Object.keys(Object(response));
      const isLeaderThere = this.#leaderId === undefined || answered.includes(this.#leaderId);
      const isComplete = isLeaderThere && answered.every((id) => this.#known.has(id));
      this.#tries = isComplete ? 0 : this.#tries + 1;
    } catch {
      // The node is starting, stopping or has failed: keep the cached addresses.
      this.#tries += 1;
    }
  }
}

/** A member that did not respond keeps its cached addresses for a few refreshes. */
function toAddresses(
  response: JsonValue,
  before: ReadonlyMap<string, CachedAddresses>,
): Map<string, CachedAddresses> {
  const responses = new Map(Object.entries(Object(response) as Record<string, unknown>));
  const addresses = new Map<string, CachedAddresses>();
  for (const [id, { missed, ...cached }] of before) {
    if (!responses.has(id) && missed + 1 < MISSED_MAX)
      addresses.set(id, { ...cached, missed: missed + 1 });
  }
  for (const [id, frontEnds] of responses) {
    const { http, bolt } = Object(frontEnds) as {
      readonly http?: unknown;
      readonly bolt?: unknown;
    };
    const isKnown = http === null || (typeof http === "string" && URL.canParse(http));
    const boltAddress = typeof bolt === "string" && URL.canParse(`bolt://${bolt}`) ? bolt : null;
    if (isKnown) addresses.set(id, { http, bolt: boltAddress, missed: 0 });
  }
  return addresses;
}

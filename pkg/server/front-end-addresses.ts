import { deferred, type JsonValue } from "../base/index.js";
import type { ReplicatorClient } from "../replication/index.js";
import type { Cancel, Timers } from "../runtime/index.js";

/** Members come and go and restart on other ports; what is known is asked for again after this. */
const REFRESH_MS = 5_000;
/** A member that starts does not know its own place yet: it is asked again after this, then after twice as long. */
const AGAIN_MS = 50;
const ASK_MS_MAX = 2_000;
/** A write that asks for the leader's place waits so long for it, and is forwarded then. */
const FIND_MS_MAX = 500;
/** A member that has not said it this often is forgotten: half a minute of refreshes (FC-151). */
const MISSED_MAX = 6;

/** Where a node serves clients; null: it does not. */
export interface FrontEnds {
  /** `http://host:port` */
  readonly http: string | null;
  /** `host:port` */
  readonly bolt: string | null;
}

interface Told extends FrontEnds {
  /** Questions in a row that it did not answer. */
  readonly missed: number;
}

/** Where the members of the cluster serve clients, as far as they have said. */
export class FrontEndAddresses {
  readonly #replicator: Pick<ReplicatorClient, "onEvent" | "order">;
  readonly #timers: Timers;
  #own: FrontEnds = { http: null, bolt: null };
  #known: ReadonlyMap<string, Told> = new Map();
  /** The question under way. */
  #asked: Promise<void> | undefined;
  #closed = false;
  #leaderId: string | undefined;
  /** Questions in a row that not all answered who should. */
  #tries = 0;
  #cancel: Cancel = () => {};
  #stopListening = () => {};

  constructor(replicator: Pick<ReplicatorClient, "onEvent" | "order">, timers: Timers) {
    this.#replicator = replicator;
    this.#timers = timers;
  }

  /** Of a member's HTTP. */
  of(nodeId: string): string | undefined {
    return this.#known.get(nodeId)?.http ?? undefined;
  }

  boltOf(nodeId: string): string | undefined {
    return this.#known.get(nodeId)?.bolt ?? undefined;
  }

  /** Of all members that have said it, whether they answer now or not. */
  bolts(): readonly string[] {
    return [...this.#known.values()].flatMap(({ bolt }) => (bolt === null ? [] : [bolt]));
  }

  /** As {@link of}; a member that has not said it yet is asked, and its answer waited for a little. */
  async find(nodeId: string): Promise<string | undefined> {
    if (!this.#known.has(nodeId)) {
      const late = deferred();
      const cancel = this.#timers.after(FIND_MS_MAX, () => late.resolve());
      await Promise.race([this.#renew(), late.promise]);
      cancel();
    }
    return this.of(nodeId);
  }

  /** @param own - where this node serves */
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

  /** Asks once more if a question is under way: it may have come before what is asked for. */
  async #renew(): Promise<void> {
    await this.#asked;
    await this.#refresh();
  }

  #refresh(): Promise<void> {
    this.#asked ??= this.#ask().finally(() => {
      this.#asked = undefined;
      if (this.#closed) return;
      const soonMs = this.#tries === 0 ? REFRESH_MS : AGAIN_MS * 2 ** this.#tries;
      const pauseMs = Math.min(soonMs, REFRESH_MS);
      this.#cancel = this.#timers.after(pauseMs, () => void this.#refresh());
    });
    return this.#asked;
  }

  async #ask(): Promise<void> {
    if (this.#closed) return;
    this.#cancel();
    try {
      const own = { ...this.#own };
      const told = await this.#replicator.order("front ends", own, { timeoutMs: ASK_MS_MAX });
      this.#known = toAddresses(told, this.#known);
      const answered = Object.keys(Object(told));
      const isLeaderThere = this.#leaderId === undefined || answered.includes(this.#leaderId);
      const isWhole = isLeaderThere && answered.every((id) => this.#known.has(id));
      this.#tries = isWhole ? 0 : this.#tries + 1;
    } catch {
      // The node starts, stops or has failed; what was known still is the best guess.
      this.#tries += 1;
    }
  }
}

/** A member that did not answer now keeps the address it had, for a while. */
function toAddresses(told: JsonValue, before: ReadonlyMap<string, Told>): Map<string, Told> {
  const answers = new Map(Object.entries(Object(told) as Record<string, unknown>));
  const addresses = new Map<string, Told>();
  for (const [id, { missed, ...places }] of before) {
    if (!answers.has(id) && missed + 1 < MISSED_MAX)
      addresses.set(id, { ...places, missed: missed + 1 });
  }
  for (const [id, frontEnds] of answers) {
    const { http, bolt } = Object(frontEnds) as {
      readonly http?: unknown;
      readonly bolt?: unknown;
    };
    const isKnown = http === null || (typeof http === "string" && URL.canParse(http));
    const place = typeof bolt === "string" && URL.canParse(`bolt://${bolt}`) ? bolt : null;
    if (isKnown) addresses.set(id, { http, bolt: place, missed: 0 });
  }
  return addresses;
}

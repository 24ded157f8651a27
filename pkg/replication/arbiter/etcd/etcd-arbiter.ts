import { messageOf } from "../../../base/message-of.ts";
import type {
  AcquireRequest,
  Arbiter,
  InSyncRequest,
  LeaseRecord,
  LeaseResponse,
  PeerPayload,
  ReleaseRequest,
  RenewRequest,
} from "../../ports/index.ts";
import { ArbiterError } from "../../ports/index.ts";
import { PayloadFields } from "../../wire/index.ts";
import {
  checkRequest,
  decide,
  type LeaseRequest,
  type LeaseState,
  recordOf,
  type StoredLease,
  sameStored,
} from "../lease.ts";
import { ARBITER_LIMITS } from "../limits.ts";
import { storedJson, toStored } from "../stored-lease.ts";
import { RecordWatch } from "../watch-record.ts";
import { EtcdError, EtcdGateway, type EtcdGatewayDeps, type EtcdValue } from "./etcd-gateway.ts";

export interface EtcdArbiterDeps extends Omit<EtcdGatewayDeps, "timeoutMs"> {
  readonly clusterId: string;
  /** Timeout of one operation, including its retries on other etcd members. */
  readonly timeoutMs: number;
  /** Delay before a failed watch is restarted. */
  readonly retryMs: number;
}

/**
 * Both etcd keys, read at one revision: the persistent record of the primary's lease, and the
 * holder key, which exists only while that lease is held.
 */
interface KeyState extends LeaseState {
  readonly record: EtcdValue | undefined;
  readonly holder: EtcdValue | undefined;
  readonly revision: string;
}

const ABSENT = "0";
/** A revision that no key ever has. */
const NEVER = "9223372036854775807";
/**
 * The timeout of one etcd request is the operation's timeout divided by this number, so that time
 * remains to try another member if one hangs.
 */
const REQUESTS_PER_OPERATION = 2;
/**
 * Minimum attempts per operation. Even a single etcd member gets a retry, because a reused HTTP
 * connection may turn out to be dead.
 */
const TRIES_MIN = 2;
/** Restart a watch after this long: a hung member neither sends events nor closes the stream. */
const WATCH_MS = 10_000;

/**
 * An arbiter backed by etcd. It grants the lease that lets one node act as primary. It uses two
 * keys: a persistent lease record, and a holder key attached to an etcd lease. Every change is a
 * compare-and-swap transaction on the revisions that were read.
 */
export class EtcdArbiter implements Arbiter {
  readonly #deps: EtcdArbiterDeps;
  readonly #gateway: EtcdGateway;
  readonly #prefix: string;
  readonly #keys: { readonly record: string; readonly holder: string };
  readonly #watches = new Set<RecordWatch>();
  #closed = false;

  constructor(deps: EtcdArbiterDeps) {
    this.#deps = deps;
    const timeoutMs = Math.max(1, Math.floor(deps.timeoutMs / REQUESTS_PER_OPERATION));
    this.#gateway = new EtcdGateway({ ...deps, timeoutMs });
    this.#prefix = `/nornicdb/${deps.clusterId}/lease`;
    this.#keys = { record: `${this.#prefix}/record`, holder: `${this.#prefix}/holder` };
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

  read(): Promise<LeaseRecord> {
    return this.#tryMembers(async () => recordOf(await this.#readKeys()));
  }

  /**
   * AR-34: sends a write whose condition is false. etcd checks its quota, alarms and permissions
   * before the condition, and creates no revision.
   */
  async rehearse(): Promise<LeaseRecord> {
    const record = await this.read();
    const session = this.#gateway.newSession();
    const write = {
      unchanged: [{ key: this.#keys.record, modRevision: NEVER }],
      puts: Object.values(this.#keys).map((key) => ({ key, value: "" })),
      deletes: [],
    };
    await this.#retry(() => session.change(write), { late: false }, session);
    return record;
  }

  watch(onChange: (record: LeaseRecord) => void, onRead?: (error?: string) => void): () => void {
    const { timers, retryMs } = this.#deps;
    let revision = ABSENT;
    const read = () =>
      this.#tryMembers(async () => {
        const current = await this.#readKeys();
        revision = current.revision;
        return recordOf(current);
      });
    const untilChange = (_known: LeaseRecord, stop: AbortSignal) =>
      this.#waitForChange(revision, stop);
    const watch = new RecordWatch({ read, untilChange, timers, retryMs, onRead }, onChange);
    this.#watches.add(watch);
    return () => {
      watch.stop();
      this.#watches.delete(watch);
    };
  }

  async close(): Promise<void> {
    this.#closed = true;
    for (const watch of this.#watches) watch.stop();
    this.#deps.http.close();
  }

  async #change(request: LeaseRequest): Promise<LeaseResponse> {
    checkRequest(request);
    return this.#tryMembers(async () => {
      for (let attempt = 0; attempt < ARBITER_LIMITS.attemptsMax; attempt += 1) {
        const response = await this.#attempt(request);
        if (response !== undefined) return response;
      }
      throw new ArbiterError("UNREACHABLE", "etcd: too many concurrent changes of the record");
    });
  }

  /**
   * Reads the lease record and applies the request by compare-and-swap.
   * @returns the response; undefined if the record was changed concurrently
   */
  async #attempt(request: LeaseRequest): Promise<LeaseResponse | undefined> {
    const current = await this.#readKeys();
    const next = decide(current, request);
    if (next === undefined) return { ok: false, record: recordOf(current) };
    if (request.kind === "renew" && (await this.#keepAlive(current, next))) {
      const now = await this.#readKeys();
      if (!sameRevisions(current, now)) return undefined;
      return { ok: true, record: recordOf(now) };
    }
    const takes = request.kind === "acquire" || request.kind === "renew";
    const done = takes
      ? await this.#takeLease(current, next)
      : await this.#record(current, next, request.kind === "release");
    if (!done) return undefined;
    const held = takes || (request.kind !== "release" && current.held);
    return { ok: true, record: recordOf({ stored: next, held }) };
  }

  async #readKeys(): Promise<KeyState> {
    const reading = await this.#gateway.read([this.#keys.record, this.#keys.holder]);
    const [record, holder] = reading.values;
    const stored = record === undefined ? undefined : parseStored(record.value);
    return { record, holder, stored, held: holder !== undefined, revision: reading.revision };
  }

  /**
   * Renews the existing etcd lease by keep-alive. Returns false if a new etcd lease is needed: the
   * old one has expired, its TTL is too short, or `next` differs from the stored lease record.
   */
  async #keepAlive({ stored, holder }: KeyState, next: StoredLease): Promise<boolean> {
    if (holder === undefined || !sameStored(stored, next)) return false;
    return (await this.#gateway.keepAlive(holder.lease)) >= seconds(next.ttlMs);
  }

  async #takeLease(current: KeyState, next: StoredLease): Promise<boolean> {
    const lease = await this.#gateway.grant(seconds(next.ttlMs));
    const done = await this.#gateway
      .change({
        unchanged: [
          { key: this.#keys.record, modRevision: current.record?.modRevision ?? ABSENT },
          { key: this.#keys.holder, modRevision: current.holder?.modRevision ?? ABSENT },
        ],
        puts: [
          { key: this.#keys.record, value: JSON.stringify(storedJson(next)) },
          { key: this.#keys.holder, value: `${next.holder} ${next.epoch}`, lease },
        ],
        deletes: [],
      })
      .catch((error: unknown) => {
        if (error instanceof EtcdError && error.leaseGone) return false;
        throw error;
      });
    const over = done ? current.holder?.lease : lease;
    if (over !== undefined) void this.#gateway.revoke(over).catch(() => {});
    return done;
  }

  #record(current: KeyState, next: StoredLease, released: boolean): Promise<boolean> {
    return this.#gateway.change({
      unchanged: [{ key: this.#keys.record, modRevision: current.record?.modRevision ?? ABSENT }],
      puts: [{ key: this.#keys.record, value: JSON.stringify(storedJson(next)) }],
      deletes: released ? [this.#keys.holder] : [],
    });
  }

  /**
   * Runs an operation with failover between etcd members. Retrying is safe, because each operation
   * starts by reading the record. An operation that times out may still take effect.
   */
  #tryMembers<T>(run: () => Promise<T>): Promise<T> {
    const { timers, timeoutMs } = this.#deps;
    return new Promise((resolve, reject) => {
      const over = { late: false };
      const cancel = timers.after(timeoutMs, () => {
        over.late = true;
        reject(new ArbiterError("UNREACHABLE", `etcd: timed out after ${timeoutMs / 1_000} s`));
      });
      this.#retry(run, over).then(resolve, reject).finally(cancel);
    });
  }

  async #retry<T>(
    run: () => Promise<T>,
    over: { readonly late: boolean },
    gateway: EtcdGateway = this.#gateway,
  ): Promise<T> {
    const triesMax = Math.max(TRIES_MIN, gateway.members);
    for (let tries = 1; ; tries += 1) {
      if (this.#closed) throw new ArbiterError("CLOSED", "the arbiter is closed");
      try {
        return await run();
      } catch (error) {
        if (!(error instanceof ArbiterError) || error.code !== "UNREACHABLE") throw error;
        gateway.rotate();
        if (over.late || tries >= triesMax) throw error;
      }
    }
  }

  /** Resolves when a key changes after `revision`, or after `WATCH_MS`. */
  async #waitForChange(revision: string, stop: AbortSignal): Promise<void> {
    const over = new AbortController();
    const range = { from: `${this.#prefix}/`, to: `${this.#prefix}0`, revision };
    const signal = AbortSignal.any([stop, over.signal]);
    const cancel = this.#deps.timers.after(WATCH_MS, () => over.abort());
    try {
      await this.#gateway.watch(range, () => over.abort(), signal);
    } catch (error) {
      if (over.signal.aborted) return;
      this.#gateway.rotate();
      throw error;
    } finally {
      cancel();
    }
  }
}

function sameRevisions(a: KeyState, b: KeyState): boolean {
  return a.record?.modRevision === b.record?.modRevision && a.holder?.lease === b.holder?.lease;
}

function seconds(ttlMs: number): number {
  return Math.ceil(ttlMs / 1000);
}

function parseStored(text: string): StoredLease {
  try {
    return toStored(new PayloadFields(JSON.parse(text) as PeerPayload, "record"));
  } catch (cause) {
    const reason = messageOf(cause);
    throw new ArbiterError("INVALID", `etcd: the lease record is corrupt (${reason})`, { cause });
  }
}

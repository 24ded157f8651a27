import { hash } from "node:crypto";
import { digestHash, packEntries } from "../../../pkg/backup/entry-codec.ts";
import {
  type ArchiveProgress,
  Archiver,
  type ArchiveSchedule,
  type ArchiveSource,
  type Catalog,
  chooseHistory,
  planRecovery,
  Repository,
  replay,
  startOf,
} from "../../../pkg/backup/index.ts";
import { toLogIndex, toTerm } from "../../../pkg/base/index.ts";
import type { Timeline } from "../../../pkg/replication/history/index.ts";
import type { Digest, Entry, StateMachine } from "../../../pkg/replication/ports/index.ts";
import { delay, type Logger } from "../../../pkg/runtime/index.ts";
import { MemoryBucket } from "../../support/backup/memory-bucket.ts";
import { seededRandom, VirtualTime } from "../../support/index.ts";

export const MINUTE_MS = 60_000;
export const HOUR_MS = 60 * MINUTE_MS;
const WRITE_MS = 200;
const LATENCY_MS = 20;
const DEFAULTS: ArchiveSchedule = {
  intervalMs: 500,
  snapshotIntervalMs: 24 * HOUR_MS,
  retentionMs: 168 * HOUR_MS,
  snapshotsMin: 2,
  appendOnly: false,
};

/** About 200 bytes, of which 64 cannot be compressed. */
function payloadOf(index: number): Buffer {
  const unique = hash("sha512", String(index), "base64");
  return Buffer.from(`${index} ${unique} ${"put_node ".repeat(12)}`);
}

/**
 * The production archiver on a computed log with five writes a second, which is fast enough for a
 * simulated week. Every entry is a function of its index, so the state is only a position.
 */
export class SteadyLoad {
  readonly time = new VirtualTime();
  readonly bucket = new MemoryBucket();
  readonly events: string[] = [];
  /** For each leader, its requests up to and including the upload of its first segment. */
  readonly startRequests: number[] = [];
  /** The longest time from a write to the end of its upload, apart from a leader's first. */
  lagMsMax = 0;
  objectsMax = 0;
  progress: ArchiveProgress | undefined;
  /** Runs before each request takes effect, and may throw. */
  onRequest: (request: string) => void = () => {};
  /** The archivers read it at each round, so a test may change it. */
  readonly schedule: { -readonly [Key in keyof ArchiveSchedule]: ArchiveSchedule[Key] };
  readonly #random = seededRandom("steady load");
  readonly #startMs = this.time.wallMs();
  readonly #terms: Timeline[] = [];
  #uploaded = 0;

  constructor(schedule: Partial<ArchiveSchedule> = {}) {
    this.schedule = { ...DEFAULTS, ...schedule };
  }

  #applied(): number {
    return Math.floor(this.time.monotonicMs() / WRITE_MS);
  }

  #positionAt(index: number) {
    const term = this.#terms.findLast(({ first }) => first <= index)?.term ?? 0;
    return { index: toLogIndex(index), term: toTerm(term) };
  }

  #digestAt(index: number): Digest {
    return { position: this.#positionAt(index), shards: [index] };
  }

  /** Kills the leader, if there is one, and starts another. */
  elect(): void {
    const { time, bucket } = this;
    const term = this.#terms.length + 1;
    const id = String(term).padStart(16, "0");
    this.#terms.push({ first: this.#applied() + 1, term, id, writer: "a", cause: "election" });
    let requests = 0;
    const store = bucket.connect(async (phase, request) => {
      if (phase === "response") return this.#onResponse(request, term, requests);
      requests += 1;
      await delay(time, LATENCY_MS);
      if (term === this.#terms.length) this.onRequest(request);
      if (term < this.#terms.length) await new Promise(() => {});
    });
    const logger: Logger = { log: (_, event) => void this.events.push(event), child: () => logger };
    new Archiver({
      source: this.#source(term),
      repository: new Repository(store, undefined, this.#random),
      origin: { clusterId: "nornicdb", nodeId: "a", model: "graph" },
      schedule: this.schedule,
      modifiedAt: -1,
      restoredFrom: undefined,
      clock: time,
      timers: time,
      random: this.#random,
      logger,
    }).start();
  }

  #onResponse(request: string, term: number, requests: number): void {
    const last = Number(/^PUT .*\/log-\d+-(\d+)/.exec(request)?.[1] ?? 0);
    if (last <= this.#uploaded) return;
    const lagMs = this.time.monotonicMs() - (this.#uploaded + 1) * WRITE_MS;
    if (this.startRequests[term - 1] !== undefined) this.lagMsMax = Math.max(this.lagMsMax, lagMs);
    this.startRequests[term - 1] ??= requests;
    this.objectsMax = Math.max(this.objectsMax, this.bucket.objects.size);
    this.#uploaded = last;
  }

  #source(term: number): ArchiveSource {
    const startedAtMs = this.time.wallMs();
    return {
      status: () => ({
        ledTerm: term,
        term,
        isLeader: true,
        ledUntilMs: this.time.wallMs(),
        startedAtMs,
        emptyAtMs: term === 1 ? this.#startMs : undefined,
        firstIndex: Math.max(1, this.#applied() - 10_000),
        appliedIndex: this.#applied(),
      }),
      history: () => ({
        origin: { id: "f".repeat(16), first: 1, isFinal: true },
        timelines: [...this.#terms],
        last: Math.max(this.#applied(), (this.#terms.at(-1) as Timeline).first),
      }),
      checkpoint: async () => {
        const digest = this.#digestAt(this.#applied());
        return { ...digest.position, digest: digestHash(digest) };
      },
      termsAt: (indexes) => indexes.map((index) => this.#positionAt(index).term),
      read: (after, upTo) => {
        const { index: first, term: own } = this.#positionAt(after.index + 1);
        const index = Math.min(upTo, (this.#terms[own]?.first ?? upTo + 1) - 1);
        const entries: Entry[] = [];
        for (let at: number = first; at <= index; at += 1)
          entries.push({
            index: toLogIndex(at),
            term: own,
            kind: "command",
            payload: payloadOf(at),
          });
        return { first, index, term: own, commands: entries.length, bytes: packEntries(entries) };
      },
      snapshot: async () => {
        const position = this.#positionAt(this.#applied());
        async function* chunks() {
          yield Buffer.from(String(position.index));
        }
        return { position, sizeBytes: 16, chunks, close: async () => {} };
      },
      report: (progress) => {
        if (term === this.#terms.length) this.progress = progress;
      },
    };
  }

  reader(): Repository {
    return new Repository(this.bucket.connect(), undefined, this.#random);
  }

  /**
   * Replays from each snapshot to the next, which passes through every retained position, and to a
   * random position in between.
   * @param listed - an earlier listing
   * @returns the first and last position
   * @throws Error if an uploaded entry is absent or differs
   */
  async verify(listed?: Catalog): Promise<[number, number]> {
    const repository = this.reader();
    const history = chooseHistory(listed ?? (await repository.catalog()), "", {});
    const { snapshots } = history;
    const end = listed === undefined ? this.#uploaded : history.end.index;
    for (const [at, { index }] of snapshots.entries()) {
      const next = snapshots[at + 1]?.index ?? end;
      for (const target of [next, this.#random.between(index, next)]) {
        const reached = await replay(
          planRecovery(history, target, index),
          repository,
          this.#checker(),
        );
        if (reached.index !== target) throw new Error(`restored ${reached.index}, not ${target}`);
      }
    }
    return [startOf(history).index, end];
  }

  #checker(): StateMachine {
    let applied = 0;
    const checker = {
      restore: async (chunks: AsyncIterable<Uint8Array>) => {
        for await (const chunk of chunks) applied = Number(Buffer.from(chunk).toString());
      },
      applyBatch: (entries: readonly Entry[]) => {
        for (const { index, term, payload } of entries) {
          applied += 1;
          const isInPlace = index === applied && term === this.#positionAt(index).term;
          if (!isInPlace || !payloadOf(index).equals(payload))
            throw new Error(`entry ${applied} differs`);
        }
        return [];
      },
      getWALPosition: () => this.#positionAt(applied),
      digest: () => this.#digestAt(applied),
    };
    return checker as unknown as StateMachine;
  }
}

import type { ArchiveSource } from "../../../pkg/backup/archive/source.ts";
import { packEntries } from "../../../pkg/backup/entry-codec.ts";
import {
  encodeIdentity,
  FIRST_TENURE,
  type Identity,
  type Tenure,
} from "../../../pkg/backup/identity.ts";
import {
  handoverName,
  identityName,
  pointName,
  segmentName,
  timelineId,
} from "../../../pkg/backup/names.ts";
import { ClaimFile } from "../../../pkg/backup/ownership/claim-file.ts";
import { lastTermOf } from "../../../pkg/backup/ownership/rules.ts";
import { Repository } from "../../../pkg/backup/repository.ts";
import {
  type History,
  historyUpTo,
  type Timeline,
} from "../../../pkg/replication/history/index.ts";
import type { Entry } from "../../../pkg/replication/ports/index.ts";
import { silentLogger } from "../../../pkg/runtime/index.ts";
import { SimDisk, seededRandom, VirtualTime } from "../index.ts";
import { type Interceptor, MemoryBucket } from "./memory-bucket.ts";

/** A log of ten entries in term 1. */
export const ORIGINAL: History = {
  origin: { id: "original", first: 1, isFinal: true },
  timelines: [{ id: "000000000000000a", first: 1, term: 1, writer: null, cause: "election" }],
  last: 10,
};

/** The same log, as a release without timeline ids has written it. */
export const UNIDENTIFIED: History = {
  origin: null,
  timelines: [{ id: null, first: 1, term: 1, writer: null, cause: "unknown" }],
  last: 10,
};

/** Continues a log after `index` with five entries on a new timeline, by default in the next term. */
export function branch(
  log: History,
  index: number,
  cause: Timeline["cause"],
  changes: Partial<Timeline> = {},
): History {
  const { origin, timelines } = historyUpTo(log, index);
  const next = { id: `${cause}-${index}`, first: index + 1, term: lastTermOf(log) + 1, cause };
  return {
    origin,
    timelines: [...timelines, { ...next, writer: null, ...changes }],
    last: index + 5,
  };
}

export function withOrigin(log: History, id: string, first = 1): History {
  return { ...log, origin: { id, first, isFinal: first === 1 } };
}

export const FOREIGN = withOrigin(branch(ORIGINAL, 0, "election"), "foreign");

export function identityOf(
  history: History,
  tenure: Partial<Tenure> = {},
  claimant?: string,
): Identity {
  return {
    clusterId: "cluster",
    history,
    retentionMs: 1,
    tenure: { ...FIRST_TENURE, generation: 1, ...tenure },
    claimant,
  };
}

const ORIGIN = { clusterId: "cluster", nodeId: "n1", model: "graph" };

const packCommand = (text: string): Uint8Array =>
  packEntries([{ kind: "command", payload: new TextEncoder().encode(text) } as Entry]);

/** A backup in memory, to which a test adds timelines directly, and one node's view of it. */
export class StagedBackup {
  readonly time = new VirtualTime();
  readonly bucket = new MemoryBucket();
  readonly #random = seededRandom(1);
  readonly disk = new SimDisk({ time: this.time, random: this.#random });
  readonly claimant = {
    id: "own-disk",
    file: new ClaimFile(this.disk, "/data", "memory://bucket"),
  };
  readonly status = { term: 1, isLeader: true, appliedIndex: 10, startedAtMs: 0 };
  readonly requests: string[] = [];
  readonly events: string[] = [];
  intercept: Interceptor | undefined;
  readonly repository = new Repository(
    this.bucket.connect(async (phase, request) => {
      if (phase === "request") this.requests.push(request);
      await this.intercept?.(phase, request);
    }),
    undefined,
    this.#random,
  );
  #sequence = 0;

  /** @param command - the payload of the node's entries; undefined if it has compacted them */
  deps(log: History = ORIGINAL, command?: string) {
    const source = {
      history: () => log,
      status: () => this.status,
      termsAt: () => [command === undefined ? null : 1],
      read: (_: unknown, index: number) => ({
        first: index,
        index,
        term: 1,
        bytes: packCommand(command ?? ""),
      }),
    };
    return {
      source: source as unknown as ArchiveSource,
      repository: this.repository,
      origin: ORIGIN,
      schedule: { appendOnly: false, retentionMs: 1 },
      restoredFrom: undefined,
      clock: this.time,
      timers: this.time,
      random: this.#random,
      logger: { ...silentLogger, log: (_: string, event: string) => void this.events.push(event) },
    };
  }

  /**
   * Adds a timeline with a snapshot, and a segment whose only entry is the command `archived`.
   * @param writer - only a log for a release that writes no identity
   * @returns the timeline's id
   */
  async add(writer: Identity | History): Promise<string> {
    const { repository } = this;
    const log = "history" in writer ? writer.history : writer;
    this.#sequence += 1;
    const start = Math.max(0, log.last - 1);
    const name = { id: timelineId(this.#sequence, new Uint8Array(4)), start, parent: undefined };
    const end = { index: log.last, term: lastTermOf(log), timeMs: this.time.wallMs() };
    if ("history" in writer)
      await repository.writePlain(identityName(name), encodeIdentity(writer));
    await repository.writePlain(pointName(name, "snapshot", { ...end, index: start }), ORIGIN);
    const segment = segmentName(name, { ...end, first: log.last, commands: 1 });
    if (log.last > 0) await repository.writePlain(segment, {}, [packCommand("archived")]);
    return name.id;
  }

  record(timeline: string, stage: "requested" | "accepted" | "released"): Promise<void> {
    return this.repository.writePlain(handoverName(timeline, stage), { holdMs: 60_000 });
  }

  names(pattern: RegExp): string[] {
    return [...this.bucket.objects.keys()].filter((name) => pattern.test(name));
  }

  remove(pattern: RegExp): void {
    for (const name of this.names(pattern)) this.bucket.objects.delete(name);
  }

  /** Runs virtual time until the work has ended. */
  finish<T>(work: Promise<T>): Promise<T> {
    return this.time.run(work, { ticksMax: 2_000 });
  }
}

export async function backupOf(...writers: (Identity | History)[]): Promise<StagedBackup> {
  const backup = new StagedBackup();
  for (const writer of writers) await backup.add(writer);
  return backup;
}

import type { WriteResult } from "../mode/tickets.ts";
import type { VersionGuard, VersionGuards } from "../ports/index.ts";
import type { Relocation, ReplayJournal } from "./replay-journal.ts";
import type { RefusedWrite, SalvagedEntry } from "./salvage-files.ts";

export interface ReplayDeps {
  readonly journal: ReplayJournal;
  /**
   * Rewrites the expected record versions of conditional writes. If omitted, commands are sent
   * unchanged.
   */
  readonly guards?: VersionGuards | undefined;
  /** Submits the writes to the primary, and resolves with one final result per payload. */
  offer(payloads: readonly Uint8Array[]): Promise<readonly WriteResult[]>;
}

/** Maximum number of writes sent in one message. */
const BATCH_MAX = 256;
/** Limit on refused writes listed in the report. */
const REFUSED_MAX = 1_000;

/**
 * HB-32: resubmits the writes that a failover discarded, from the file they were saved in to the
 * primary, in order and each under its original request id. A conditional write names the record
 * version that it expects, and a version is a log index. If that index belongs to an earlier write
 * of the file, it is replaced by the version that the replay of that write produced. Other expected
 * versions are kept, so a conditional write to a record that has changed since the failover is
 * refused, and so is every write that depends on it.
 */
export class Replay {
  readonly #deps: ReplayDeps;
  #batch: { readonly index: number; readonly payload: Uint8Array }[] = [];
  readonly #refusedIndexes = new Set<number>();
  /** The old and new log indexes of the entries replayed so far, in ascending order. */
  readonly #relocations: Relocation[] = [];
  /** The last index that both histories share. */
  #forkIndex: number | undefined;
  /** For the records of `VersionGuards.guard`: the new index of their last replayed write. */
  readonly #replayedVersions = new Map<string, number>();
  readonly #report = {
    applied: 0,
    known: 0,
    refused_count: 0,
    refused: [] as RefusedWrite[],
  };

  constructor(deps: ReplayDeps) {
    this.#deps = deps;
  }

  async run(entries: Iterable<SalvagedEntry>) {
    for (const entry of entries) {
      this.#forkIndex ??= entry.index - 1;
      if (entry.kind === "command" && !entry.isRejected) await this.#add(entry);
    }
    await this.#flush();
    this.#report.refused.sort((a, b) => a.index - b.index);
    return this.#report;
  }

  async #add({ index, payload }: SalvagedEntry): Promise<void> {
    const { guards } = this.#deps;
    const named: VersionGuard[] = [];
    guards?.rewrite(payload, (guard) => {
      named.push(guard);
      return guard.version;
    });
    const unanswered = this.#batch[0]?.index ?? Number.POSITIVE_INFINITY;
    if (this.#batch.length >= BATCH_MAX || named.some(({ version }) => version >= unanswered)) {
      await this.#flush();
    }
    const missing = named.find(({ key, version }) => key && this.#refusedIndexes.has(version));
    if (missing !== undefined) {
      const message = `it depends on entry ${missing.version}, which was refused`;
      this.#refuse(index, { code: "VERSION_MISMATCH", message });
      return;
    }
    const rewritten = guards?.rewrite(payload, (guard) => this.#versionOf(guard));
    await this.#enqueue(index, rewritten ?? payload);
  }

  async #enqueue(index: number, payload: Uint8Array): Promise<void> {
    const { guards, journal } = this.#deps;
    const keys: string[] = [];
    const guarded = guards?.guard?.(payload, (key) => {
      keys.push(key);
      return this.#replayedVersions.get(key) ?? (this.#forkIndex as number);
    });
    this.#batch.push({ index, payload: guarded ?? payload });
    if (keys.length === 0) return;
    await this.#flush();
    const version = journal.get(index)?.to;
    if (version !== undefined) for (const key of keys) this.#replayedVersions.set(key, version);
  }

  #versionOf({ version, key }: VersionGuard): number {
    if (key === null)
      return this.#relocations.findLast(({ from }) => from <= version)?.to ?? version;
    const relocation = this.#deps.journal.get(version);
    return relocation?.unchanged[key] ?? relocation?.to ?? version;
  }

  async #flush(): Promise<void> {
    const { journal, guards, offer } = this.#deps;
    const batch = this.#batch;
    if (batch.length === 0) return;
    this.#batch = [];
    const answers = await offer(batch.map(({ payload }) => payload));
    const fresh: Relocation[] = [];
    for (const [at, { index }] of batch.entries()) {
      const answer = answers[at] as WriteResult;
      if ("refused" in answer) this.#refuse(index, answer.refused);
      else if (!answer.result.ok) this.#refuse(index, answer.result);
      // The write was already applied under its request id, so no new log index is recorded for it.
      // Either an earlier replay applied it and recorded the index, or a client's retry did,
      // possibly with a different result.
      else if (answer.result.replayed) this.#report.known += 1;
      else {
        const unchanged = guards?.unchanged(answer.result.value) ?? {};
        fresh.push({ from: index, to: answer.result.index, unchanged });
      }
    }
    this.#report.applied += fresh.length;
    journal.add(fresh);
    this.#relocations.push(...batch.flatMap(({ index }) => journal.get(index) ?? []));
  }

  #refuse(index: number, { code, message }: { readonly code: string; readonly message: string }) {
    this.#refusedIndexes.add(index);
    this.#report.refused_count += 1;
    const { refused } = this.#report;
    if (refused.length < REFUSED_MAX) refused.push({ index, code, message });
  }
}

import {
  type Catalog,
  chooseHistory,
  planRecovery,
  type Repository,
  type RestoredFrom,
  replay,
} from "../../../../pkg/backup/index.ts";
import { type Position, termOfNewHistory, toLogIndex, toTerm } from "../../../../pkg/base/index.ts";
import { EMPTY_HISTORY, type History } from "../../../../pkg/replication/history/index.ts";
import type { Entry, StateMachine } from "../../../../pkg/replication/ports/index.ts";

/** The durable data of a standalone node whose state is the list of its writes. */
export class ListNode {
  entries: (readonly [term: number, value: string])[] = [];
  firstIndex = 1;
  term = 1;
  restoredFrom: RestoredFrom | undefined;
  #history: History = EMPTY_HISTORY;

  get values(): string[] {
    return this.entries.map(([, value]) => value);
  }

  async restoreFrom(
    catalog: Catalog,
    repository: Repository,
    id: string,
    nowMs: number,
    timeline?: string,
  ) {
    if (catalog.histories.every(({ end }) => end.index === 0)) return;
    const history = chooseHistory(catalog, "", { timeline });
    const plan = planRecovery(history, history.end.index);
    const { index, term } = await replay(plan, repository, this as unknown as StateMachine);
    this.firstIndex = index + 1;
    this.term = termOfNewHistory(term, nowMs);
    this.#history = history.log;
    this.restoredFrom = { id, clusterId: "nornicdb", history: history.log };
  }

  /** Each start begins a timeline of the log, which replaces an empty one. */
  begin(id: string): void {
    const { origin, timelines } = this.#history;
    const { term } = this;
    const first = this.entries.length + 1;
    const cause = first > 1 && first === this.firstIndex ? "restore" : "start";
    const own = { first, term, id, writer: "a", cause } as const;
    this.#history = {
      origin: first > 1 ? origin : { id, first, isFinal: true },
      timelines: [...timelines.filter((one) => one.first < first), own],
      last: first - 1,
    };
  }

  withOpenTimeline(): History {
    return { ...this.#history, last: this.entries.length };
  }

  termAt(index: number): number | undefined {
    if (index < this.firstIndex - 1) return undefined;
    return index === 0 ? 0 : this.entries[index - 1]?.[0];
  }

  read(first: number, last: number): Entry[] {
    return this.entries.slice(first - 1, last).map(([term, value], at) => ({
      index: toLogIndex(first + at),
      term: toTerm(term),
      kind: "command",
      payload: Buffer.from(value),
    }));
  }

  getWALPosition(): Position {
    return { index: toLogIndex(this.entries.length), term: toTerm(this.entries.at(-1)?.[0] ?? 0) };
  }

  digest() {
    return { position: this.getWALPosition(), shards: [this.values.join().length] };
  }

  snapshot() {
    const bytes = Buffer.from(JSON.stringify(this.entries));
    const position = this.getWALPosition();
    return { position, sizeBytes: bytes.length, chunks: () => [bytes], close: async () => {} };
  }

  async restore(chunks: AsyncIterable<Uint8Array>): Promise<void> {
    for await (const chunk of chunks) this.entries = JSON.parse(Buffer.from(chunk).toString());
  }

  applyBatch(entries: readonly Entry[]): [] {
    for (const { term, payload } of entries) this.entries.push([term, `${Buffer.from(payload)}`]);
    return [];
  }
}

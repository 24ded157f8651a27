import type { Awaitable, LogIndex, Position } from "../../base/index.ts";
import { callMethod, forwardMethods } from "../../replication/ports/forwarding-state-machine.ts";
import type { ComparableContent, Digest, RegionLog } from "../../replication/ports/index.ts";
import type { StateMachineMethod } from "../../replication/ports/state-machine.ts";
import { toOperationResult } from "../apply/offline-writes.ts";
import type { CachedRequest, Counts, Prepared, StateRules } from "../apply/state-engine.ts";
import type { DecodedCommand } from "../graph/commands.ts";
import type { Change, EdgeQuery, GraphCounts, NodeQuery } from "../graph/graph.ts";
import type { SqliteReader } from "./graph/sqlite-reader.ts";
import { PointReads } from "./point-reads.ts";
import type { SqliteStorage } from "./sqlite-storage.ts";
import { type MachineOptions, StoreMachine } from "./store-machine.ts";

/** What the rules of a plain graph and of a region have in common. */
export interface GraphCommandRules extends StateRules {
  readonly counts: Counts & GraphCounts;
  prepareCommand(command: DecodedCommand, version: number): Prepared;
}

export interface SingleThreadStorage<Rules, Reader>
  extends Pick<
    StoreMachine<Rules, Reader>,
    StateMachineMethod & keyof StoreMachine<never, never>
  > {}

/** Graph storage that runs in the calling thread, for simulation, tests and small machines. */
// biome-ignore lint/suspicious/noUnsafeDeclarationMerging: forwardMethods defines the methods
export class SingleThreadStorage<
    Rules extends GraphCommandRules = GraphCommandRules,
    Reader extends SqliteReader = SqliteReader,
  >
  extends PointReads
  implements SqliteStorage
{
  static {
    forwardMethods(SingleThreadStorage.prototype, (method, args, self) =>
      callMethod(self.#machine, method, args),
    );
  }

  readonly path: string;
  readonly content: ComparableContent;
  readonly regions: RegionLog | undefined;
  readonly #machine: StoreMachine<Rules, Reader>;

  constructor(options: MachineOptions<Rules, Reader>) {
    super();
    this.#machine = new StoreMachine(options);
    this.path = this.#machine.path;
    this.content = this.#machine.content;
    this.regions = this.#machine.regions;
  }

  setWALPosition(position: Position): void {
    this.#machine.setWALPosition(position);
  }

  async recomputeDigest(read?: Int32Array): Promise<Digest> {
    const { reader, position } = this.#machine.latest();
    return { position, shards: reader.recomputeShards(read) };
  }

  async findNodes(query: NodeQuery, atLeast: Position) {
    return this.#machine.readerAt(atLeast).findNodes(query);
  }

  async findEdges(query: EdgeQuery, atLeast: Position) {
    return this.#machine.readerAt(atLeast).findEdges(query);
  }

  async committed(atLeast: Position) {
    return this.#machine.committed(atLeast);
  }

  async findRequest(requestId: string): Promise<CachedRequest | undefined> {
    return this.#machine.findRequest(requestId);
  }

  onRelease(release: () => Awaitable<void>) {
    return this.#machine.onRelease(release);
  }

  changes(
    after: LogIndex | Position,
    limit: number,
    charsMax?: number,
  ): Promise<readonly Change[]> {
    return this.#machine.readChanges(after, limit, charsMax);
  }

  protected async withReader<T>(atLeast: Position, read: (reader: Reader) => T): Promise<T> {
    return read(this.#machine.readerAt(atLeast));
  }

  protected get rules(): Rules {
    return this.#machine.rules;
  }

  /** Commits first, so that the reader sees all applied entries. */
  protected latest(): Reader {
    return this.#machine.latest().reader;
  }

  protected writeOffline(command: DecodedCommand) {
    return toOperationResult(
      this.#machine.write((rules, version) => rules.prepareCommand(command, version)),
    );
  }
}

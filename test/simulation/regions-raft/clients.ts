import type { JsonValue, RegionId } from "../../../pkg/base/index.ts";
import { encodeRegionOperation } from "../../../pkg/storage/crdt/codec/region-commands.ts";
import { encodeOperations, type Operation } from "../../../pkg/storage/index.ts";
import type { SeededRandom } from "../../support/index.ts";
import { Violation } from "../cores/violation.ts";
import type { BindingRules } from "./binding.ts";
import { type Command, type RegionCluster, START_MS } from "./region-cluster.ts";
import type { RegionLink } from "./region-link.ts";
import type { RegionNode } from "./region-node.ts";
import type { RegionSwarm } from "./swarm.ts";

export const COUNTER = "counter";
const NODE_IDS = ["a", "b"];
const EDGE_IDS = ["e", "f"];
const TIMEOUT_MS = 3_000;
const WAIT_MS = 4_000;
const ATTEMPTS_MAX = 8;

interface ClientRequest {
  readonly cluster: RegionCluster;
  readonly command: Command;
  readonly id: string;
  /** Whether the write waits for a remote acknowledgement. */
  readonly waits: boolean;
  readonly attemptsMax: number;
  /**
   * Called with null if the state machine refused the command, and undefined if the outcome is
   * unknown.
   */
  readonly ended: (value: JsonValue | null | undefined) => void;
}

/** The workload of clients and operators in all regions, and the responses that they received. */
export class Clients {
  private readonly swarm: RegionSwarm;
  private readonly link: RegionLink;
  private readonly binding: BindingRules;
  /** Per region, the highest sequence number acknowledged as replicated to another region. */
  readonly reached = new Map<RegionId, number>();
  readonly counted = { acknowledged: 0, asked: 0 };
  writes = 0;
  acknowledged = 0;
  readonly #random: SeededRandom;
  #lastId = 0;

  constructor(swarm: RegionSwarm, link: RegionLink, random: SeededRandom, binding: BindingRules) {
    this.swarm = swarm;
    this.link = link;
    this.binding = binding;
    this.#random = random;
  }

  /** Issues one random client request. */
  act(cluster: RegionCluster): void {
    if (cluster.isGone) return;
    const kind = this.#random.below(20);
    if (kind < 14) this.#write(cluster);
    else if (kind < 17) this.#increment(cluster);
    else if (kind < 18) this.#resolve(cluster);
    else this.forget(cluster);
  }

  createCounter(cluster: RegionCluster): void {
    const command = encodeOperations([{ op: "put_node", id: COUNTER, labels: [], properties: {} }]);
    this.#send({ cluster, command, ended: () => {}, waits: false, attemptsMax: 1_000 });
  }

  /** Sends an admin command, retrying until it gets a response. */
  admin(
    cluster: RegionCluster,
    operation: Parameters<typeof encodeRegionOperation>[0],
    ended: ClientRequest["ended"],
  ): void {
    const command = encodeRegionOperation(operation);
    this.#send({ cluster, command, ended, waits: false, attemptsMax: 1_000 });
  }

  forget(cluster: RegionCluster): void {
    const beforeMs = START_MS + this.link.time.now + 1e9;
    const command = encodeRegionOperation({ op: "forget", beforeMs, after: "" });
    const ended = (value: JsonValue | null | undefined) => {
      const forgotten = (value as { readonly forgotten?: number } | null | undefined)?.forgotten;
      if (forgotten !== undefined && forgotten > 0) this.link.count("forgotten");
    };
    this.#send({ cluster, command, ended, waits: false, attemptsMax: 1 });
  }

  #write(cluster: RegionCluster): void {
    const count = this.#random.pick([1, 1, 1, 2, 3]);
    const command = encodeOperations(Array.from({ length: count }, () => this.#operation(cluster)));
    const waits = this.#random.chance(...this.swarm.waits);
    this.writes += 1;
    const ended = (value: JsonValue | null | undefined) => {
      if (value !== null && value !== undefined) this.acknowledged += 1;
    };
    this.#send({ cluster, command, ended, waits, attemptsMax: ATTEMPTS_MAX });
  }

  #increment(cluster: RegionCluster): void {
    const by = this.#random.between(1, 9);
    const command = encodeOperations([{ op: "increment_node", id: COUNTER, property: "hits", by }]);
    const waits = this.#random.chance(...this.swarm.waits);
    this.counted.asked += by;
    const ended = (value: JsonValue | null | undefined) => {
      if (value === null) this.counted.asked -= by;
      else if (value !== undefined) this.counted.acknowledged += by;
    };
    this.#send({ cluster, command, ended, waits, attemptsMax: ATTEMPTS_MAX });
  }

  #resolve(cluster: RegionCluster): void {
    const open = cluster.pickNode()?.conflicts() ?? [];
    if (open.length === 0) return;
    const { id, losers } = this.#random.pick(open);
    const { origin, seq } = this.#random.pick(losers);
    const choice = this.#random.pick([
      { keep: "winner" } as const,
      { keep: "loser", origin, seq } as const,
      { value: `resolved ${this.#lastId}` },
    ]);
    const command = encodeRegionOperation({ op: "resolve", id, choice });
    const ended = (value: JsonValue | null | undefined) => {
      if (value !== null && value !== undefined) this.link.count("resolved");
    };
    this.#send({ cluster, command, ended, waits: false, attemptsMax: ATTEMPTS_MAX });
  }

  /** Most values are unique, to identify their writer. Some are equal on purpose. */
  #operation({ id: region }: RegionCluster): Operation {
    const random = this.#random;
    const id = random.pick(NODE_IDS);
    const value = random.chance(1, 6) ? "same" : `${region} ${this.#lastId}`;
    const properties = Object.fromEntries([[random.pick(["p", "q"]), value]]);
    const kind = random.below(10);
    if (kind < 3) {
      return { op: "put_node", id, labels: random.pick([[], ["A"], ["A", "B"]]), properties };
    }
    if (kind < 6) return { op: "patch_node", id, properties };
    if (kind < 7) return { op: "delete_node", id, detach: random.chance(2, 3) };
    const edge = random.pick(EDGE_IDS);
    if (kind < 8) return { op: "delete_edge", id: edge };
    const [from, to] = [random.pick(NODE_IDS), random.pick(NODE_IDS)];
    return { op: "put_edge", id: edge, from, to, type: random.pick(["T", "U"]), properties };
  }

  #send(request: Omit<ClientRequest, "id">): void {
    this.#lastId += 1;
    this.#attempt({ ...request, id: `client-${this.#lastId}` }, 1);
  }

  /** After a timeout, the client retries on any node with the same request id. */
  #attempt(request: ClientRequest, attempt: number): void {
    const { time, random } = this.link;
    const { cluster, command, ended } = request;
    const again = () => {
      if (cluster.isGone || attempt >= request.attemptsMax) ended(undefined);
      else time.after(random.between(100, 1_500), () => this.#attempt(request, attempt + 1));
    };
    const node = cluster.pickNode();
    if (node?.region === undefined || cluster.isGone) {
      again();
      return;
    }
    let isOver = false;
    const once = (run: () => void) => () => {
      if (!isOver) run();
      isOver = true;
    };
    const onTimeout = once(again);
    time.after(TIMEOUT_MS + (request.waits ? WAIT_MS : 0), onTimeout);
    const id = this.binding.retryId(request.id, attempt);
    cluster.propose(node, command, id, (result) => {
      if (result === undefined) onTimeout();
      else if (!result.ok) once(() => ended(null))();
      else if (!request.waits) once(() => ended(result.value))();
      else
        this.#wait(
          node,
          once(() => ended(result.value)),
          onTimeout,
        );
    });
  }

  #wait(node: RegionNode, reached: () => void, onTimeout: () => void): void {
    const { cluster } = node;
    const seq = node.region?.meta.have.get(cluster.id) ?? 0;
    const { incarnation } = node.node;
    const request = node.wait((isReached) => {
      this.link.count(isReached ? "reached" : "not reached");
      if (!isReached) {
        onTimeout();
        return;
      }
      const others = this.link.clusters.filter((other) => other !== cluster);
      if (!others.some(({ have }) => (have.get(cluster.id) ?? 0) >= seq)) {
        throw new Violation(
          `change ${seq} of ${cluster.id} was acknowledged before another region had it`,
        );
      }
      this.reached.set(cluster.id, Math.max(seq, this.reached.get(cluster.id) ?? 0));
      reached();
    });
    this.link.time.after(WAIT_MS, () => {
      if (node.node.incarnation === incarnation && node.node.up) node.cancelWait(request);
    });
  }
}

import type { Activity } from "../../../hrana/open-streams.ts";
import type { HranaServer } from "../../../hrana/server.ts";
import type { AnyReplicator } from "../../../replication/client/index.ts";
import { COORDINATE_ACTION } from "../../../replication/mode/write-gate.ts";
import type { Clock, Random } from "../../../runtime/index.ts";
import type { Importer } from "../../../sqlite/adoption/importer.ts";
import type { GateRequest, LockStatus } from "../../../sqlite/format/gate-protocol.ts";

/** The topic, its request and its response are a peer format. */
const TOPIC = "sqlite transactions";
const RESPONSE_MS_MAX = 2_000;

interface InspectedNode {
  readonly replicator: AnyReplicator;
  readonly importer: Importer;
  readonly hranaUrl?: string | undefined;
  readonly listener?: HranaServer | undefined;
}

interface Selection {
  /** Undefined for an administrator, who sees everything. */
  readonly user: string | undefined;
  /** Selects only this transaction, and rolls it back. */
  readonly terminate?: string;
}

/** In the format of `GET /admin/transactions`. */
type Listed = Readonly<Record<string, unknown>>;

interface Listing {
  readonly transactions: readonly Listed[];
  readonly unavailable: readonly { readonly node: string; readonly reason: string }[];
}

/** Lists and ends the Hrana streams of all members, and the holder of the leader's write lock. */
export class Transactions {
  readonly node: InspectedNode;
  readonly clock: Clock;
  readonly #random: Random;

  constructor(node: InspectedNode, { clock, random }: { clock: Clock; random: Random }) {
    this.node = node;
    this.clock = clock;
    this.#random = random;
    node.replicator.memberCalls.serve(TOPIC, (selection: Selection) => this.#selectOwn(selection));
  }

  async select(selection: Selection): Promise<Listing> {
    const { replicator } = this.node;
    const [own, others] = await Promise.all([
      this.#selectOwn(selection),
      replicator.mode() === "standalone"
        ? []
        : replicator.memberCalls.call<Listed[]>(null, TOPIC, selection, RESPONSE_MS_MAX),
    ]);
    return {
      transactions: [...own, ...others.flatMap((one) => ("value" in one ? one.value : []))],
      unavailable: others.flatMap((one) =>
        "value" in one ? [] : { node: one.node, reason: one.reason },
      ),
    };
  }

  /** @returns undefined unless this node leads */
  async gateStatus(timeoutMs: number): Promise<LockStatus | undefined> {
    if (!this.node.replicator.isLeader()) return undefined;
    return ((await this.#toGate({ kind: "status" }, timeoutMs)) as LockStatus | false) || undefined;
  }

  #toGate(request: GateRequest, timeoutMs: number): Promise<unknown> {
    return this.node.replicator.order(COORDINATE_ACTION, { request, timeoutMs }, { timeoutMs });
  }

  async #selectOwn({ user, terminate }: Selection): Promise<Listed[]> {
    const activities = [...(this.node.listener?.streams.all ?? [])].filter(
      ({ id, stream }) =>
        (terminate ?? id) === id && (user === undefined || user === stream.client.principal.name),
    );
    const listed = activities.map((activity) => this.#ofStream(activity));
    if (terminate !== undefined) for (const { stream } of activities) stream.expire();
    const holder = user === undefined ? (await this.gateStatus(RESPONSE_MS_MAX))?.holder : null;
    const id = `lock-${Buffer.from(holder?.id ?? "", "base64").toString("hex")}`;
    if (!holder || (terminate ?? id) !== id) return listed;
    if (terminate !== undefined)
      await this.#toGate({ kind: "rollback", id: holder.id }, RESPONSE_MS_MAX);
    const statement = `holds the write lock; statements so far: ${holder.statements}`;
    const common = this.#common(this.clock.wallMs() - holder.ageMs);
    return [
      ...listed,
      { ...common, id, protocol: "write lock", user: "", state: "active", statement },
    ];
  }

  #ofStream(activity: Activity): Listed {
    activity.id ??= `hrana-${Buffer.from(this.#random.bytes(6)).toString("hex")}`;
    const { id, stream, statement, isRunning, changedAtMs, beganAtMs = changedAtMs } = activity;
    const { origin, principal } = stream.client;
    const idle = stream.isAutocommit ? "idle" : "idle in transaction";
    return {
      ...this.#common(changedAtMs),
      ...origin,
      id,
      user: principal.name,
      state: isRunning ? "active" : idle,
      transaction_started_at:
        isRunning || !stream.isAutocommit ? new Date(beganAtMs).toISOString() : null,
      statement,
    };
  }

  #common(sinceMs: number): Listed {
    const node = this.node.replicator.nodeId();
    return {
      node,
      blocked_by: [],
      attributes: {},
      state_changed_at: new Date(sinceMs).toISOString(),
    };
  }
}

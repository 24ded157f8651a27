import type { NodeId, Term } from "../../base/index.ts";
import type { Clock, Timers } from "../../runtime/index.ts";
import { ReplicationError } from "../errors.ts";
import { InFlightAppends } from "../peers/in-flight-appends.ts";
import { EMPTY_ACK, PendingPeerRequests } from "../peers/pending-requests.ts";
import type { PeerConnection, PeerMessage, Transport } from "../ports/index.ts";
import { isConnectionRefused, MessageType } from "../ports/index.ts";
import { DelayedAcks } from "./delayed-acks.ts";
import { LegacyAdapter, type LegacyAdapterDeps } from "./legacy-adapter.ts";
import type { HaMessage, PositionQuery } from "./messages.ts";
import {
  type HaSender,
  helloMessage,
  isExtendedMessage,
  isHaType,
  isHello,
  senderOf,
  toHaMessage,
  toPeerMessage,
} from "./wire/index.ts";

export interface PeerAddress {
  readonly id: NodeId;
  readonly address: string;
}

export interface HaPeersDeps extends LegacyAdapterDeps {
  readonly transport: Transport;
  readonly own: PeerAddress;
  /** This node's authenticated name. */
  readonly nodeId: NodeId;
  readonly peers: readonly PeerAddress[];
  /**
   * False if the only peer is configured by its address, without a node name. Messages then use
   * addresses as node ids, and any node that authenticates for this cluster is taken to be that
   * peer.
   */
  readonly named: boolean;
  /**
   * Whether peers may run NornicDB, a separate database whose replication protocol this project
   * extends. If set, a peer is sent the extensions only once it is known to support them; otherwise
   * all peers are assumed to support them.
   */
  readonly open: boolean;
  readonly clock: Clock;
  readonly timers: Timers;
  /** Timeout of one RPC call to a peer, in milliseconds. */
  readonly callTimeoutMs: number;
  role(): string;
  term(): Term;
  onMessage(from: NodeId, body: HaMessage): void;
  onUnreachable(peer: NodeId): void;
  /**
   * Called when the peer's host refuses the connection, which means that the peer's process is
   * down.
   */
  onGone(peer: NodeId): void;
  /** Handles requests outside the hot standby protocol. */
  onRequest(from: NodeId, message: PeerMessage): Promise<PeerMessage>;
}

const RESPONSE_KIND: Readonly<Partial<Record<HaMessage["kind"], HaMessage["kind"]>>> = {
  heartbeat: "heartbeat_response",
  wal_batch: "wal_ack",
  position_query: "position_answer",
  fence: "fence_response",
  promote: "promote_response",
};
const RESPONSE_KINDS: ReadonlySet<string> = new Set(Object.values(RESPONSE_KIND));

/**
 * Maps the one-way messages of the protocol state machine onto the transport's RPC calls. A request
 * becomes a call. A response completes the peer's oldest pending call of its kind, or becomes a new
 * call if none is pending.
 */
export class HaPeers {
  readonly #deps: HaPeersDeps;
  readonly #connections = new Map<NodeId, PeerConnection>();
  readonly #pending: PendingPeerRequests;
  readonly #legacy: LegacyAdapter;
  readonly #acks: DelayedAcks;
  readonly inFlight = new InFlightAppends();
  /** True while a request to take over has neither been answered nor failed. */
  isPromoting = false;
  /** Peers known to support the protocol extensions. */
  readonly #extendedPeers = new Set<NodeId>();
  readonly #lastHeartbeatIndex = new Map<NodeId, number>();
  readonly #probing = new Set<NodeId>();
  /** When each peer last sent a request. */
  readonly #aliveMs = new Map<NodeId, number>();
  /** The peer's node name, if it is configured by address only. */
  #nameOfPeer: NodeId | undefined;
  #closed = false;

  constructor(deps: HaPeersDeps) {
    this.#deps = deps;
    this.#pending = new PendingPeerRequests(deps.clock, deps.callTimeoutMs);
    this.#legacy = new LegacyAdapter(deps);
    this.#acks = new DelayedAcks(deps.timers, (to, ack) => this.#sendAsCall(to, ack));
  }

  async listen(): Promise<void> {
    const { transport, peers, named } = this.#deps;
    await transport.listen((from, message) => this.#onRequest(from, message));
    for (const { id, address } of peers) {
      this.#connections.set(id, transport.connect(named ? { id, address } : { address }));
    }
  }

  addressOf(id: NodeId): string | undefined {
    return this.#deps.peers.find((peer) => peer.id === id)?.address;
  }

  /** The node's name as shown to operators; falls back to its id. */
  nameOf(id: NodeId): NodeId {
    const { named, own, nodeId } = this.#deps;
    if (named) return id;
    return id === own.id ? nodeId : (this.#nameOfPeer ?? id);
  }

  /** Like `nameOf`, but undefined while the name is unknown. */
  knownNameOf(id: NodeId): NodeId | undefined {
    const { named, own } = this.#deps;
    return named || id === own.id ? this.nameOf(id) : this.#nameOfPeer;
  }

  /** The internal id of the node with this name. */
  idOf(name: NodeId): NodeId {
    const { named, own, nodeId, peers } = this.#deps;
    if (named) return name;
    return name === nodeId ? own.id : (peers[0]?.id ?? name);
  }

  isConnected(id: NodeId): boolean {
    return this.#connections.get(id)?.isConnected() ?? false;
  }

  connection(id: NodeId): PeerConnection | undefined {
    return this.#connections.get(id);
  }

  send(to: NodeId, body: HaMessage): void {
    const unknown = this.#connections.get(to);
    if (body.kind === "position_query" && unknown !== undefined && !this.isExtended(to)) {
      void this.#hello(to, unknown, body);
      return;
    }
    const message = this.#encode(to, body);
    if (body.kind === "wal_ack") this.#acks.supersede(to);
    if (RESPONSE_KINDS.has(body.kind)) {
      if (this.#pending.respond(to, body.kind, message, lastEntry(body))) return;
      // A NornicDB peer does not accept unsolicited responses.
      if (this.#legacy.isLegacy(to)) return;
    }
    if (body.kind === "wal_ack") this.#acks.send(to, body);
    else this.#sendAsCall(to, body, message);
  }

  #sendAsCall(to: NodeId, body: HaMessage, message = this.#encode(to, body)): void {
    const connection = this.#connections.get(to);
    if (connection === undefined) return;
    const settled =
      body.kind === "wal_batch" ? this.inFlight.sent(to, body.epoch, body.entries) : undefined;
    const call = this.#call(to, connection, message, body, settled);
    if (body.kind !== "promote") return;
    this.isPromoting = true;
    void call.finally(() => {
      this.isPromoting = false;
    });
  }

  /**
   * Probes disconnected peers, to detect a dead process early, and peers whose protocol is still
   * unknown.
   */
  probe(): void {
    for (const [id, connection] of this.#connections) {
      const known = this.isExtended(id) || this.#legacy.isLegacy(id);
      if ((connection.isConnected() && known) || this.#probing.has(id)) continue;
      this.#probing.add(id);
      void this.#hello(id, connection).finally(() => this.#probing.delete(id));
    }
  }

  /** Whether the peer is known to support the protocol extensions. */
  isExtended(id: NodeId): boolean {
    return !this.#deps.open || this.#extendedPeers.has(id);
  }

  /**
   * Probes whether the peer supports the protocol extensions or speaks only NornicDB's protocol.
   * @param query - a pending request for the peer's log position, which is completed once the
   * peer's protocol is known
   */
  async #hello(to: NodeId, connection: PeerConnection, query?: PositionQuery): Promise<void> {
    const { log, callTimeoutMs } = this.#deps;
    const message = helloMessage(this.#sender(to), log.last.index);
    try {
      // A NornicDB peer is recognized only when the handshake has timed out, after one call timeout.
      const options = { timeoutMs: 2 * callTimeoutMs, priority: "urgent" as const };
      const response = await connection.call(message, options);
      if (this.#closed) return;
      this.#authenticatedName(to, senderOf(response));
      if (isHello(response)) {
        this.#extendedPeers.add(to);
        if (query !== undefined) this.send(to, query);
        return;
      }
      const position = this.#legacy.positionOf(to, query?.id ?? 0, response);
      if (query !== undefined) this.#deps.onMessage(to, position);
    } catch (error) {
      if (!(error instanceof ReplicationError)) this.#onLost(to, error);
    }
  }

  /** Called periodically to expire pending requests whose caller has timed out. */
  sweep(): void {
    this.#pending.sweep();
  }

  /** Ends all pending requests. The transport is closed by its owner. */
  close(): void {
    this.#closed = true;
    this.#acks.cancel();
    this.#pending.close();
  }

  #encode(to: NodeId, body: HaMessage): PeerMessage {
    const isPlain = body.kind === "wal_batch" && this.#legacy.isLegacy(to);
    return toPeerMessage(isPlain ? this.#legacy.plain(body) : body, this.#sender(to));
  }

  #sender(to: NodeId): HaSender {
    const { nodeId, role, clock } = this.#deps;
    const primaryLastIndex = this.#lastHeartbeatIndex.get(to) ?? 0;
    return { id: nodeId, role: role(), wallMs: clock.wallMs(), primaryLastIndex };
  }

  async #call(
    to: NodeId,
    connection: PeerConnection,
    message: PeerMessage,
    body: HaMessage,
    onSettled?: () => void,
  ): Promise<void> {
    const priority = body.kind === "wal_batch" ? ("normal" as const) : ("urgent" as const);
    let response: PeerMessage;
    try {
      response = await connection.call(message, {
        timeoutMs: this.#deps.callTimeoutMs,
        priority,
        extendsOnProgress: priority === "normal",
      });
    } catch (error) {
      onSettled?.();
      this.#onLost(to, error);
      return;
    }
    onSettled?.();
    if (this.#closed || !isHaType(response.type)) return;
    try {
      const isExtended = isExtendedMessage(response);
      if (isExtended) this.#extendedPeers.add(to);
      const decoded = isExtended
        ? toHaMessage(to, response, this.#authenticatedName(to, senderOf(response)))
        : this.#legacy.responseOf(to, body, response);
      if (decoded !== undefined) this.#deliver(to, decoded);
    } catch (error) {
      if (!(error instanceof ReplicationError)) throw error;
    }
  }

  #deliver(from: NodeId, body: HaMessage): void {
    if (body.kind === "wal_ack" || body.kind === "heartbeat_response")
      this.inFlight.reported(from, body.epoch, body.received);
    this.#deps.onMessage(from, body);
  }

  #onLost(peer: NodeId, error: unknown): void {
    if (this.#closed) return;
    if (isRefusedSince(this.#aliveMs.get(peer) ?? 0, error)) this.#deps.onGone(peer);
    else this.#deps.onUnreachable(peer);
  }

  /**
   * Returns the sender name that messages from peer `to` must carry. If the peer is configured by
   * address only, records `name` as its name and returns null, so that the sender name is not
   * checked.
   */
  #authenticatedName(to: NodeId, name: NodeId | undefined): NodeId | null {
    if (this.#deps.named) return to;
    if (name !== undefined) this.#nameOfPeer = name;
    return null;
  }

  /** The configured id of the sender; undefined if it is not a peer. */
  #idOf(from: NodeId): NodeId | undefined {
    const { named, peers } = this.#deps;
    if (named) return peers.find(({ id }) => id === from)?.id;
    this.#nameOfPeer = from;
    return peers[0]?.id;
  }

  async #onRequest(name: NodeId, message: PeerMessage): Promise<PeerMessage> {
    if (this.#closed) throw new ReplicationError("SHUTTING_DOWN", "this node is stopping");
    const from = this.#idOf(name);
    if (from === undefined) {
      throw new ReplicationError("FORBIDDEN", `${name} is not one of this node's peers`, {
        field: "NORNICDB_CLUSTER_HA_PEERS",
      });
    }
    this.#aliveMs.set(from, this.#deps.clock.monotonicMs());
    if (!isHaType(message.type)) return this.#deps.onRequest(from, message);
    if (isHello(message)) return this.#helloResponse(from);
    const isExtended = isExtendedMessage(message);
    if (isExtended) this.#extendedPeers.add(from);
    const body = isExtended
      ? toHaMessage(from, message, this.#deps.named ? from : null)
      : this.#legacy.read(message, this.#deps.term());
    if (!("kind" in body)) return this.#withSender(body);
    if (body.kind === "heartbeat") this.#lastHeartbeatIndex.set(from, body.last.index);
    if (body.kind === "wal_batch") this.#acks.onBatch(from, body);
    const kind = RESPONSE_KIND[body.kind];
    if (kind === undefined) {
      this.#deliver(from, body);
      return EMPTY_ACK;
    }
    const pending = this.#pending.add(from, kind, lastEntry(body));
    this.#deliver(from, body);
    if (isExtended) return pending;
    const fallback = () => this.#legacyResponse(message);
    return pending.then((response) => (response === EMPTY_ACK ? fallback() : response), fallback);
  }

  #helloResponse(from: NodeId): PeerMessage {
    this.#extendedPeers.add(from);
    const { type, payload } = this.#withSender(this.#legacy.heartbeatResponse(0));
    return { type, payload: { ...(payload as object), x: { hello: true } } as never };
  }

  /**
   * Returns the fallback response to a NornicDB peer's request. That protocol has no correlation
   * ids, so every request needs a response of the matching type, even after a failure.
   */
  #legacyResponse(message: PeerMessage): PeerMessage {
    if (message.type === MessageType.walBatch) return this.#legacy.batchResponse();
    return this.#withSender(this.#legacy.heartbeatResponse(0));
  }

  #withSender(response: PeerMessage): PeerMessage {
    if (response.type !== MessageType.heartbeatResponse) return response;
    const payload = { ...(response.payload as object), NodeID: this.#deps.nodeId };
    return { type: response.type, payload: { ...payload, Role: this.#deps.role() } as never };
  }
}

/**
 * The last log index in a batch of WAL entries, or the last that an acknowledgement covers; 0 for
 * other messages.
 */
function lastEntry(body: HaMessage): number {
  if (body.kind === "wal_batch") return body.prev.index + body.entries.length;
  return body.kind === "wal_ack" ? body.received : 0;
}

/**
 * HB-5: whether `error` is a connection refusal from a dial at or after `sinceMs`. The time matters
 * because a connection in dial backoff repeats its last error, which may be stale.
 */
function isRefusedSince(sinceMs: number, error: unknown): boolean {
  return isConnectionRefused(error) && (error.details.dialFailedMs ?? 0) >= sinceMs;
}

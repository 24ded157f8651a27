import { isDeepStrictEqual } from "node:util";
import { closeAllInOrder, type NodeId } from "../../base/index.ts";
import {
  type CallOptions,
  type KindConflict,
  type PeerAddress,
  type PeerConnection,
  type PeerMessage,
  type RequestHandler,
  type Transport,
  TransportError,
} from "../../replication/ports/index.ts";
import type { TlsOptions } from "../../runtime/index.ts";
import { Acceptor } from "./acceptor.ts";
import { parseAddress } from "./address.ts";
import { secretsOf, TransportContext } from "./context.ts";
import { LANES, type LaneName } from "./handshake.ts";
import { HandshakeRehearsals } from "./handshake-rehearsals.ts";
import { Lane } from "./lane.ts";
import type { PeerCredentials, TransportOptions } from "./options.ts";

const SECRET_BYTES_MIN = 16;

export interface ClusterTransport extends Transport, AsyncDisposable {
  /** New connections use these certificates; open ones are unaffected. */
  updateTls(tls: TlsOptions): Promise<void>;
  /**
   * New connections authenticate with these secrets and certificates. Open ones stay, except that
   * those authenticated with a revoked secret close within a ping interval.
   * @throws TransportError `INVALID` for unusable credentials; nothing has changed then
   */
  updateCredentials(credentials: PeerCredentials): Promise<void>;
  /** Calls awaiting a response, across all peers. */
  pendingCalls(): number;
  /** Open inbound connections, including those still in the handshake. */
  inboundConnections(): number;
}

/**
 * @throws TransportError `INVALID` if the options leave the port unauthenticated without `insecure`
 */
export function createTransport(options: TransportOptions): ClusterTransport {
  checkOptions(options);
  return new TcpTransport(options);
}

function checkOptions(options: TransportOptions): void {
  const { secret, tls, insecure, legacyPeers } = options;
  if (secretsOf(options).some(({ length }) => length < SECRET_BYTES_MIN)) {
    throw new TransportError("INVALID", `secret: at least ${SECRET_BYTES_MIN} bytes are needed`);
  }
  if (options.previousSecret !== undefined && secret === undefined) {
    throw new TransportError("INVALID", "previousSecret: requires secret; set that too");
  }
  const isAuthenticated = secret !== undefined || tls?.verifyPeer === true;
  if (!isAuthenticated && insecure !== true) {
    const text = "set a cluster secret, or TLS that verifies the peer, or insecure: true";
    throw new TransportError("INVALID", text);
  }
  if (legacyPeers === true && isAuthenticated) {
    throw new TransportError(
      "INVALID",
      "legacyPeers: NornicDB nodes cannot authenticate; remove the option",
    );
  }
}

export class TcpTransport implements ClusterTransport {
  reloads = 0;
  readonly #context: TransportContext;
  readonly #rehearsals: HandshakeRehearsals;
  readonly #peers = new Map<string, Peer>();
  #peersMade = 0;
  #acceptor: Acceptor | undefined;
  #closing: Promise<void> | undefined;
  /** Serializes certificate updates. */
  #renewing: Promise<void> = Promise.resolve();

  constructor(options: TransportOptions) {
    this.#context = new TransportContext(options);
    this.#rehearsals = new HandshakeRehearsals(this.#context);
  }

  listen(handler: RequestHandler): Promise<{ readonly host: string; readonly port: number }> {
    if (this.#acceptor !== undefined) {
      return Promise.reject(new TransportError("INVALID", "the transport is already listening"));
    }
    this.#acceptor = new Acceptor(this.#context, handler, (from) => {
      for (const peer of this.#peers.values()) peer.onInbound(from);
    });
    return this.#acceptor.listen();
  }

  connect(peer: PeerAddress): PeerConnection {
    parseAddress(peer.address);
    const key = `${peer.address} ${peer.id ?? ""}`;
    const known = this.#peers.get(key);
    if (known !== undefined) return known;
    this.#peersMade += 1;
    const instance = `${this.#context.instance}-${this.#peersMade}`;
    const made: Peer = new Peer(this.#context, { ...peer, instance }, () => {
      if (this.#peers.get(key) === made) this.#peers.delete(key);
    });
    if (this.#closing === undefined) {
      this.#peers.set(key, made);
      made.start();
    } else void made.close();
    return made;
  }

  async rehearse(target: PeerAddress): Promise<void> {
    const known = [...this.#peers.values()].findLast(({ address }) => address === target.address);
    if (!known?.isLegacy) await this.#rehearsals.run({ id: known?.id, ...target });
  }

  updateTls(tls: TlsOptions): Promise<void> {
    const renewed = this.#renewing.then(() => this.#renewTls(tls));
    this.#renewing = renewed.catch(() => {});
    return renewed;
  }

  async updateCredentials(credentials: PeerCredentials): Promise<void> {
    checkOptions({ ...this.#context.options, ...credentials });
    const { secrets, tls } = this.#context;
    const isOther = secrets.length > 0 !== (credentials.secret !== undefined);
    if (isOther || (tls === undefined) !== (credentials.tls === undefined)) {
      const text = "enabling or disabling the cluster secret or TLS requires a restart";
      throw new TransportError("INVALID", text);
    }
    if (credentials.tls !== undefined && !isDeepStrictEqual(tls, credentials.tls)) {
      await this.updateTls(credentials.tls);
    }
    this.#context.secrets = secretsOf(credentials);
    this.reloads += 1;
  }

  async #renewTls(tls: TlsOptions): Promise<void> {
    const before = this.#context.tls;
    this.#context.tls = tls;
    try {
      await this.#acceptor?.renewTls();
    } catch (error) {
      this.#context.tls = before;
      await this.#acceptor?.listen();
      throw new TransportError(
        "INVALID",
        "the new certificates cannot be used",
        {},
        { cause: error },
      );
    }
  }

  pendingCalls(): number {
    return [...this.#peers.values()].reduce((sum, peer) => sum + peer.pendingCalls(), 0);
  }

  kindConflicts(): readonly KindConflict[] {
    const inbound = { address: null, kindConflict: this.#acceptor?.kindConflict };
    return [...this.#peers.values(), inbound].flatMap(({ address, kindConflict: reason }) =>
      reason === undefined ? [] : [{ address, reason }],
    );
  }

  inboundConnections(): number {
    return this.#acceptor?.connections ?? 0;
  }

  close(): Promise<void> {
    this.#rehearsals.close();
    this.#closing ??= closeAllInOrder([
      ...[...this.#peers.values()].map((peer) => () => peer.close()),
      () => this.#acceptor?.close(),
    ]);
    return this.#closing;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

/**
 * The client for one peer. It has one lane (connection) per message priority: calls are sent in
 * order within a lane, and lanes do not block each other.
 */
class Peer implements PeerConnection {
  readonly id: NodeId | undefined;
  readonly address: string;
  readonly #lanes: Readonly<Record<LaneName, Lane>>;
  readonly #onClose: () => void;

  constructor(
    context: TransportContext,
    peer: PeerAddress & { readonly instance: string },
    onClose: () => void,
  ) {
    this.id = peer.id;
    this.address = peer.address;
    const { address, id, instance, appliesNothing } = peer;
    const target = { address, peer: id, instance, appliesNothing };
    const make = (lane: LaneName) => new Lane(context, { ...target, lane });
    this.#lanes = { urgent: make("urgent"), normal: make("normal"), bulk: make("bulk") };
    this.#onClose = onClose;
  }

  start(): void {
    this.#lanes.urgent.start();
    this.#lanes.normal.start();
  }

  onInbound(from: NodeId): void {
    for (const lane of LANES) this.#lanes[lane].onInbound(from);
  }

  get isLegacy(): boolean {
    return this.#lanes.normal.isLegacy;
  }

  get kindConflict(): string | undefined {
    return this.#lanes.normal.kindConflict;
  }

  get refusal(): string | undefined {
    return this.#lanes.urgent.refusal ?? this.#lanes.normal.refusal;
  }

  isConnected(): boolean {
    return this.#lanes.urgent.ready && this.#lanes.normal.ready;
  }

  isRefused(): boolean {
    return this.#lanes.urgent.refused && !this.#lanes.normal.ready;
  }

  pendingCalls(): number {
    return LANES.reduce((sum, lane) => sum + this.#lanes[lane].pendingCalls, 0);
  }

  call(message: PeerMessage, options: CallOptions): Promise<PeerMessage> {
    const { priority = "normal" } = options;
    // TR-58: callers know nothing of this lane's state, and take the peer for reachable.
    const skipsBackoff = priority === "bulk" && this.isConnected();
    return this.#lanes[priority].call(
      message,
      skipsBackoff ? { ...options, skipsBackoff } : options,
    );
  }

  async close(): Promise<void> {
    for (const lane of LANES) this.#lanes[lane].close();
    this.#onClose();
  }
}

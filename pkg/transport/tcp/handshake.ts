import { type NodeId, parseNodeId } from "../../base/index.ts";
import {
  floorOf,
  LEVEL_FLOOR,
  type PeerGate,
  TransportError,
  WRONG_KIND_HINT,
} from "../../replication/ports/index.ts";
import { MessageType, NORNICDB_TYPE_MAX } from "../codec/codes.ts";
import { decodeEnvelope, type Envelope } from "../codec/envelope.ts";
import { type RejectReason, type TransportContext, toRejectReason } from "./context.ts";
import { bodyOf, encodeForLink, type Link, type RecordCiphers } from "./link.ts";
import { mustCheckUser, userRefusal } from "./peer-user.ts";
import { derive, RecordCipher, sameBytes, transcriptOf } from "./record-cipher.ts";

export const PROTOCOL_VERSION_MIN = 1;
export const PROTOCOL_VERSION_MAX = 1;
const NONCE_BYTES = 32;
const EXCERPT_LENGTH_MAX = 200;
const INSTANCE_LENGTH_MAX = 64;
/**
 * Appended to the error when a TLS peer closes the connection during the handshake. A Node.js TLS
 * server that rejects a client certificate closes without sending an alert.
 */
const CERTIFICATE_HINT = "; it may have rejected this node's certificate, check its log";
const LINGER_MS = 1_000;

export const LANES = ["urgent", "normal", "bulk"] as const;
export type LaneName = (typeof LANES)[number];

/** The result of a handshake: the peer's identity, authenticated as far as the options require. */
export interface Session {
  readonly peer: NodeId;
  readonly cluster: string;
  readonly lane: LaneName;
  /**
   * Identifies the dialling side's set of connections to this peer. It differs between processes
   * with the same node id, and between independent sets of connections that one process opens to
   * the same node.
   */
  readonly instance: string;
  readonly ciphers: RecordCiphers | undefined;
  /** Set if both sides report their histories. */
  readonly gate?: PeerGate | undefined;
  /** TR-57: the connection only tests the handshake. It carries no request and displaces no other. */
  readonly isRehearsal?: boolean | undefined;
}

class Refusal extends Error {
  readonly reason: RejectReason;
  readonly fromPeer: boolean;

  constructor(reason: RejectReason, message: string, fromPeer = false) {
    super(message);
    this.reason = reason;
    this.fromPeer = fromPeer;
  }
}

type Fields = { readonly [key: string]: unknown };

/**
 * Returns the body of the next handshake frame, or throws if the connection closes first.
 * @param hint - appended to the error message in that case
 */
async function nextBody(link: Link, hint = ""): Promise<Uint8Array> {
  const body = await link.next();
  if (body !== undefined) return body;
  const text = `handshake: ${link.closedBy}${hint}`;
  if (link.endedByTls) throw new Refusal("tls", text, true);
  throw new TransportError(
    "DISCONNECTED",
    text,
    hint === CERTIFICATE_HINT ? { isCertificateSuspect: true } : {},
  );
}

/** Truncates and sanitizes input from an unauthenticated peer, for logging. */
function excerpt(value: unknown): string {
  return String(value)
    .slice(0, EXCERPT_LENGTH_MAX)
    .replace(/\p{Cc}/gu, " ");
}

async function expectFrame(
  link: Link,
  type: number,
  hint = "",
): Promise<{ body: Uint8Array; fields: Fields }> {
  const body = await nextBody(link, hint);
  return { body, fields: readFields(read(body), type) };
}

function read(body: Uint8Array): Envelope {
  try {
    return decodeEnvelope(body);
  } catch (error) {
    throw new Refusal("bad_frame", `handshake: ${(error as Error).message}`);
  }
}

function readFields(envelope: Envelope, type: number): Fields {
  const fields = (envelope.payload ?? {}) as Fields;
  if (envelope.type === MessageType.error) {
    const text = `the peer refused: ${excerpt(fields.message)}`;
    throw new Refusal(toRejectReason(fields.reason), text, true);
  }
  if (envelope.type === type && typeof fields === "object") return fields;
  throw new Refusal("protocol", `handshake: expected message ${type}, got ${envelope.type}`);
}

function send(
  link: Link,
  type: number,
  payload: Record<string, string | number | boolean>,
): Uint8Array {
  const frame = encodeForLink({ type, payload });
  link.send(frame);
  return bodyOf(frame);
}

/**
 * Runs one side of the handshake. A rejection is sent to the peer, counted, logged and thrown as
 * `REFUSED`.
 */
async function guarded<T>(
  context: TransportContext,
  link: Link,
  run: () => Promise<T>,
): Promise<T> {
  try {
    return await run();
  } catch (error) {
    if (!(error instanceof Refusal)) {
      link.close((error as Error).message);
      throw error;
    }
    context.rejected(error.reason, link.remote, error.message);
    const { reason, message } = error;
    if (!error.fromPeer) send(link, MessageType.error, { code: "REFUSED", reason, message });
    if (error.fromPeer) link.close(message);
    else link.closeAfter(LINGER_MS, message);
    throw new TransportError("REFUSED", message, { reason });
  }
}

async function checkUser(context: TransportContext, link: Link, isAccepted = true): Promise<void> {
  const text = await userRefusal(context, link, isAccepted);
  if (text !== undefined) throw new Refusal("not_authenticated", text);
}

/**
 * Checks a dialled connection to a NornicDB node, which has no handshake.
 * @throws TransportError `REFUSED` or `DISCONNECTED`
 */
export async function admitLegacy(context: TransportContext, link: Link): Promise<void> {
  if (mustCheckUser(context, link))
    await guarded(context, link, () => checkUser(context, link, false));
}

/** Cluster names have the same syntax as node ids. */
function checkCluster({ options }: TransportContext, fields: Fields): string {
  const { clusterId, everyCluster } = options;
  const { cluster } = fields;
  if (cluster === clusterId) return clusterId;
  if (everyCluster === true && typeof cluster === "string" && parseNodeId(cluster)) return cluster;
  const text = `cluster "${excerpt(cluster)}", here it is "${clusterId}"`;
  throw new Refusal("wrong_cluster", text);
}

function checkIdentity(
  context: TransportContext,
  link: Link,
  fields: Fields,
): { readonly peer: NodeId; readonly cluster: string } {
  const { nodeId, mayConnect } = context.options;
  const cluster = checkCluster(context, fields);
  const peer = typeof fields.node === "string" ? parseNodeId(fields.node) : undefined;
  if (peer === undefined) throw new Refusal("protocol", "handshake: the node id is not valid");
  if (peer === nodeId)
    throw new Refusal("self_connection", `the peer is this node itself, "${peer}"`);
  if (context.tls?.verifyPeer === true) checkCertificate(link.peerNames, cluster, peer);
  if (mayConnect !== undefined && !mayConnect(peer)) {
    throw new Refusal("not_a_member", `node "${peer}" is not a member of the cluster`);
  }
  return { peer, cluster };
}

/**
 * Whether a certificate with these names proves a node's identity. If it has
 * `nornic://cluster/node` URIs, one must match both ids. Otherwise one of its names must equal the
 * node id.
 */
export function certifies(names: readonly string[], cluster: string, node: string): boolean {
  const bound = names.filter((name) => name.startsWith("nornic://"));
  return bound.length > 0 ? bound.includes(`nornic://${cluster}/${node}`) : names.includes(node);
}

function checkCertificate(names: readonly string[], cluster: string, peer: NodeId): void {
  if (certifies(names, cluster, peer)) return;
  const text = `the certificate is for ${names.join(", ") || "nobody"}, not for "${peer}"`;
  throw new Refusal("wrong_certificate", text);
}

function checkSecretUse(context: TransportContext, fields: Fields): void {
  const ours = context.secrets.length > 0;
  if (ours === (fields.secret === true)) return;
  const text = ours
    ? "the peer has no cluster secret, this node has one; use the same setting on all nodes"
    : "the peer requires a cluster secret, this node has none; use the same setting on all nodes";
  throw new Refusal("not_authenticated", text);
}

/**
 * The fields that both sides announce. The application's `version` is omitted: in a handshake, that
 * field is the protocol's.
 */
function traitsOf({ options }: TransportContext): Record<string, string | number | boolean> {
  const format = options.format?.current;
  return {
    ...(format && { level: format.level, newest: format.newest }),
    ...(options.gate && { history: true }),
    ...(options.kind && { kind: options.kind.name }),
  };
}

/**
 * TR-55: returns the refusal of a peer that announces another kind of state. It is thrown only
 * after authentication, because it appears in the node's status.
 */
function kindRefusal(
  { options }: TransportContext,
  fields: Fields,
  peer: NodeId,
): Refusal | undefined {
  const { kind, nodeId } = options;
  if (kind === undefined || (fields.kind ?? kind.name) === kind.name) return undefined;
  const text = `node "${peer}" holds ${kind.describe(excerpt(fields.kind))}, but node "${nodeId}" holds ${kind.describe(kind.name)}; ${WRONG_KIND_HINT}`;
  return new Refusal("wrong_kind", text);
}

/**
 * Rejects the peer unless each side supports the other's format level (TR-48), and the peer supports
 * the floor, to which a leader raises the level without asking (TR-61).
 */
function checkLevel({ options }: TransportContext, fields: Fields, peer: NodeId): void {
  const ours = options.format?.current;
  if (ours === undefined) return;
  const [level, newest] = [Number(fields.level ?? 1), Number(fields.newest ?? 1)];
  // A command has no kind of state. It applies nothing, and so has no floor.
  const floor = options.kind === undefined ? 1 : floorOf(ours);
  if (floor === LEVEL_FLOOR && newest < floor) throw tooOld(peer);
  const needed = Math.max(ours.level, floor);
  if (newest < needed) {
    const text = `the data ${needed > ours.level ? "needs" : "has"} format level ${needed}, the program of node "${peer}" applies up to level ${newest}; start a newer version there`;
    throw new Refusal("wrong_version", text);
  }
  if (level > ours.newest) {
    const text = `the data of node "${peer}" has format level ${level}, this program applies up to level ${ours.newest}; start a newer version here`;
    throw new Refusal("wrong_version", text);
  }
}

/**
 * TR-60: with a secret, rejects a peer that does not announce encryption. `checkLevel` does not cover
 * a witness, or a command that dials from a stopped node.
 */
function checkEncryption(context: TransportContext, fields: Fields, peer: NodeId): void {
  if (context.secrets.length > 0 && fields.encrypts !== true) throw tooOld(peer);
}

function tooOld(peer: NodeId): Refusal {
  const text = `node "${peer}" runs a release before 0.10.0, which cannot be a peer of this one; upgrade every node to 0.10.0 first, or stop all nodes and upgrade them together`;
  return new Refusal("wrong_version", text);
}

function gateWith({ options }: TransportContext, fields: Fields): PeerGate | undefined {
  return fields.history === true ? options.gate : undefined;
}

function nonce(context: TransportContext): string {
  return Buffer.from(context.options.random.bytes(NONCE_BYTES)).toString("hex");
}

/**
 * Values derived from one cluster secret for one connection: each side's proof (an HMAC showing
 * that it knows the secret) and each direction's key.
 */
interface Keys {
  readonly secret: Uint8Array;
  readonly dialProof: Buffer;
  readonly acceptProof: Buffer;
  readonly dialKey: Buffer;
  readonly acceptKey: Buffer;
}

function keysOf({ secrets }: TransportContext, transcript: Uint8Array): readonly Keys[] {
  return secrets.map((secret) => {
    const make = (purpose: string) => derive(secret, purpose, transcript);
    return {
      secret,
      dialProof: make("dial proof"),
      acceptProof: make("accept proof"),
      dialKey: make("dial key"),
      acceptKey: make("accept key"),
    };
  });
}

/**
 * TR-49: verifies the peer's proof and selects the newest secret that both sides have.
 * @returns undefined if no secret is required
 */
function agreed(
  ours: readonly Keys[],
  kind: "dialProof" | "acceptProof",
  { proof, also }: Fields,
): Keys | undefined {
  if (ours.length === 0) return undefined;
  const proofs = [proof, also].flatMap((one) =>
    typeof one === "string" ? [Buffer.from(one, "hex")] : [],
  );
  const found = ours.find((keys) => proofs.some((one) => sameBytes(one, keys[kind])));
  if (found !== undefined) return found;
  throw new Refusal("wrong_secret", "the cluster secrets differ");
}

const hex = (bytes: Buffer | undefined) => bytes?.toString("hex") ?? "";

/**
 * Returns the handshake fields by which the dialling side proves that it knows the cluster secret.
 * During a rotation, `proof` uses the previous secret and `also` the new one, and the accepting
 * side tries both.
 */
function proofsToDial(ours: readonly Keys[]): Record<string, string> {
  const [newest, older] = ours;
  const proof = hex((older ?? newest)?.dialProof);
  return older === undefined ? { proof } : { proof, also: hex(newest?.dialProof) };
}

/**
 * Runs the dialling side of the handshake.
 * @throws TransportError `REFUSED` with a `RejectReason`, or `DISCONNECTED`
 */
export function dialHandshake(
  context: TransportContext,
  link: Link,
  wanted: {
    readonly peer: NodeId | undefined;
    readonly lane: LaneName;
    readonly instance: string;
    readonly appliesNothing?: true | undefined;
    readonly isRehearsal?: true;
  },
): Promise<Session> {
  return guarded(context, link, async () => {
    const { options } = context;
    const hello = send(link, MessageType.hello, {
      min: PROTOCOL_VERSION_MIN,
      max: PROTOCOL_VERSION_MAX,
      cluster: options.clusterId,
      node: options.nodeId,
      expect: wanted.peer ?? "",
      lane: wanted.lane,
      nonce: nonce(context),
      secret: context.secrets.length > 0,
      instance: wanted.instance,
      ...(wanted.isRehearsal && { rehearsal: true }),
      ...traitsOf(context),
      encrypts: true,
    });
    const reply = await expectFrame(link, MessageType.helloReply, context.tls && CERTIFICATE_HINT);
    if (mustCheckUser(context, link)) await checkUser(context, link);
    const { peer, cluster } = checkIdentity(context, link, reply.fields);
    if (wanted.peer !== undefined && peer !== wanted.peer) {
      throw new Refusal("wrong_node", `reached node "${peer}", expected "${wanted.peer}"`);
    }
    const { version } = reply.fields;
    if (version !== PROTOCOL_VERSION_MAX) {
      throw new Refusal("wrong_version", `the peer chose protocol version ${excerpt(version)}`);
    }
    const wrongKind = kindRefusal(context, reply.fields, peer);
    // The format levels of different kinds are not comparable.
    if (wanted.appliesNothing !== true && !wrongKind) checkLevel(context, reply.fields, peer);
    checkSecretUse(context, reply.fields);
    checkEncryption(context, reply.fields, peer);
    const { lane, instance } = wanted;
    const ours = keysOf(context, transcriptOf(hello, reply.body));
    send(link, MessageType.auth, proofsToDial(ours));
    const { fields } = await expectFrame(link, MessageType.authReply);
    const keys = agreed(ours, "acceptProof", fields);
    if (wrongKind) throw wrongKind;
    const ciphers = keys && {
      secret: keys.secret,
      outbound: new RecordCipher(keys.dialKey),
      inbound: new RecordCipher(keys.acceptKey),
    };
    const gate = gateWith(context, reply.fields);
    return { peer, cluster, lane, instance, ciphers, gate };
  });
}

/**
 * Runs the accepting side of the handshake.
 * @param claim - called after the peer is authenticated and before the reply; returning false
 * rejects the peer
 * @returns the session, or the first frame if the peer runs the original NornicDB implementation,
 * whose protocol has no handshake
 * @throws TransportError `REFUSED` with a `RejectReason`, or `DISCONNECTED`
 */
export function acceptHandshake(
  context: TransportContext,
  link: Link,
  claim: (session: Omit<Session, "ciphers">) => boolean,
): Promise<Session | { readonly legacy: Uint8Array }> {
  return guarded(context, link, async () => {
    const { options } = context;
    const body = await nextBody(link);
    if (mustCheckUser(context, link)) await checkUser(context, link);
    const first = read(body);
    if (options.legacyPeers && first.type <= NORNICDB_TYPE_MAX) return { legacy: body };
    const fields = readFields(first, MessageType.hello);
    const min = Number(fields.min);
    const max = Number(fields.max);
    if (!(min <= PROTOCOL_VERSION_MAX && max >= PROTOCOL_VERSION_MIN)) {
      const text = `protocol versions ${min} to ${max}; here ${PROTOCOL_VERSION_MIN} to ${PROTOCOL_VERSION_MAX}`;
      throw new Refusal("wrong_version", text);
    }
    const { peer, cluster } = checkIdentity(context, link, fields);
    if (fields.expect !== "" && fields.expect !== options.nodeId) {
      const text = `meant for node "${excerpt(fields.expect)}", this is "${options.nodeId}"`;
      throw new Refusal("wrong_node", text);
    }
    const lane = LANES.find((name) => name === fields.lane);
    if (lane === undefined) throw new Refusal("protocol", "handshake: an unknown lane");
    const wrongKind = kindRefusal(context, fields, peer);
    if (!wrongKind) checkLevel(context, fields, peer);
    checkSecretUse(context, fields);
    checkEncryption(context, fields, peer);
    const isRehearsal = fields.rehearsal === true;
    const reply = send(link, MessageType.helloReply, {
      ...(isRehearsal && { rehearsal: true }),
      version: PROTOCOL_VERSION_MAX,
      cluster,
      node: options.nodeId,
      nonce: nonce(context),
      secret: context.secrets.length > 0,
      ...traitsOf(context),
      encrypts: true,
    });
    const ours = keysOf(context, transcriptOf(body, Uint8Array.from(reply)));
    const auth = await expectFrame(link, MessageType.auth);
    const keys = agreed(ours, "dialProof", auth.fields);
    const instance = String(fields.instance ?? "").slice(0, INSTANCE_LENGTH_MAX);
    // A claim would displace the connections of a member with the same id.
    if (!wrongKind && !isRehearsal && !claim({ peer, cluster, lane, instance })) {
      throw new Refusal("duplicate_node", `another process runs as node "${peer}"`);
    }
    send(link, MessageType.authReply, { proof: hex(keys?.acceptProof) });
    if (wrongKind) throw wrongKind;
    const ciphers = keys && {
      secret: keys.secret,
      outbound: new RecordCipher(keys.acceptKey),
      inbound: new RecordCipher(keys.dialKey),
    };
    return { peer, cluster, lane, instance, ciphers, gate: gateWith(context, fields), isRehearsal };
  });
}

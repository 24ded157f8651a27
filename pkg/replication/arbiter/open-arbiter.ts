import type { HttpClient, Timers, TlsOptions } from "../../runtime/index.ts";
import type { Arbiter, Transport } from "../ports/index.ts";
import { EtcdArbiter } from "./etcd/etcd-arbiter.ts";
import type { EtcdLogin } from "./etcd/etcd-gateway.ts";
import { peerArbiter } from "./peer-arbiter.ts";
import { WitnessArbiter } from "./witness/witness-arbiter.ts";

/**
 * Settings for connecting to the arbiter. The settings are plain data, so that they can be passed
 * to a worker thread.
 */
export interface ArbiterSettings {
  readonly kind: "peer" | "witness" | "etcd";
  readonly clusterId: string;
  /** The `host:port` of the witness, or of each etcd member. */
  readonly addresses: readonly string[];
  /** The lease TTL. An arbiter operation times out after a third of it. */
  readonly leaseTtlMs: number;
  /** Takes the place of a shorter TTL in that timeout. */
  readonly contactTimeoutMs?: number | undefined;
  /** User and password, if etcd requires authentication. */
  readonly login?: EtcdLogin | undefined;
  /** TLS options, if etcd is reached over HTTPS. */
  readonly tls?: TlsOptions | undefined;
}

export interface ArbiterDeps {
  /** The node's transport, used to reach a witness. The caller closes it. */
  readonly transport: Transport;
  /** The HTTP client for etcd. Closing the arbiter closes it. */
  readonly http: HttpClient;
  readonly timers: Timers;
}

/**
 * The timeout of an arbiter operation is the lease TTL divided by this number. A slower response
 * would arrive too late to be useful.
 */
const OPERATIONS_PER_TTL = 3;

/**
 * Creates the arbiter client. It connects lazily, so an unreachable arbiter causes errors in later
 * calls, not here.
 */
export function openArbiter(settings: ArbiterSettings, deps: ArbiterDeps): Arbiter {
  const { kind, addresses, leaseTtlMs, clusterId, login, tls, contactTimeoutMs = 0 } = settings;
  const timeoutMs = Math.max(
    1,
    Math.floor(Math.max(leaseTtlMs, contactTimeoutMs) / OPERATIONS_PER_TTL),
  );
  const common = { timeoutMs, retryMs: timeoutMs, timers: deps.timers };
  if (kind === "witness") {
    const [address, ...others] = addresses;
    if (address === undefined || others.length > 0) {
      throw new RangeError("a witness has exactly one address");
    }
    return new WitnessArbiter({ ...common, transport: deps.transport, address });
  }
  if (kind === "etcd") {
    if (addresses.length === 0) throw new RangeError("etcd has at least one address");
    return new EtcdArbiter({ ...common, clusterId, addresses, login, tls, http: deps.http });
  }
  return peerArbiter();
}

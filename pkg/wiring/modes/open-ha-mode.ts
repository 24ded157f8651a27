import { openArbiter } from "../../replication/arbiter/index.js";
import { openHaStandby } from "../../replication/ha-standby/index.js";
import type { LogStore, PeerGate, StateMachine } from "../../replication/ports/index.js";
import type { SetAside } from "../../replication/set-aside/index.js";
import type { FormatLevelCache } from "../../replication/upgrade/index.js";
import type { EvidenceDeps } from "../../replication/verification/evidence.js";
import type { HttpClient, HttpRequest, Logger, Metrics } from "../../runtime/index.js";
import { nodeHttpClient } from "../../runtime/node/http-client.js";
import type { CommandRules } from "../kinds/command-rules.js";
import type { NodeSystem } from "../node-system.js";
import type { ClusterTransports } from "./cluster-transports.js";
import type { HaSetup, NodeSetup } from "./node-setup.js";

const HANDSHAKE_MS_MIN = 1_000;

/**
 * Opens replication for a primary or standby. The result takes ownership of the transport and of
 * the client for the arbiter, the service that grants the primary's lease.
 */
export function openHaMode(
  deps: {
    readonly setup: NodeSetup;
    readonly stateMachine: StateMachine;
    readonly setAside: SetAside;
    readonly evidence?: EvidenceDeps | undefined;
    readonly level: FormatLevelCache;
    readonly historyGate: PeerGate;
    readonly rules: CommandRules | undefined;
    readonly links: ClusterTransports;
    readonly logger: Logger;
    readonly metrics: Metrics;
    readonly system: NodeSystem;
  },
  { settings, port, arbiter, dial }: HaSetup,
  log: LogStore,
) {
  const { setup, stateMachine, level, logger, metrics } = deps;
  const { nodeId, clusterId, diskId } = setup.identity;
  const ports = { ...deps.system, logger, metrics };
  const transport = deps.links.open({
    nodeId,
    clusterId,
    ...port,
    format: level,
    gate: deps.historyGate,
    legacyPeers: settings.open === true,
    limits: {
      backoffMinMs: Math.min(dial.minMs, dial.maxMs),
      backoffMaxMs: dial.maxMs,
      handshakeTimeoutMs: Math.max(HANDSHAKE_MS_MIN, settings.failoverTimeoutMs),
    },
    ...ports,
  });
  return openHaStandby({
    nodeId,
    clusterId,
    diskId,
    settings,
    directory: setup.directory,
    setAside: deps.setAside,
    evidence: deps.evidence,
    log,
    stateMachine,
    level,
    guards: deps.rules?.guards,
    transport,
    arbiter: openArbiter(arbiter, {
      transport,
      http: withNewestTls(deps.system.etcdClient ?? nodeHttpClient(), deps.links),
      timers: ports.timers,
    }),
    ...ports,
  });
}

/** Makes etcd requests use the certificates of the last reload. */
function withNewestTls(http: HttpClient, links: ClusterTransports): HttpClient {
  const renewed = (request: HttpRequest) =>
    request.tls === undefined ? request : { ...request, tls: links.renewedTls ?? request.tls };
  return {
    send: (request) => http.send(renewed(request)),
    follow: (request, onLine) => http.follow(renewed(request), onLine),
    close: () => http.close(),
  };
}

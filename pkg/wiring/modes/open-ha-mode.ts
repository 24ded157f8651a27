import { openArbiter } from "../../replication/arbiter/index.ts";
import { openHaStandby } from "../../replication/ha-standby/index.ts";
import type { LogStore } from "../../replication/ports/index.ts";
import type { HttpClient, HttpRequest } from "../../runtime/index.ts";
import { nodeHttpClient } from "../../runtime/node/http-client.ts";
import type { ClusterTransports } from "./cluster-transports.ts";
import type { HaSetup } from "./node-setup.ts";
import { type OpenModeDeps, openTransport, peerDepsOf } from "./peer-mode-deps.ts";

const HANDSHAKE_MS_MIN = 1_000;

/** The result takes ownership of the transport and of the arbiter's client. */
export function openHaMode(
  deps: OpenModeDeps,
  { settings, port, arbiter, dial }: HaSetup,
  log: LogStore,
) {
  const transport = openTransport(deps, {
    ...port,
    gate: deps.historyGate,
    legacyPeers: settings.open === true,
    limits: {
      backoffMinMs: Math.min(dial.minMs, dial.maxMs),
      backoffMaxMs: dial.maxMs,
      handshakeTimeoutMs: Math.max(HANDSHAKE_MS_MIN, settings.failoverTimeoutMs),
    },
  });
  return openHaStandby({
    ...peerDepsOf(deps, log),
    settings,
    transport,
    arbiter: openArbiter(arbiter, {
      transport,
      http: withNewestTls(deps.system.etcdClient ?? nodeHttpClient(), deps.links),
      timers: deps.system.timers,
    }),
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

import type { Config } from "../../config/index.js";
import type { OriginPolicy } from "../../frontend/socket/index.js";

/** The same policy applies to HTTP, to Bolt over WebSocket and to a witness. */
export function originPolicyOf({ http, bolt, cluster }: Config): OriginPolicy {
  const advertised = [http.advertise, bolt.advertise, cluster.advertise];
  return {
    corsOrigins: http.corsOrigins,
    allowedHosts: http.allowedHosts,
    ownHosts: advertised.flatMap((address) => address?.host ?? []),
  };
}

import type { Config } from "../../config/index.ts";
import type { OriginPolicy } from "../http/origin-guard.ts";

/** Shared by HTTP, Bolt over WebSocket and the witness. */
export function originPolicyOf({ http, admin, bolt, cluster }: Config): OriginPolicy {
  const advertised = [http.advertise, admin?.advertise, bolt.advertise, cluster.advertise];
  return {
    corsOrigins: http.corsOrigins,
    allowedHosts: http.allowedHosts,
    ownHosts: advertised.flatMap((address) => address?.host ?? []),
  };
}

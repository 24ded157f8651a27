import { formatHostPort } from "../../config/address.ts";
import type { Config } from "../../config/index.ts";
import type { ArbiterSettings } from "../../replication/arbiter/index.ts";
import { toPort } from "./node-setup.ts";

/**
 * Builds a primary's or standby's settings for the arbiter. The result is plain data that can be
 * sent to another thread.
 * @throws ReplicationError `INVALID` if a configured file is unreadable
 */
export function arbiterSettings(config: Config, clusterId: string): ArbiterSettings {
  const { arbiter, arbiterAddresses, arbiterAuth, leaseTtlMs } = config.ha;
  const login =
    arbiterAuth.kind === "none"
      ? undefined
      : { user: arbiterAuth.user, password: arbiterAuth.password.reveal() };
  return {
    kind: arbiter,
    clusterId,
    addresses: arbiterAddresses.map(formatHostPort),
    leaseTtlMs,
    contactTimeoutMs: config.ha.contactTimeoutMs,
    login,
    tls: toPort(config).tls,
  };
}

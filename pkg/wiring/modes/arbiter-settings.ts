import { formatHostPort } from "../../config/address.js";
import type { Config } from "../../config/index.js";
import type { ArbiterSettings } from "../../replication/arbiter/index.js";
import { toPort } from "./node-setup.js";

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

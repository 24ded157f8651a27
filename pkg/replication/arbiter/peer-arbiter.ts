import { type Arbiter, ArbiterError } from "../ports/index.ts";

/**
 * Returns the stub for a cluster without an external arbiter. Every call fails with the error code
 * `NONE`.
 */
export function peerArbiter(): Arbiter {
  const none = () =>
    Promise.reject(
      new ArbiterError(
        "NONE",
        "no arbiter: set NORNICDB_CLUSTER_HA_ARBITER to witness or etcd for one",
      ),
    );
  return {
    acquire: none,
    renew: none,
    recordInSync: none,
    release: none,
    read: none,
    watch: () => () => {},
    close: async () => {},
  };
}

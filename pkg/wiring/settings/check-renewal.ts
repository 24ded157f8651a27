import { isDeepStrictEqual } from "node:util";
import { ReplicationError } from "../../replication/errors.ts";
import type { TlsOptions } from "../../runtime/index.ts";
import { identityOf, roleDefects } from "../../runtime/node/certificate-defects.ts";
import { certifies } from "../../transport/index.ts";

/** What peers require of a node's certificate. */
export interface CertificateUse {
  readonly clusterId: string;
  /** The ids under which the node connects. */
  readonly nodeIds: readonly string[];
  /** The advertised host. */
  readonly host: string | undefined;
  /** False for a witness, which only accepts connections. */
  readonly dials: boolean;
}

/**
 * Refuses a certificate that fails a test which the one in effect passes. Other failures prove
 * nothing, because the peers may trust another authority than this node, or dial another name.
 * @throws ReplicationError `INVALID`, with the reason `certificate`
 */
export async function checkRenewal(
  current: TlsOptions | undefined,
  next: TlsOptions | undefined,
  use: CertificateUse,
): Promise<void> {
  if (current === undefined || next === undefined || isDeepStrictEqual(current, next)) return;
  const before = await defectsOf(current, use);
  const defect = (await defectsOf(next, use)).find((one, at) => one && !before[at]);
  if (defect)
    throw new ReplicationError("INVALID", `peers would reject the certificate ${defect}`, {
      reason: "certificate",
    });
}

/** The result of each test, in a fixed order. */
async function defectsOf(
  tls: TlsOptions,
  { clusterId, nodeIds, host, dials }: CertificateUse,
): Promise<readonly (string | false | undefined)[]> {
  const { server, client } = await roleDefects(tls);
  const { names, covers } = identityOf(tls.certificate);
  const { verifyPeer, serverName = host } = tls;
  return [
    server && `as a server's: ${server}`,
    dials && client && `as a client's: ${client}`,
    verifyPeer &&
      serverName &&
      !covers(serverName) &&
      `for the host ${serverName}, which it does not name`,
    ...nodeIds.map(
      (id) =>
        verifyPeer &&
        !certifies(names, clusterId, id) &&
        `for the node ${id}, which it does not name`,
    ),
  ];
}

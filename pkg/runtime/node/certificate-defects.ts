import { X509Certificate } from "node:crypto";
import { duplexPair } from "node:stream";
import * as tls from "node:tls";
import type { TlsOptions } from "../network.ts";
import { certificateNames } from "./peer-names.ts";
import { codeOf } from "./system-error.ts";
import { credentials } from "./tls-credentials.ts";

/** Why a peer with the same options would reject the certificate, for each role in which it would. */
export interface RoleDefects {
  readonly server?: string | undefined;
  readonly client?: string | undefined;
}

const EXPLANATIONS: Readonly<Record<string, string>> = {
  INVALID_PURPOSE: "its key usage does not allow that; issue it for serverAuth and clientAuth",
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: "the CA file lacks its issuer, or the chain is incomplete",
};

/**
 * Lets OpenSSL judge the chain, dates and key usage, in a handshake between two streams in memory.
 * @throws Error if the certificate or key cannot be loaded
 */
export async function roleDefects(options: TlsOptions): Promise<RoleDefects> {
  const common = { ...credentials(options), rejectUnauthorized: false };
  const server = tls.createServer({ ...common, requestCert: true });
  const [near, far] = duplexPair();
  const client = tls.connect({ ...common, socket: near, checkServerIdentity: () => undefined });
  const sockets = [client];
  const defectSeenBy = ({ authorized, authorizationError: code }: tls.TLSSocket) =>
    authorized || !options.verifyPeer ? undefined : (EXPLANATIONS[`${code}`] ?? `${code}`);
  try {
    const [accepted] = await Promise.all([
      new Promise<tls.TLSSocket>((resolve, reject) => {
        server.on("secureConnection", (socket) => {
          sockets.push(socket.on("error", reject));
          resolve(socket);
        });
        server.on("tlsClientError", reject).emit("connection", far);
      }),
      new Promise((resolve, reject) => client.on("secureConnect", resolve).on("error", reject)),
    ]);
    return { server: defectSeenBy(client), client: defectSeenBy(accepted) };
  } catch (error) {
    return { server: codeOf(error) ?? "the handshake fails" };
  } finally {
    for (const stream of [...sockets, near, far]) stream.destroy();
  }
}

/** The names of a chain's first certificate, and whether it is valid for a host. */
export function identityOf(pem: string): { names: string[]; covers(host: string): boolean } {
  const certificate = new X509Certificate(pem).toLegacyObject();
  return {
    names: certificateNames(certificate),
    covers: (host) => tls.checkServerIdentity(host, certificate) === undefined,
  };
}

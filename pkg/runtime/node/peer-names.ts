import type { PeerCertificate, TLSSocket } from "node:tls";

/**
 * One `KIND:value` item of Node's `subjectaltname`. A value with special characters is a JSON
 * string.
 */
const ALTERNATIVE = /([^:,"]+):("(?:[^"\\]|\\.)*"|[^,"]*)(?:, |$)/y;

/**
 * The common name and DNS and URI names of the peer's certificate; empty unless it was verified.
 */
export function peerNames(socket: TLSSocket): string[] {
  return socket.authorized ? certificateNames(socket.getPeerCertificate()) : [];
}

export function certificateNames(certificate: PeerCertificate): string[] {
  const common: string | string[] | undefined = certificate.subject?.CN;
  const names = common === undefined ? [] : [common].flat();
  return [...new Set([...names, ...alternativeNames(certificate.subjectaltname ?? "")])];
}

/**
 * Parses the DNS and URI names from a certificate's `subjectaltname`. Stops at the first malformed
 * item, so that the contents of a quoted value cannot be read as another name.
 */
export function alternativeNames(text: string): string[] {
  const names: string[] = [];
  ALTERNATIVE.lastIndex = 0;
  for (;;) {
    const match = ALTERNATIVE.exec(text);
    if (!match) return names;
    const [, kind, value = ""] = match;
    if (kind !== "DNS" && kind !== "URI") continue;
    names.push(value.startsWith('"') ? String(JSON.parse(value)) : value);
  }
}

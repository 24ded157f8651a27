export type FirstPacket =
  /** More bytes are needed to decide. */
  | { readonly kind: "incomplete" }
  | { readonly kind: "tls" | "ssl-request" | "gssenc-request" | "start" | "invalid" }
  | { readonly kind: "cancel"; readonly processId: number; readonly secret: number };

const TLS_HANDSHAKE = 0x16;
const SSL_REQUEST = 80_877_103;
const GSSENC_REQUEST = 80_877_104;
const CANCEL_REQUEST = 80_877_102;
const ENCRYPTION_REQUEST_BYTES = 8;
const CANCEL_BYTES = 16;

export function readFirstPacket(bytes: Buffer): FirstPacket {
  if (bytes[0] === TLS_HANDSHAKE) return { kind: "tls" };
  if (bytes.length < ENCRYPTION_REQUEST_BYTES) return { kind: "incomplete" };
  const code = bytes.readInt32BE(4);
  if (code === SSL_REQUEST || code === GSSENC_REQUEST) {
    // Reject bytes that follow an encryption request before the server has responded: an attacker
    // could use them to inject plaintext into the TLS session (FC-169).
    if (bytes.length > ENCRYPTION_REQUEST_BYTES) return { kind: "invalid" };
    return { kind: code === SSL_REQUEST ? "ssl-request" : "gssenc-request" };
  }
  if (code !== CANCEL_REQUEST) return { kind: "start" };
  if (bytes.length < CANCEL_BYTES) return { kind: "incomplete" };
  return { kind: "cancel", processId: bytes.readInt32BE(8), secret: bytes.readInt32BE(12) };
}

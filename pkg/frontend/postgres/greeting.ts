/** The kind of the first packet on a connection. */
export type Greeting =
  /** More bytes are needed to decide. */
  | { readonly kind: "unknown" }
  | { readonly kind: "tls" | "ask-tls" | "ask-gss" | "start" | "damaged" }
  | { readonly kind: "cancel"; readonly processId: number; readonly secret: number };

const TLS_HANDSHAKE = 0x16;
const ASK_TLS = 80_877_103;
const ASK_GSS = 80_877_104;
const CANCEL = 80_877_102;
const ASK_BYTES = 8;
const CANCEL_BYTES = 16;

export function readGreeting(bytes: Buffer): Greeting {
  if (bytes[0] === TLS_HANDSHAKE) return { kind: "tls" };
  if (bytes.length < ASK_BYTES) return { kind: "unknown" };
  const code = bytes.readInt32BE(4);
  if (code === ASK_TLS || code === ASK_GSS) {
    // Data sent ahead of the response could be injected into the TLS session, so reject it
    // (FC-169).
    if (bytes.length > ASK_BYTES) return { kind: "damaged" };
    return { kind: code === ASK_TLS ? "ask-tls" : "ask-gss" };
  }
  if (code !== CANCEL) return { kind: "start" };
  if (bytes.length < CANCEL_BYTES) return { kind: "unknown" };
  return { kind: "cancel", processId: bytes.readInt32BE(8), secret: bytes.readInt32BE(12) };
}

import { problem } from "../catalogue.ts";
import { type Transport, TransportError } from "../ports/index.ts";
import type { ProblemCode } from "../problem.ts";
import type { Rehearsal } from "./rehearsals.ts";

const NOT_CONNECTED: readonly ProblemCode[] = [
  "member_down",
  "member_refused",
  "region_conflict",
  "region_given_up",
  "region_refused",
  "region_unreachable",
];

/**
 * Rehearses a new connection to a member or region. It fails if any address refuses this node, or if
 * none responds: a region reports its stopped members itself.
 */
export function handshakeRehearsal(
  transport: Transport,
  kind: "member" | "region",
  subject: string,
  addresses: readonly string[],
): Rehearsal {
  const attempt = async (address: string): Promise<TransportError[]> => {
    try {
      await transport.rehearse?.({ address });
      return [];
    } catch (error) {
      const { code, message } = error as TransportError;
      return [new TransportError(code, `${address}: ${message}`)];
    }
  };
  const failure = `a new connection to ${kind} ${subject} fails, so a restart or failover may stop replication`;
  return {
    key: `${kind} ${subject}`,
    async run(): Promise<void> {
      const errors = (await Promise.all(addresses.map(attempt))).flat();
      const refusal = errors.find(({ code }) => code === "REFUSED");
      if (refusal !== undefined || errors.length === addresses.length) throw refusal ?? errors[0];
    },
    problemOf: (cause) => problem("handshake_failed", `${failure}: ${cause}`, { subject }),
    isCoveredBy: (other) => other.subject === subject && NOT_CONNECTED.includes(other.code),
  };
}

import { systemClock } from "../../../pkg/runtime/node/time.ts";
import type { Client, Json } from "../client.ts";
import { object, show } from "../response-fields.ts";
import type { Finding } from "./finding.ts";

/** Tolerated clock skew. Synchronized clocks differ by far less. */
const SKEW_TOLERANCE_MS = 1_000;

/** Compares the clocks of the responding members with this machine's clock (rule NC-54). */
export async function checkClocks(client: Client): Promise<readonly Finding[]> {
  const sentMs = systemClock.wallMs();
  const members = await client.json("/admin/accounts");
  return clockFindings(members, { sentMs, receivedMs: systemClock.wallMs() });
}

/**
 * Returns a warning for each member whose clock is skewed. Each member read its clock between
 * `sentMs` and `receivedMs`, so only a reading outside that interval counts as skew.
 */
export function clockFindings(
  members: Json,
  { sentMs, receivedMs }: { readonly sentMs: number; readonly receivedMs: number },
): readonly Finding[] {
  const name = "clocks";
  const times = Object.entries(members).flatMap(([id, diagnostics]) => {
    const { at } = object(diagnostics);
    return typeof at === "number" ? [{ id, at }] : [];
  });
  const next = "synchronize the clock of every machine, for example with chrony";
  const skewed = times.flatMap(({ id, at }): Finding[] => {
    const aheadMs = Math.max(0, at - receivedMs) - Math.max(0, sentMs - at);
    if (Math.abs(aheadMs) <= SKEW_TOLERANCE_MS) return [];
    const direction = aheadMs > 0 ? "ahead of" : "behind";
    const seconds = Math.round(Math.abs(aheadMs) / 1000);
    const detail = `the clock of ${show(id)} is ${seconds} s ${direction} this machine's`;
    return [{ name, status: "warn", detail, next }];
  });
  if (skewed.length > 0) return skewed;
  const ids = times.map(({ id }) => show(id)).join(", ");
  return ids === "" ? [] : [{ name, status: "ok", detail: `in sync on ${ids}` }];
}

import type { Clock } from "../../../runtime/index.ts";
import { type RegionQuery, type RegionResults, summaryPage } from "../../ports/index.ts";
import { REGION_STREAM_LIMITS } from "../limits.ts";

type Query = Extract<RegionQuery, { readonly kind: "summaries" }>;
type Page = RegionResults["summaries"];

const { verifySliceKeys, verifyPageKeys, verifyPageMsMax } = REGION_STREAM_LIMITS;

/**
 * Reads a page of summaries in slices, because writes wait while the store answers a query. The
 * page has the version vector of its first slice, so a later change counts as in transit.
 */
export async function readSummaries(
  inspect: (query: Query) => Promise<Page>,
  clock: Pick<Clock, "monotonicMs">,
  { kind, range, unless }: Query,
): Promise<Page> {
  const deadlineMs = clock.monotonicMs() + verifyPageMsMax;
  const read = (after: string): Promise<Page> =>
    inspect({ kind, range: { after, upTo: range.upTo }, unless: null, keysMax: verifySliceKeys });
  let slice = await read(range.after);
  const { have } = slice;
  const entities = [...(slice.entities ?? [])];
  while (
    slice.upTo !== range.upTo &&
    // A shorter slice has reached the store's size limit.
    slice.entities?.length === verifySliceKeys &&
    entities.length < verifyPageKeys &&
    clock.monotonicMs() < deadlineMs
  ) {
    slice = await read(slice.upTo);
    entities.push(...(slice.entities ?? []));
  }
  return { have, upTo: slice.upTo, ...summaryPage(entities, unless) };
}

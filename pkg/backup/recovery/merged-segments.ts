import { buildCatalog, type Segment } from "../catalog.ts";
import { isMissing } from "../errors.ts";
import { directoryOf } from "../names.ts";
import { type Repository, type SegmentContent, sliceOf } from "../repository.ts";

/** A merged segment can itself be merged between a listing and its download. */
const LISTINGS_MAX = 3;

const contains = (cover: Segment, part: Segment): boolean =>
  cover.first <= part.first &&
  cover.index >= part.index &&
  cover.name !== part.name &&
  directoryOf(cover.name) === directoryOf(part.name);

/** BK-14: finds the entries of segments that the leader has merged since a reader listed them. */
export class MergedSegments {
  readonly #repository: Repository;
  #listed: readonly Segment[] = [];
  #last: { readonly cover: Segment; readonly content: SegmentContent } | undefined;

  constructor(repository: Repository) {
    this.#repository = repository;
  }

  /** @returns undefined if no other segment has the entries */
  async read(part: Segment): Promise<SegmentContent | undefined> {
    const { store } = this.#repository;
    for (let listings = 0; !(this.#last && contains(this.#last.cover, part)); listings += 1) {
      if (listings > LISTINGS_MAX) return undefined;
      if (listings > 0) {
        const objects = await store.list({ prefix: `${directoryOf(part.name)}/log-` });
        this.#listed = buildCatalog(objects).timelines[0]?.segments ?? [];
      }
      const cover = this.#listed.find((one) => contains(one, part));
      if (cover === undefined && listings > 0) return undefined;
      try {
        if (cover) this.#last = { cover, content: await this.#repository.readSegment(cover) };
      } catch (error) {
        if (!isMissing(error)) throw error;
      }
    }
    return sliceOf(this.#last.content, part);
  }
}

import type { WritePermit } from "./source.ts";

const describe = (cause: string): string =>
  `this node accepts no writes, because it does not own its backup: ${cause}`;

/** BK-17: the archiver's permit for a node's writes, and the callers that wait for it. */
export class Activation {
  permit: WritePermit = { ownership: "owner" };
  /** True from the first held write until the permit changes, so that the activation is retried. */
  isWanted = false;
  readonly #held: (() => void)[] = [];

  get refusal(): string | undefined {
    return this.permit.refusal && describe(this.permit.refusal);
  }

  hold(resume: () => void): void {
    this.isWanted = true;
    this.#held.push(resume);
  }

  /** @param failure - why the archiver's round has failed, if it has */
  update(permit: WritePermit, failure?: string): void {
    this.isWanted &&= permit.holdsWrites === true;
    const isStuck = this.isWanted && failure !== undefined;
    this.permit = isStuck ? { ownership: "claiming", refusal: failure } : permit;
    if (!this.permit.holdsWrites) for (const resume of this.#held.splice(0)) resume();
  }
}

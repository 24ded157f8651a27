import type { RegionId } from "../../../base/index.ts";
import { messageOf } from "../../../base/message-of.ts";
import { ReplicationError } from "../../errors.ts";
import type { RegionInfo, Vector } from "../../ports/index.ts";
import { GivenUpError, type RegionLinks } from "../links.ts";
import type { RegionAccess } from "../region-access.ts";
import { peersOf } from "./report.ts";

/** MR-15: reverses `give-up` here, in the readmitted region, and in all others that respond. */
export class Readmission {
  readonly #access: RegionAccess;
  readonly #links: Pick<RegionLinks, "query">;

  constructor(access: RegionAccess, links: Pick<RegionLinks, "query">) {
    this.#access = access;
    this.#links = links;
  }

  /** @returns the region's version vector, and the third regions that did not confirm */
  async everywhere(
    region: RegionId,
  ): Promise<{ readonly contains: Vector; readonly unconfirmed: readonly RegionId[] }> {
    const info = await this.#access.info();
    if (!info.lost.has(region)) {
      throw new ReplicationError("CONFLICT", `region "${region}" was not given up here`, {
        hint: "nornicctl region status shows its state, and whether it has given this region up",
      });
    }
    const contains = await this.#mutually(info, region);
    const failures = peersOf(info).map((third) =>
      this.#access.request(third, { kind: "readmit", region }).then(
        () => [],
        () => [third],
      ),
    );
    return { contains, unconfirmed: (await Promise.all(failures)).flat() };
  }

  /** Handles the request of `from`, in which an operator has readmitted `region`. */
  async respond(from: RegionId, region: RegionId): Promise<void> {
    const info = await this.#access.info();
    if (!info.lost.has(region)) return;
    if (from !== region) return void (await this.#mutually(info, region));
    await this.#access.write({ op: "readmit", region, contains: allChanges(info) });
  }

  async #mutually(info: RegionInfo, region: RegionId): Promise<Vector> {
    const have = await this.#contact(info, region).catch((error: unknown) => {
      const text = `region "${region}" did not report its version vector: ${messageOf(error)}`;
      throw new ReplicationError("CONFLICT", text, {
        hint: "start it with this version, and see that it can be reached from here; then try again",
      });
    });
    await this.#access.write({ op: "readmit", region, contains: allChanges(info) });
    return have;
  }

  async #contact({ self, have }: RegionInfo, region: RegionId): Promise<Vector> {
    const message = { from: self, contains: have, runs: [] };
    try {
      return (await this.#links.query(region, message, { kind: "report" })).have;
    } catch (error) {
      if (!(error instanceof GivenUpError)) throw error;
      return (await this.#links.query(region, message, { kind: "readmit", region: self })).have;
    }
  }
}

/** Waives the state machine's check of the retained changes, in a way that every release applies. */
function allChanges({ self, others, have }: RegionInfo): Vector {
  return new Map([self, ...others, ...have.keys()].map((one) => [one, Number.MAX_SAFE_INTEGER]));
}

/** A listed path that is new to the log gets the union of the files of the members that are present. */

import { messageOf } from "../../base/message-of.ts";
import type { MemberCalls, MemberResponse } from "../../replication/client/member-calls.ts";
import { ReplicationError } from "../../replication/errors.ts";
import { delay, type Logger } from "../../runtime/index.ts";
import { systemTimers } from "../../runtime/node/time.ts";
import { FILE_LIMITS } from "../limits.ts";
import { randomName } from "../random-name.ts";

/** The topic, the request and the response are a peer format. */
const TOPIC = "files seed";
const POLL_MS = 50;

/** Without an id, the request only asks for `wasAdopted`. */
interface SeedRequest {
  readonly id?: string;
  readonly roots?: readonly string[];
}

interface SeedResponse {
  readonly wasAdopted: boolean;
  readonly isDone: boolean;
  readonly failure?: string | undefined;
  /** The member has a file that cannot be logged. */
  readonly isRefused?: boolean | undefined;
}

export interface SeedingDeps {
  readonly memberCalls: MemberCalls;
  readonly logger: Logger;
  /** This member had the database that the cluster has adopted, so its files belong to that data. */
  readonly wasAdopted: boolean;
  /** Publishes this member's files for another member's request. */
  supply(roots: readonly string[]): Promise<void>;
}

export class Seeding {
  readonly #deps: SeedingDeps;
  #job: (Omit<SeedResponse, "wasAdopted"> & { readonly id: string }) | undefined;

  constructor(deps: SeedingDeps) {
    this.#deps = deps;
    deps.memberCalls.serve(TOPIC, (request: SeedRequest) => this.#respond(request));
  }

  /**
   * The members take turns, and the first version of a path stays.
   * @param own - publishes the leader's files
   * @param isOwnFirst - the application is already running on them
   */
  async collect(
    roots: readonly string[],
    own: () => Promise<void>,
    { isOwnFirst, signal }: { readonly isOwnFirst: boolean; readonly signal: AbortSignal },
  ): Promise<void> {
    const present = (await this.#call(null, {})).flatMap((one) => ("value" in one ? one : []));
    const isAhead = ({ value }: (typeof present)[number]): boolean =>
      value.wasAdopted && !this.#deps.wasAdopted && !isOwnFirst;
    for (const { node } of present.filter(isAhead)) await this.#request(node, roots, signal);
    await own();
    for (const one of present) if (!isAhead(one)) await this.#request(one.node, roots, signal);
  }

  async #request(node: string, roots: readonly string[], signal: AbortSignal): Promise<void> {
    const request = { id: randomName(), roots };
    for (;;) {
      const [response] = await this.#call(node, request);
      const { isDone, failure, isRefused }: Omit<SeedResponse, "wasAdopted"> =
        response && "value" in response
          ? response.value
          : { isDone: true, failure: "it does not respond" };
      // FS-12: the application would start without that member's data.
      if (isRefused) throw new Error(`on ${node}, ${failure}`);
      const text = `[files] ${node} has not supplied its files (${failure}), and will set aside those that the log lacks`;
      if (failure !== undefined) this.#deps.logger.log("warn", "files_not_supplied", text);
      if (isDone) return;
      await delay(systemTimers, POLL_MS, signal);
    }
  }

  #call(
    node: string | null,
    request: SeedRequest,
  ): Promise<readonly MemberResponse<SeedResponse>[]> {
    const { memberCalls } = this.#deps;
    return memberCalls.call<SeedResponse>(node, TOPIC, request, FILE_LIMITS.seedResponseMs);
  }

  #respond({ id, roots = [] }: SeedRequest): SeedResponse {
    if (id !== undefined && id !== this.#job?.id) {
      const job = { id, isDone: false };
      this.#job = job;
      this.#deps.supply(roots).then(
        () => Object.assign(job, { isDone: true }),
        (error: unknown) => {
          const isRefused = error instanceof ReplicationError && error.code === "INVALID";
          Object.assign(job, { isDone: true, failure: messageOf(error), isRefused });
        },
      );
    }
    const { isDone = false, failure, isRefused } = this.#job ?? {};
    return { wasAdopted: this.#deps.wasAdopted, isDone, failure, isRefused };
  }
}

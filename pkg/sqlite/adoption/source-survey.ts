import type { AnyReplicator } from "../../replication/client/index.ts";
import { type ErrorCode, ReplicationError } from "../../replication/errors.ts";
import type { SourceReport, SourceReports } from "./source-agreement.ts";

/** The topic, the request and the response are a peer format. */
const TOPIC = "sqlite source";
const RESPONSE_MS_MAX = 2_000;

interface Request {
  readonly refusal?: string;
}

export const NO_SOURCE: SourceReport = { checksum: null, marker: null };

/** Exchanges the members' reports for `agreeOnSource`. Every SQLite node responds. */
export class SourceSurvey {
  /** Null until this node has examined its file. */
  own: SourceReport | null = null;
  /** Why another member has refused to start the cluster. */
  refusal: ReplicationError | undefined;
  readonly #replicator: AnyReplicator;

  constructor(replicator: AnyReplicator) {
    this.#replicator = replicator;
    replicator.memberCalls.serve(TOPIC, ({ refusal }: Request) => {
      if (refusal !== undefined) this.refusal = new ReplicationError("CONFLICT", refusal);
      return this.own;
    });
  }

  async collect(): Promise<SourceReports> {
    return new Map([...(await this.#call({})), [this.#replicator.nodeId(), this.own]]);
  }

  /** Notifies the other members, which would otherwise wait for this one after it has stopped. */
  async refuse(refusal: string, code: ErrorCode = "CONFLICT"): Promise<never> {
    await this.#call({ refusal });
    throw new ReplicationError(code, refusal);
  }

  async #call(request: Request): Promise<[string, SourceReport | null][]> {
    const replicator = this.#replicator;
    if (replicator.mode() === "standalone") return [];
    const responses = await replicator.memberCalls.call<SourceReport | null>(
      null,
      TOPIC,
      request,
      RESPONSE_MS_MAX,
    );
    return responses.map((one) => {
      if ("value" in one) return [one.node, one.value];
      // A member without this request has no drivers, and so no application's file.
      return [one.node, one.failure === "unsupported" ? NO_SOURCE : null];
    });
  }
}

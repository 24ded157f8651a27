import type { JsonObject, JsonValue } from "../../base/index.ts";
import type { FileSystem, Logger } from "../../runtime/index.ts";
import { callAdminCommand, serveAtTransport } from "../admin/admin-rpc.ts";
import { ReplicationError } from "../errors.ts";
import { isAccepted, OutcomeFiles } from "../outcomes/outcome-files.ts";
import type { PeerConnection, PeerGate, PeerPayload, RequestHandler } from "../ports/index.ts";
import { PayloadFields } from "../wire/fields.ts";
import { readProgress } from "./apply-progress.ts";
import { decodeSkips, type Skip, SkipList } from "./skip-list.ts";

const CALL_TIMEOUT_MS = 2_000;
/** `behind`: the member has not reached the entry. `unknown`: it has no record of its progress. */
const STATES = ["applied", "failed", "behind", "unknown"] as const;

export interface MemberReport {
  readonly state: (typeof STATES)[number];
  readonly skips: readonly Skip[];
}

/** One member's side of a skip. It uses only files, so it also works for a node that cannot start. */
export class SkipMember {
  readonly skips: SkipList;
  readonly #fileSystem: FileSystem;
  readonly #directory: string;

  constructor(fileSystem: FileSystem, replicationDir: string) {
    this.#fileSystem = fileSystem;
    this.#directory = replicationDir;
    this.skips = new SkipList(fileSystem, replicationDir);
  }

  report(index: number): MemberReport {
    this.skips.reload();
    return { state: this.#stateOf(index), skips: this.skips.newest() };
  }

  #stateOf(index: number): MemberReport["state"] {
    const outcome = new OutcomeFiles(this.#fileSystem, this.#directory).read(index).get(index);
    if (outcome !== undefined && isAccepted(outcome)) return "applied";
    const progress = readProgress(this.#fileSystem, this.#directory);
    if (progress === undefined) return "unknown";
    const { applied, failed } = progress;
    const hasFailed = failed !== undefined && failed.from <= index && index <= failed.to;
    // Skipping a command that was rejected, and fails in a replay, keeps its outcome.
    if (hasFailed && (applied < index || outcome !== undefined)) return "failed";
    return applied >= index ? "applied" : "behind";
  }

  /** Answers `askMember`, and passes any other request to `next`. */
  handler(next: RequestHandler): RequestHandler {
    const respond = async (args: JsonObject): Promise<JsonValue> => {
      const index = new PayloadFields(args, "args").count("index");
      for (const skip of decodeSkips(args)) await this.skips.add(skip);
      return { ...this.report(index) };
    };
    return serveAtTransport("skip entry", respond, next);
  }

  /**
   * Adds the skips to a gate's report. The transport sends it before any request, so a member that
   * was absent or is new learns of a skip before it can receive the entry.
   */
  gate(inner: PeerGate, logger: Logger): PeerGate {
    const { skips } = this;
    const onError = (error: unknown) => {
      const text = "[replication] The decision to skip an entry could not be saved";
      logger.log("warn", "skip_not_saved", text, { reason: String(error) });
    };
    return {
      get revision() {
        return inner.revision + skips.size;
      },
      report: (): PeerPayload => ({
        ...Object(inner.report()),
        ...(skips.size > 0 && { skips: skips.newest() }),
      }),
      examine(peer, report) {
        const refusalOf = inner.examine(peer, report);
        const unknown = decodeSkips(report).filter((skip) => !skips.has(skip));
        if (unknown.length === 0) return refusalOf;
        const learnIfAdmitted = () => {
          const refusal = refusalOf();
          if (refusal === undefined)
            for (const skip of unknown.splice(0)) skips.add(skip).catch(onError);
          return refusal;
        };
        learnIfAdmitted();
        return learnIfAdmitted;
      },
    };
  }
}

export interface RemoteMember {
  readonly name: string;
  readonly connection: PeerConnection;
}

/**
 * Has a member store `skips`, and asks it about the entry at `index`.
 * @returns its report, or why there is none
 */
export async function askMember(
  { name, connection }: RemoteMember,
  index: number,
  skips: readonly Skip[] = [],
): Promise<MemberReport | string> {
  const response = await callAdminCommand(
    name,
    { action: "skip entry", args: { index, skips } },
    (message) => connection.call(message, { timeoutMs: CALL_TIMEOUT_MS }),
  );
  if (response instanceof ReplicationError) return response.message;
  return {
    state: new PayloadFields(response, "report").oneOf("state", STATES),
    skips: decodeSkips(response),
  };
}

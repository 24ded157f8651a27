import type { MemberCalls } from "../../replication/index.ts";
import type { Activity, Listing, Signal, SignalOutcome, Viewer } from "./activity.ts";
import { TXN_LIMITS } from "./limits.ts";

/** The topics, and the fields of their requests and responses, are a peer format. */
const LIST = "list sessions";
const SIGNAL = "signal session";

interface LocalSessions {
  list(viewer: Viewer): readonly Activity[];
  signal(signal: Signal): SignalOutcome;
}

export const nodeOfSession = (id: string): string => id.replace(/-transaction-\d+$/, "");

/** Lists and signals the sessions of the other members, and serves this node's to them. */
export class RemoteSessions {
  readonly #calls: MemberCalls;

  constructor(calls: MemberCalls, local: LocalSessions) {
    this.#calls = calls;
    calls.serve(LIST, local.list);
    calls.serve(SIGNAL, local.signal);
  }

  async list(viewer: Viewer): Promise<Listing<Activity>> {
    const { memberCallMs } = TXN_LIMITS;
    const responses = await this.#calls.call<Activity[]>(null, LIST, wire(viewer), memberCallMs);
    return {
      activities: responses.flatMap((one) => ("value" in one ? one.value : [])),
      unavailable: responses.flatMap((one) =>
        "value" in one ? [] : { node: one.node, reason: one.reason },
      ),
    };
  }

  /** A process id does not name its node, so it goes to all of them. */
  async signal({ target, action, viewer }: Signal): Promise<SignalOutcome> {
    const node = typeof target === "string" ? nodeOfSession(target) : null;
    const request: Signal = { target, action, viewer: wire(viewer) };
    const { memberCallMs } = TXN_LIMITS;
    const responses = await this.#calls.call<SignalOutcome>(node, SIGNAL, request, memberCallMs);
    for (const one of responses) if ("value" in one && one.value !== "not_found") return one.value;
    const failed = responses.find((one) => "failure" in one);
    return failed === undefined ? "not_found" : { node: failed.node, reason: failed.reason };
  }
}

/** Callers pass whole client records as viewers. */
const wire = ({ user, isAdmin }: Viewer): Viewer => ({ user, isAdmin });

import { messageOf } from "../../base/message-of.ts";
import type { MemberCall, MemberFailure, MemberReply } from "../admin/member-requests.ts";
import type { ErrorData } from "../errors.ts";
import type { MemberRequest } from "../mode/mode.ts";

export type MemberResponse<T> = { readonly node: string; readonly value: T } | MemberFailure;

/**
 * Requests to the other members of a cluster, pair or region, for state that is not replicated.
 * Requests and responses are JSON, so their field names are a peer format.
 */
export class MemberCalls {
  readonly #send: (call: MemberCall) => Promise<readonly MemberReply[]>;
  readonly #handlers = new Map<string, (request: never) => unknown>();

  constructor(send: (call: MemberCall) => Promise<readonly MemberReply[]>) {
    this.#send = send;
  }

  /** Sets the handler of the requests that other members send on this topic. */
  serve<Request>(topic: string, handler: (request: Request) => unknown): void {
    this.#handlers.set(topic, handler);
  }

  /**
   * @param node - the recipient; null for every other member
   * @returns one response for each recipient that is a member
   * @throws ReplicationError if this node has stopped or failed
   */
  async call<Response>(
    node: string | null,
    topic: string,
    request: object,
    timeoutMs: number,
  ): Promise<readonly MemberResponse<Response>[]> {
    const replies = await this.#send({ node, topic, body: JSON.stringify(request), timeoutMs });
    return replies.map((one) =>
      "body" in one ? { node: one.node, value: JSON.parse(one.body) } : one,
    );
  }

  /** Like `call`, with this node as the recipient. @param node - its id */
  async callOwn<Response>(
    node: string,
    topic: string,
    request: object,
  ): Promise<MemberResponse<Response>> {
    const reply = await this.handle({ topic, body: JSON.stringify(request) });
    if (typeof reply === "string") return { node, value: JSON.parse(reply) };
    const failure = reply.code === "CONFLICT" ? "unsupported" : "unreachable";
    return { node, failure, reason: reply.message };
  }

  /** Runs the handler of another member's request. Never rejects. */
  async handle({ topic, body }: MemberRequest): Promise<string | ErrorData> {
    const handler = this.#handlers.get(topic);
    if (handler === undefined)
      return { code: "CONFLICT", message: `this node does not serve "${topic}"`, details: {} };
    try {
      return JSON.stringify((await handler(JSON.parse(body) as never)) ?? null);
    } catch (error) {
      return { code: "COMMIT_UNKNOWN", message: messageOf(error), details: {} };
    }
  }
}

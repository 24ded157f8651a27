/**
 * Carries an HTTP request to the member that holds its stream, over the cluster's own transport.
 * The topics and their messages are a peer format. Bodies are in Base64, which JSON does not escape.
 */

import type { Principal } from "../admin/auth/principal.ts";
import { admitMessage } from "./admission.ts";
import { type Batons, closeStream, type HttpStream } from "./batons.ts";
import type { HranaContext } from "./context.ts";
import { Allocation, DECODED_FACTOR } from "./memory.ts";
import { type HttpCall, runHttpCall } from "./pipeline.ts";
import { encodeError, statusOf } from "./responses.ts";

const REQUEST = "hrana request";
const ABANDON = "hrana abandon";

interface Forwarded extends Pick<HttpCall, "endpoint" | "resumption"> {
  readonly key: string;
  /** The sender has authenticated the client. */
  readonly user: Pick<Principal, "name" | "role">;
  readonly body: string;
}

interface Reply<Body> {
  readonly status: number;
  readonly body: Body;
}

export class Forwarding {
  readonly #context: HranaContext;
  readonly #batons: Batons;
  readonly #running = new Map<string, HttpStream>();

  constructor(context: HranaContext, batons: Batons) {
    this.#context = context;
    this.#batons = batons;
    context.members?.memberCalls.serve(REQUEST, (request: Forwarded) => this.#serve(request));
    context.members?.memberCalls.serve(ABANDON, ({ key }: Pick<Forwarded, "key">) => {
      const held = this.#running.get(key);
      if (held !== undefined) closeStream(held);
    });
  }

  /** @returns undefined if that node no longer has the stream, or did not respond */
  async send(
    node: string,
    { name, role }: Principal,
    { endpoint, resumption, key = "", bytes, memory }: HttpCall,
  ): Promise<Reply<Buffer> | undefined> {
    const { members, limits } = this.#context;
    const request: Forwarded = {
      endpoint,
      resumption,
      key,
      user: { name, role },
      body: bytes.toString("base64"),
    };
    const [reply] =
      (await members?.memberCalls.call<Reply<string> | null>(
        node,
        REQUEST,
        request,
        limits.forwardedMsMax,
      )) ?? [];
    if (reply === undefined || !("value" in reply) || reply.value === null) return undefined;
    memory.add(reply.value.body.length);
    return { status: reply.value.status, body: Buffer.from(reply.value.body, "base64") };
  }

  /** Ends a forwarded request whose client has gone. If the message is lost, the stream expires. */
  abandon(node: string, key: string): void {
    const { members, limits } = this.#context;
    members?.memberCalls.call(node, ABANDON, { key }, limits.drainMs).catch(() => {});
  }

  async #serve({
    endpoint,
    resumption,
    key,
    user,
    body,
  }: Forwarded): Promise<Reply<string> | null> {
    const bytes = Buffer.from(body, "base64");
    const requestBytes = bytes.length * DECODED_FACTOR;
    const memory = new Allocation(
      this.#context,
      requestBytes + this.#context.limits.forwardedBytesMax,
    );
    const reply = (status: number, text: string): Reply<string> => ({
      status,
      body: Buffer.from(text).toString("base64"),
    });
    try {
      memory.reserve(requestBytes);
      const call = {
        endpoint,
        resumption,
        key,
        isBatonKey: true,
        bytes,
        body: admitMessage(this.#context, bytes, memory),
        memory,
      };
      const held = this.#batons.redeem(key, user);
      if (held === undefined) return null;
      this.#running.set(key, held);
      return reply(
        200,
        await runHttpCall(this.#batons, held, call).finally(() => this.#running.delete(key)),
      );
    } catch (error) {
      return reply(statusOf(error), encodeError(error));
    } finally {
      memory.release();
    }
  }
}

import { setTimeout as pause } from "node:timers/promises";
import { systemClock } from "../../../pkg/runtime/node/time.ts";
import { EXIT } from "../../exit-codes.ts";
import { Client, type ClientOptions } from "../client.ts";
import { toFailure } from "../failure.ts";
import type { Io } from "../io.ts";
import { type CommandResult, table } from "../output.ts";
import { list, object, show } from "../response-fields.ts";

const TIMEOUT_MS = 120_000;
const POLL_MS = 500;
const REQUEST_TIMEOUT_MS = 5_000;

/** Waits until every endpoint is ready at the same time; exit 2 after the timeout. */
export async function wait(
  options: ClientOptions & { readonly timeout?: number },
  io: Io,
): Promise<CommandResult> {
  const deadlineMs = systemClock.monotonicMs() + (options.timeout ?? TIMEOUT_MS);
  for (;;) {
    // The socket of a local node may appear meanwhile.
    const endpoints = await new Client(options, io.env).endpoints();
    const clients = endpoints.map((endpoint) => new Client({ ...options, endpoint }, io.env));
    const nodes = await Promise.all(
      clients.map(async (client) => ({
        endpoint: client.endpoint,
        reason: await reasonOf(client),
      })),
    );
    const waiting = nodes.find(({ reason }) => reason !== null);
    if (waiting === undefined || systemClock.monotonicMs() >= deadlineMs) {
      const rows = nodes.map(({ endpoint, reason }) => [
        endpoint,
        reason === null ? "ready" : `not ready: ${reason}`,
      ]);
      return {
        exit: waiting === undefined ? EXIT.ok : EXIT.problemFound,
        json: { ready: waiting === undefined, nodes },
        text: table(rows),
      };
    }
    io.progress(`waiting for ${waiting.endpoint}: ${waiting.reason}`);
    await pause(POLL_MS);
  }
}

/** A member without an instance is ready, even if the application serves nowhere. */
async function applicationOutage(client: Client, signal: AbortSignal): Promise<string | null> {
  const response = await client.send("/health", { signal });
  const { replication } = object(await response.json().catch(() => undefined));
  const found = list(object(replication).problems).find(
    ({ code }) => code === "application_down" || code === "application_unassigned",
  );
  return found === undefined ? null : show(found.cause);
}

/** Why the node is not ready; null if it is. */
async function reasonOf(client: Client): Promise<string | null> {
  try {
    const signal = AbortSignal.timeout(REQUEST_TIMEOUT_MS);
    const response = await client.send("/readyz", { signal });
    // A witness responds with text.
    const { reason, failed } = Object(await response.json().catch(() => undefined));
    if (response.ok) return await applicationOutage(client, signal);
    return show(reason ?? list(failed)[0]?.reason ?? `status ${response.status}`);
  } catch (error) {
    const { message, next } = toFailure(error);
    return `${message}; ${next}`;
  }
}

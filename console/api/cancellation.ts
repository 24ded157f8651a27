import { type Api, RESPONSE_TIMEOUT_MS } from "./client.ts";
import type { Transactions } from "./types.ts";

/** How long a cancelled request may go without a response while the node does not list it. */
const SILENCE_MS = 15_000;
const POLL_MS = 500;

export async function findTagged(api: Api, tag: string) {
  const { transactions, unavailable } = await api.get<Transactions>("admin/transactions");
  const own = transactions.find(({ attributes }) => attributes.metadata?.includes(tag));
  return { own, isComplete: unavailable.length === 0 };
}

/**
 * Sends a request whose transaction has the tag. A cancellation terminates it on the server, whose
 * response then says whether it wrote. Closing the connection would leave that unknown, so that
 * happens only if the node has gone silent. A commit in flight cannot be stopped, and may take minutes.
 */
export async function cancellable<T>(
  api: Api,
  tag: string,
  cancellation: AbortSignal,
  send: (connection: AbortSignal) => Promise<T>,
): Promise<T> {
  const connection = new AbortController();
  let isDone = false;
  const terminate = async () => {
    let isTerminated = false;
    let listedMs = performance.now();
    while (!isDone) {
      // A statement is not listed until it has passed its read barrier.
      const own = (await findTagged(api, tag).catch(() => undefined))?.own;
      if (own !== undefined) {
        listedMs = performance.now();
        if (!isTerminated) isTerminated = await requestTermination(api, own.id);
      } else if (performance.now() - listedMs > SILENCE_MS) return connection.abort();
      await new Promise((resolve) => setTimeout(resolve, POLL_MS));
    }
  };
  cancellation.addEventListener("abort", terminate);
  try {
    return await send(connection.signal);
  } finally {
    isDone = true;
    cancellation.removeEventListener("abort", terminate);
  }
}

function requestTermination(api: Api, id: string): Promise<boolean> {
  const path = `admin/transactions/${encodeURIComponent(id)}/terminate`;
  const signal = AbortSignal.timeout(RESPONSE_TIMEOUT_MS);
  return api.send(path, { method: "POST", body: "{}", signal }).then(
    () => true,
    () => false,
  );
}

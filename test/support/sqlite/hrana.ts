import { once } from "node:events";
import { onTestFinished } from "vitest";
import { WebSocket } from "ws";

// biome-ignore lint/suspicious/noExplicitAny: the tests inspect arbitrary JSON
type Json = any;

export const execute = (sql: string, more: object = {}) => ({
  type: "execute",
  stmt: { sql, ...more },
});

export async function pipeline(
  url: string,
  body: object,
  headers: Record<string, string> = {},
): Promise<Json> {
  const response = await fetch(`${url}/v3/pipeline`, {
    method: "POST",
    body: JSON.stringify(body),
    headers,
  });
  return { status: response.status, ...((await response.json()) as object) };
}

/** A WebSocket that has sent `hello` and opened stream 0, the default of its requests. */
export async function rawSocket(url: string, jwt: string | null = null) {
  const socket = new WebSocket(url, "hrana3");
  const waiting: ((message: Json) => void)[] = [];
  onTestFinished(() => socket.terminate());
  socket.on("message", (data) => {
    const message = JSON.parse(String(data));
    waiting[message.request_id]?.(message.response ?? message.error);
  });
  await once(socket, "open");
  const closed = new Promise<number>((resolve) => socket.on("close", resolve));
  const request = (fields: object): Promise<Json> =>
    new Promise((resolve) => {
      const request_id = waiting.push(resolve) - 1;
      socket.send(
        JSON.stringify({ type: "request", request_id, request: { stream_id: 0, ...fields } }),
      );
    });
  socket.send(JSON.stringify({ type: "hello", jwt }));
  await request({ type: "open_stream" });
  return { socket, request, closed };
}

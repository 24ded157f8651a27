import { once } from "node:events";
import { createServer as createHttpServer } from "node:http";
import { createServer } from "node:net";
import { expect, it, onTestFinished, vi } from "vitest";
import { HealthCheck } from "../../../cmd/run/health-check.ts";
import { until } from "../../harness/until.ts";

/** A server whose new connections are served, left waiting as in a long accept queue, or refused. */
async function start() {
  vi.useFakeTimers({ toFake: ["performance"] });
  const state = { accepts: "serve", status: 200, requests: 0, open: new Set() };
  const http = createHttpServer((_request, response) => {
    state.requests += 1;
    if (state.status !== 0) response.writeHead(state.status).end("text");
  });
  const server = createServer((socket) => {
    state.open.add(socket);
    socket.on("error", () => {}).on("close", () => state.open.delete(socket));
    if (state.accepts === "serve") http.emit("connection", socket);
    else if (state.accepts === "refuse") socket.resume().end();
    else socket.resume();
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  const check = new HealthCheck(server.address().port, "/healthz");
  onTestFinished(() => {
    vi.useRealTimers();
    check.disconnect();
    server.close();
  });
  const pollAfter = (seconds) => {
    vi.advanceTimersByTime(seconds * 1_000);
    return check.poll("127.0.0.1");
  };
  await until("the check passes", async () => (await pollAfter(0)) === undefined);
  const reports = (text) => until(text, async () => (await pollAfter(1))?.includes(text));
  return { state, check, pollAfter, reports };
}

it("RN-9 passes while a saturated server responds, but has not reached the new connection", async () => {
  const { state, pollAfter, reports } = await start();
  state.accepts = "wait";
  for (let polls = 0; polls < 10; polls += 1) expect(await pollAfter(1)).toBeUndefined();
  state.status = 500;
  await reports("responds with status 500");
  state.status = 0;
  await reports("does not respond");
});

it("RN-9 fails if new connections are refused, although an older one is open", async () => {
  const { state, reports } = await start();
  state.accepts = "refuse";
  await reports("fails with ECONNRESET");
});

it("keeps one connection open, and none when the application stops", async () => {
  const { state, check, pollAfter } = await start();
  await until("it has sent several requests", async () => {
    await pollAfter(0);
    return state.requests > 5;
  });
  await until("one connection remains", async () => state.open.size === 1);
  check.disconnect();
  await until("none remains", async () => state.open.size === 0);
});

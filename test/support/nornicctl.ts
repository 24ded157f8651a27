import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { Readable } from "node:stream";
import { onTestFinished } from "vitest";
import { runProgram } from "../../cmd/nornicctl/program.ts";

/**
 * Runs nornicctl in this process, for tests.
 * @param input - the contents of standard input
 */
export async function run(
  args: readonly string[],
  env: Record<string, string> = {},
  input: string | Buffer = "",
) {
  let out = "";
  let err = "";
  const sent: Uint8Array[] = [];
  const exit = await runProgram(args, {
    env,
    input: Readable.from([Buffer.from(input)], { objectMode: false }),
    out: (text) => {
      out += text;
    },
    err: (text) => {
      err += text;
    },
    outBytes: async (bytes) => void sent.push(bytes),
    progress: () => {},
  });
  return { exit, out, err, bytes: Buffer.concat(sent) };
}

/**
 * `run`, with the result of a process. An offline command uses one thread, because worker threads
 * cannot run the sources.
 */
export async function runNornicctl(
  args: readonly string[],
  env: Readonly<Record<string, string>> = {},
): Promise<{ code: number; out: string; err: string }> {
  const { exit, out, err } = await run(args, { ...env, NORNICDB_CLUSTER_THREADS: "single" });
  return { code: exit, out, err };
}

/**
 * A stub node that returns `body` for every request and records the requests. Closed after the
 * test.
 */
export async function stubNode(body: unknown) {
  const requests: (readonly [method: string, url: string, body: string])[] = [];
  const server = createServer(async (request, reply) => {
    let text = "";
    for await (const chunk of request) text += chunk;
    requests.push([request.method ?? "", request.url ?? "", text]);
    reply.end(JSON.stringify(body));
  });
  onTestFinished(async () => {
    server.closeAllConnections();
    await new Promise((resolve) => server.close(resolve));
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return {
    requests,
    url,
    ctl: (...args: readonly string[]) => run([...args, "--endpoint", url]),
  };
}

import { spawn } from "node:child_process";
import { once } from "node:events";
import { onTestFinished } from "vitest";

export const NOBODY = 65_534;

const RELAY = `const net = require("node:net");
const server = net.createServer((client) => {
  const node = net.connect(process.argv[1], "127.0.0.1");
  for (const [from, to] of [[client, node], [node, client]]) from.on("error", () => to.destroy()).pipe(to);
}).listen(0, "127.0.0.1", () => console.log(server.address().port));`;

/** A URL whose connections reach `url` through a process of another system user. Needs root. */
export async function asAnotherUser(url: string, uid = NOBODY): Promise<string> {
  const { protocol, port } = new URL(url);
  const relay = spawn(process.execPath, ["-e", RELAY, port], { uid, cwd: "/", env: {} });
  onTestFinished(() => void relay.kill("SIGKILL"));
  return `${protocol}//127.0.0.1:${Number(String(await once(relay.stdout, "data")))}`;
}

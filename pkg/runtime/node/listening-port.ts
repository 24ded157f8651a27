import { open } from "node:fs/promises";
import { connect } from "node:net";

const LISTEN = "0A";
const CONNECT_TIMEOUT_MS = 1_000;

/**
 * Whether a TCP port of this machine accepts connections. Linux lists its sockets, so the server may
 * use any address and sees no connection. Elsewhere, it must listen on the loopback interface.
 */
export async function isListening(port: number): Promise<boolean> {
  // The table for IPv6 is missing if that is disabled.
  if (await isListedIn("/proc/net/tcp6", port).catch(() => false)) return true;
  return isListedIn("/proc/net/tcp", port).catch(
    async () => (await accepts("127.0.0.1", port)) || accepts("::1", port),
  );
}

async function isListedIn(table: string, port: number): Promise<boolean> {
  const suffix = `:${port.toString(16).toUpperCase().padStart(4, "0")}`;
  const file = await open(table);
  try {
    for await (const line of file.readLines({ autoClose: false })) {
      const [_slot, local, _remote, state] = line.trim().split(/ +/, 4);
      if (state === LISTEN && local?.endsWith(suffix)) return true;
    }
    return false;
  } finally {
    await file.close();
  }
}

function accepts(host: string, port: number): Promise<boolean> {
  const socket = connect({ host, port, timeout: CONNECT_TIMEOUT_MS });
  return new Promise<boolean>((resolve) => {
    socket.on("connect", () => resolve(true));
    for (const event of ["error", "timeout"]) socket.on(event, () => resolve(false));
  }).finally(() => socket.destroy());
}

import type { IncomingMessage } from "node:http";
import { BlockList, isIP } from "node:net";

/** Returns the client address of a request: the socket's peer, unless that is a trusted proxy. */
export type ClientAddressOf = (request: IncomingMessage) => string;

/**
 * @param trusted - addresses and CIDR ranges (`10.0.0.0/8`) of proxies whose `X-Forwarded-For` is
 * trusted. Clients can forge the start of that header, so it is read from right to left, up to the
 * first address that is not a trusted proxy.
 */
export function clientAddresses(trusted: readonly string[]): ClientAddressOf {
  const peerOf = (request: IncomingMessage) => request.socket.remoteAddress ?? "";
  if (trusted.length === 0) return peerOf;
  const proxies = new BlockList();
  for (const network of trusted) addNetwork(proxies, network);
  const isProxy = (address: string) => {
    const family = isIP(address);
    return family !== 0 && proxies.check(address, family === 6 ? "ipv6" : "ipv4");
  };
  return (request) => {
    let address = peerOf(request);
    const forwarded = [request.headers["x-forwarded-for"] ?? []].flat().join(",").split(",");
    while (isProxy(address) && forwarded.length > 0) {
      const before = (forwarded.pop() as string).trim().replace(/^\[(.*)\](:\d+)?$/, "$1");
      const plain = isIP(before) === 0 ? before.replace(/:\d+$/, "") : before;
      if (isIP(plain) === 0) break;
      address = plain;
    }
    return address;
  };
}

function addNetwork(proxies: BlockList, network: string): void {
  const [address = "", bits] = network.split("/", 2);
  const family = isIP(address) === 6 ? "ipv6" : "ipv4";
  if (bits === undefined) proxies.addAddress(address, family);
  else proxies.addSubnet(address, Number(bits), family);
}

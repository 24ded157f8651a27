import { formatHostPort, isWildcard } from "../../config/address.ts";
import type { Config, EndpointConfig } from "../../config/index.ts";

/** The URL of a listener, with the endpoint's advertised address if it has one. */
export function publicUrl(
  config: Config,
  endpoint: EndpointConfig,
  url: string | null,
): string | null {
  if (url === null || endpoint.advertise === null) return url;
  const { protocol, port } = new URL(url);
  return `${protocol}//${advertised(config, endpoint, Number(port))}`;
}

/** A wildcard host is replaced by the advertised cluster host. */
export function advertised(
  { cluster }: Config,
  endpoint: EndpointConfig,
  boundPort: number,
): string {
  const { host, port } = endpoint.advertise ?? endpoint.address;
  const named = isWildcard(host) ? cluster.advertise.host : host;
  return formatHostPort({ host: named, port: port === 0 ? boundPort : port });
}

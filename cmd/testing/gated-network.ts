import type { ConnectOptions, ListenOptions, Network, Stream } from "../../pkg/runtime/index.ts";
import { nodeNetwork } from "../../pkg/runtime/node/network.ts";

type Address = Parameters<Network["connect"]>[0];

/** The real network, with a switch that partitions the node from its peers. */
export class GatedNetwork implements Network {
  readonly #network = nodeNetwork();
  readonly #streams = new Set<Stream>();
  #isCut = false;

  async connect(address: Address, options: ConnectOptions): Promise<Stream> {
    if (this.#isCut) throw unreachable();
    const stream = await this.#network.connect(address, options);
    if (!this.#isCut) return this.#track(stream);
    stream.destroy();
    throw unreachable();
  }

  listen(address: Address, options: ListenOptions, onStream: (stream: Stream) => void) {
    return this.#network.listen(address, options, (stream) => {
      if (this.#isCut) stream.destroy();
      else onStream(this.#track(stream));
    });
  }

  /** Destroys all connections and refuses new ones. */
  cut(): void {
    this.#isCut = true;
    for (const stream of this.#streams) stream.destroy();
  }

  heal(): void {
    this.#isCut = false;
  }

  #track(stream: Stream): Stream {
    const start = stream.start.bind(stream);
    this.#streams.add(stream);
    stream.start = (handlers) =>
      start({
        onData: (bytes) => handlers.onData(bytes),
        onDrain: () => handlers.onDrain(),
        onClose: (error) => {
          this.#streams.delete(stream);
          handlers.onClose(error);
        },
      });
    return stream;
  }
}

const unreachable = () =>
  Object.assign(new Error("partitioned by the test"), { code: "EHOSTUNREACH" });

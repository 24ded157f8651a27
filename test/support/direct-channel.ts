import { type HostDeps, NodeHost, type OpenChannel } from "../../pkg/replication/index.js";

type Kind = { readonly kind: string };

/** Runs the node in the calling thread, for simulations, tests and small machines. */
export function openDirectChannel<State, I extends Kind, E extends Kind>(
  deps: Omit<HostDeps<State, I, E>, "deliver">,
): OpenChannel {
  return (deliver) => {
    const host = new NodeHost({ ...deps, deliver });
    void host.start();
    return { send: (message) => host.onMessage(message), close: async () => {} };
  };
}

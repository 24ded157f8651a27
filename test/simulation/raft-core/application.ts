import type { RaftEffect } from "../../../pkg/replication/raft/index.ts";
import type { SimNode } from "./sim-node.ts";

/**
 * Hooks for a state machine on the simulated nodes. The simulation tracks `node.applied`, and a
 * crash rolls it back to the durable position.
 */
export interface Application {
  booted(node: SimNode): void;
  crashed(node: SimNode): void;
  ticked(node: SimNode): void;
  /** The Raft core took a step, and its effects have started. */
  stepped(node: SimNode): void;
  /** `node.applied` advanced. */
  applied(node: SimNode): void;
  /** A snapshot at `node.applied` is being sent to another node. */
  copied(node: SimNode): void;
  /** A snapshot was installed, and `node.applied` is its position. */
  installed(node: SimNode): void;
  answered(node: SimNode, effect: RaftEffect): void;
}

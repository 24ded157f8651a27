import type { RegionId } from "../../../pkg/base/index.ts";
import type {
  ChangesMessage,
  ChangesResponse,
  RegionInput,
} from "../../../pkg/replication/multi-region/core/index.ts";
import {
  readChangesFrame,
  readResponseFrame,
  toChangesFrame,
  toResponseFrame,
} from "../../../pkg/replication/multi-region/wire/index.ts";
import type { SeededRandom } from "../../support/index.ts";
import type { Timeline } from "../support/timeline.ts";
import type { BindingRules } from "./binding.ts";
import type { RegionCluster } from "./region-cluster.ts";
import type { RegionNode } from "./region-node.ts";
import type { RegionSwarm } from "./swarm.ts";

const CALL_MS = 2_500;

/** The network between regions. Calls are delayed, lost, duplicated or partitioned for minutes. */
export class RegionLink {
  readonly swarm: RegionSwarm;
  readonly random: SeededRandom;
  readonly time: Timeline;
  readonly binding: BindingRules;
  readonly counts = new Map<string, number>();
  readonly clusters: RegionCluster[] = [];
  /** The end time of each partition, by `from>to`. */
  readonly cuts = new Map<string, number>();
  calm = false;
  /** The last local sequence number that any leader sent, by `from>to`. */
  readonly #sent = new Map<string, number>();

  constructor(swarm: RegionSwarm, random: SeededRandom, time: Timeline, binding: BindingRules) {
    this.swarm = swarm;
    this.random = random;
    this.time = time;
    this.binding = binding;
  }

  count(what: string): void {
    this.counts.set(what, (this.counts.get(what) ?? 0) + 1);
  }

  /** The number of cross-region messages and the proposals that they caused. */
  get traffic(): number {
    return (this.counts.get("sent") ?? 0) + (this.counts.get("proposed") ?? 0);
  }

  send(
    from: RegionNode,
    effect: {
      readonly region: RegionId;
      readonly ticket: number;
      readonly message: ChangesMessage;
    },
  ): void {
    const { region, ticket } = effect;
    const { incarnation } = from.node;
    const self = from.cluster.id;
    let isOver = false;
    const end = (input: RegionInput) => {
      if (isOver || from.node.incarnation !== incarnation) return;
      isOver = true;
      from.cluster.world.later(from.node, 0, () => from.input(input));
    };
    this.count("sent");
    this.time.after(CALL_MS, () => end({ kind: "unreachable", region, ticket }));
    const cluster = this.clusters.find(({ id }) => id === region) as RegionCluster;
    const target = cluster.nodes[(from.targets.get(region) ?? 0) % cluster.nodes.length];
    if (target === undefined || this.#isLost(self, region)) return;
    const own = effect.message.runs.find(({ origin }) => origin === self);
    if (own !== undefined) {
      this.#sent.set(`${self}>${region}`, own.firstSeq + own.texts.length - 1);
    }
    const frame = JSON.stringify(toChangesFrame(effect.message).payload);
    const copies = !this.calm && this.random.chance(1, 12) ? 2 : 1;
    for (let copy = 0; copy < copies; copy += 1) {
      this.time.after(this.#delay(), () => {
        if (!target.node.up) return;
        cluster.world.later(target.node, 0, () =>
          target.request(readChangesFrame(JSON.parse(frame)), (answer) => {
            if (this.#isLost(region, self)) return;
            const reply = JSON.stringify(toResponseFrame(answer).payload);
            this.time.after(this.#delay(), () => {
              const response = this.#rewriteResponse(
                readResponseFrame(JSON.parse(reply)),
                self,
                region,
              );
              end({ kind: "reply", region, ticket, answer: response });
            });
          }),
        );
      });
    }
  }

  /** Applies the `position` rule to a response. */
  #rewriteResponse(answer: ChangesResponse, from: RegionId, to: RegionId): ChangesResponse {
    if (!("have" in answer)) return answer;
    const sent = this.#sent.get(`${from}>${to}`) ?? 0;
    const have = new Map(answer.have);
    return { ...answer, have: have.set(from, this.binding.position(have.get(from) ?? 0, sent)) };
  }

  #delay(): number {
    const { linkDelayMsMax, linkSpike } = this.swarm;
    const spike = !this.calm && this.random.chance(...linkSpike) ? this.random.below(6_000) : 0;
    return this.random.between(1, linkDelayMsMax) + spike;
  }

  #isLost(from: RegionId, to: RegionId): boolean {
    if (this.calm) return false;
    const isCut = (this.cuts.get(`${from}>${to}`) ?? 0) > this.time.now;
    return isCut || this.random.chance(...this.swarm.linkLoss);
  }
}

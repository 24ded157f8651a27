/** The cut links of a cluster, as the files that `link-gate.ts` checks. */

import { existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { fileURLToPath } from "node:url";
import type { Environment } from "../launcher/index.ts";
import { controlDirectory } from "./control.ts";
import type { NodeInfo } from "./node-status.ts";

export type Link = readonly [NodeInfo, NodeInfo];

export class Links {
  readonly #directory: string;

  constructor(dataDir: string) {
    this.#directory = controlDirectory(dataDir);
  }

  /** The variables that make a Node.js process obey the cuts of node `id`. */
  environmentOf(id: string): Environment {
    const gate = fileURLToPath(new URL("./link-gate.cjs", import.meta.url));
    return {
      NORNIC_CUTS: path.join(this.#directory, id),
      NODE_OPTIONS: `${process.env.NODE_OPTIONS ?? ""} --require ${JSON.stringify(gate)}`.trim(),
    };
  }

  /** Removes the cuts that an earlier run has left. */
  reset(id: string): void {
    rmSync(path.join(this.#directory, id), { recursive: true, force: true });
  }

  cut(link: Link): void {
    for (const file of this.#filesOf(link)) {
      mkdirSync(path.dirname(file), { recursive: true });
      writeFileSync(file, "");
    }
  }

  heal(link: Link): void {
    for (const file of this.#filesOf(link)) rmSync(file, { force: true });
  }

  isCut(link: Link): boolean {
    return this.#filesOf(link).some((file) => existsSync(file));
  }

  #filesOf([a, b]: Link): string[] {
    return [
      path.join(this.#directory, a.id, `${b.clusterPort}`),
      path.join(this.#directory, b.id, `${a.clusterPort}`),
    ];
  }
}

import type { Summary } from "../api/types.ts";
import { count } from "../ui/format.ts";

/** Turns `nodesCreated: 2` into "2 nodes created". */
export function changesOf(summary: Summary | undefined): readonly string[] {
  return Object.entries(summary?.counters ?? {})
    .filter(([, value]) => value > 0)
    .map(([name, value]) => {
      if (name === "systemUpdates") return count(value, "user change");
      const [many = "", verb = ""] = name.split(/(?=[A-Z])/);
      const one = many.replace(/ies$/, "y").replace(/(?<=x)es$|s$/, "");
      return `${count(value, one, many)} ${verb.toLowerCase()}`;
    });
}

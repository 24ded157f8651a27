import { systemRandom } from "../runtime/node/random.ts";

export function randomName(): string {
  return Buffer.from(systemRandom.bytes(9)).toString("hex");
}

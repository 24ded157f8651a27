import { systemRandom } from "../runtime/node/random.js";

export function randomName(): string {
  return Buffer.from(systemRandom.bytes(9)).toString("hex");
}

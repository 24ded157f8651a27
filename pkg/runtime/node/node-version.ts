/** The first version whose `statfs` reports the unit of its counts. */
export const NODE_MIN = "26.1";

export function isSupportedNode(version: string): boolean {
  const [major = 0, minor = 0] = version.split(".").map(Number);
  const [majorMin = 0, minorMin = 0] = NODE_MIN.split(".").map(Number);
  return major === majorMin ? minor >= minorMin : major > majorMin;
}

import { readFileSync } from "node:fs";
import { messageOf } from "../base/message-of.ts";
import { decodeText } from "./decode-text.ts";
import { ConfigError } from "./problem.ts";

/**
 * Reads a configured text file.
 * @param setting - the setting's name as the user spelled it
 * @throws ConfigError naming the setting and the file
 */
export function readText(path: string, setting: string): string {
  try {
    return decodeText(readFileSync(path));
  } catch (error) {
    const cause = messageOf(error);
    const sentence = error instanceof RangeError ? `${path} ${cause}` : cannotRead(path, cause);
    throw new ConfigError([
      { setting, given: path, allowed: "a readable file", nearest: null, sentence },
    ]);
  }
}

const cannotRead = (path: string, cause: string) => `${path} cannot be read: ${cause}`;
